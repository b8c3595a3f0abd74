#include "proxy/relay/shared/ended_scripts.h"

#include <doctest/doctest.h>

#include <memory>

namespace quorate::relay {

TEST_CASE("a flood of scripts displaces only the scripts of its own user") {
  constexpr uint64_t kOfBank = 1000;
  const auto ended = std::make_unique<EndedScripts>();
  uint64_t flood = kOfBank;
  for (uint64_t script = 1; script <= kOfBank; ++script) {
    for (int i = 0; i < 51; ++i) ended->add(++flood, "app");
    ended->add(script, "bank");
  }
  for (uint64_t script = 1; script <= kOfBank; ++script) REQUIRE(ended->contains(script));
  CHECK(ended->contains(flood));
  CHECK_FALSE(ended->contains(kOfBank + 1));
}

}  // namespace quorate::relay
