// The prefix rules in the output of `quorate pool list`.
#pragma once

#include <iosfwd>

#include <nlohmann/json.hpp>

#include "proxy/cli/output_form.h"

namespace quorate::cli {

/// Prints a table of the "prefixes" of `pools`, if there are any. JSON output has them already.
void write_prefixes(const nlohmann::ordered_json& pools, OutputForm form, std::ostream& out);

}  // namespace quorate::cli
