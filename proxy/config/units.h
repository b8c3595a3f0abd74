// Durations ("50ms") and sizes ("64KiB") as text. A value is one whole number and one unit. Spaces,
// fractions and sums are errors, so every value has only one reading.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "consensus/base/result.h"
#include "consensus/base/time.h"

namespace quorate::config {

/// Returns the duration, or an error message. The units are "us" "ms" "s" "m" "h".
base::Result<base::Duration, std::string> parse_duration(std::string_view text);

/// Returns the bytes, or an error message. The units are "B" "KiB" "MiB" "GiB".
base::Result<uint64_t, std::string> parse_size(std::string_view text);

/// Uses the largest unit that gives a whole number: 500ms, 1m, 0s. REQUIRES: whole microseconds.
std::string duration_text(base::Duration duration);

/// Uses the largest unit that gives a whole number: 64KiB, 512B, 0B.
std::string size_text(uint64_t bytes);

}  // namespace quorate::config
