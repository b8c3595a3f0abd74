#include "proxy/control/inspection/memory_growth.h"

#include <doctest/doctest.h>

namespace quorate::control {
namespace {

TEST_CASE("an incomplete scan is extrapolated, but its largest key counts once") {
  MemoryGrowth growth;
  growth.add(1'000'000);
  for (int i = 0; i < 100; ++i) growth.add(64);
  growth.extrapolate(1000, 50'000);
  constexpr uint64_t kNeeded = 1'000'000 + 50 * 100 * 64;
  CHECK_FALSE(growth.judge(kNeeded, false, false));
  CHECK(growth.judge(kNeeded - 1, false, false).value_or(MemoryGrowth::Verdict()).refuses);
}

}  // namespace
}  // namespace quorate::control
