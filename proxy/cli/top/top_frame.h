// The text of `quorate top`: tables of pools, backends, commands, hot keys and large keys. Pure.
#pragma once

#include <cstddef>
#include <string>

#include "proxy/admin/traffic_replies.h"

namespace quorate::cli {

/// The tables are cut to fit into `rows` lines, unless `rows` is 0.
std::string top_frame(const admin::TopReply& top, size_t rows);

}  // namespace quorate::cli
