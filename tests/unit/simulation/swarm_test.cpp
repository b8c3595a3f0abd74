#include "tests/simulation/kit/swarm.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <set>

#include "consensus/base/random.h"

namespace quorate::kit {
namespace {

enum class Kind : uint8_t { kA, kB, kC, kD, kE, kEnd };

TEST_CASE("each subset of the kinds is some seed's swarm, and no swarm is empty") {
  std::set<std::set<Kind>> subsets;
  for (uint64_t seed = 0; seed < 1000; ++seed) {
    base::Random random(seed);
    const std::vector<Kind> swarm = draw_swarm(kinds_below(Kind::kEnd), random);
    subsets.emplace(swarm.begin(), swarm.end());
  }
  CHECK(subsets.size() == 31);
  CHECK(!subsets.begin()->empty());
}

}  // namespace
}  // namespace quorate::kit
