// The text of `quorate top`: tables of pools, backends, commands, hot keys and large keys. Pure.
#pragma once

#include <cstddef>
#include <string>

#include <nlohmann/json_fwd.hpp>

namespace quorate::cli {

/// `top` is the answer of /api/v1/top; another shape throws nlohmann's exception. The tables are
/// cut to fit into `rows` lines, unless `rows` is 0.
std::string top_frame(const nlohmann::ordered_json& top, size_t rows);

}  // namespace quorate::cli
