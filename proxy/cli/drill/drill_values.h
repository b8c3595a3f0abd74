// The values that the options of a drill and a drill file share, with their ranges. Each parser
// returns the value or an error message.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/result.h"
#include "consensus/base/time.h"
#include "proxy/drill/plan/scenario.h"

namespace quorate::cli {

template <typename T>
using Parsed = base::Result<T, std::string>;

/// "0s" to "1h".
Parsed<base::Duration> parse_drill_time(std::string_view text);
/// Whole milliseconds, "1ms" to "1h".
Parsed<base::Duration> parse_drill_length(std::string_view text);
/// "0%" to "100%", as a number from 0 to 1.
Parsed<double> parse_percentage(std::string_view text);
/// As above, but not "0%".
Parsed<double> parse_some_percentage(std::string_view text);
Parsed<uint64_t> parse_drill_count(std::string_view text);
Parsed<uint32_t> parse_canary_rate(std::string_view text);
/// "errors > 1%", "lost > 0", "pause > 500ms" …
Parsed<drill::AbortCondition> parse_abort_condition(std::string_view text);

/// Returns why the parts of a step do not fit together, or nullopt.
std::optional<std::string> step_problem(const drill::Step& step);

}  // namespace quorate::cli
