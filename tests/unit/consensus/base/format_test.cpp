#include "consensus/base/format.h"

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>

namespace quorate::base {

TEST_CASE("counts, dates and durations have one form each") {
  CHECK(counted(1, "key") == "1 key");
  CHECK(counted(1'204'331, "key") == "1,204,331 keys");
  CHECK(format_date_ms(1'798'120'803'999) == "2026-12-24 14:00:03 UTC");
  CHECK(format_date_ms(INT64_MAX) == "9999-12-31 23:59:59 UTC");
  CHECK(format_duration(std::chrono::microseconds(310)) == "0.31 ms");
  CHECK(format_duration(std::chrono::microseconds(999'900)) == "1 s");
  CHECK(format_duration_ms(-3) == "0 ms");
  CHECK(format_duration_ms(100) == "100 ms");
  CHECK(format_duration_ms(2710) == "2.71 s");
  CHECK(format_duration_ms(100'000) == "100 s");
  CHECK(format_duration_ms(150'000) == "2.5 min");
  CHECK(format_duration(std::chrono::hours(24)) == "24 h");
  CHECK(format_duration(std::chrono::hours(72)) == "3 d");
}

TEST_CASE("bytes are escaped for a terminal, and decoded from a URL") {
  CHECK(printable("a\x1b\xff", 3) == "a\\x1b\\xff");
  CHECK(printable("abcd", 3) == "abc...");
  CHECK(percent_decoded("a%20b%2F%zz%4") == "a b/%zz%4");
}

}  // namespace quorate::base
