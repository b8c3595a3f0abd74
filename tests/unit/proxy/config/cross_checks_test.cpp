// Tests that warnings are true. tests/conversation/config has their conditions and wording.

#include "proxy/config/checks/cross_checks.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>

#include "proxy/config/choices.h"
#include "tests/unit/proxy/config/world.h"

namespace quorate::config::testing {
namespace {

/// Returns the largest share of 10,000 keys, in percent, among three equal backends.
uint32_t largest_share(const PoolSettings& pool) {
  std::vector<ring::RingNode> nodes;
  for (const BackendSettings& backend : pool.backends) {
    nodes.push_back({.name = backend.name, .weight = backend.weight, .on_ring = true, .zone = ""});
  }
  const auto placement = ring::Placement::build(pool.placement_spec(), nodes);
  base::Random random(1);
  std::array<uint32_t, 3> counts{};
  for (int i = 0; i < 10'000; ++i) {
    ++counts[placement.owner("user:" + std::to_string(i), random)];
  }
  return *std::max_element(counts.begin(), counts.end()) / 100;
}

}  // namespace

TEST_CASE("of all hashes and distributions exactly those are warned of that pile keys up") {
  for (const auto& hash : choices<HashKind>()) {
    if (hash.value == HashKind::kRedisCluster) continue;  // only for quorum pools
    for (const auto& distribution : choices<Distribution>()) {
      if (distribution.value == Distribution::kRandom) continue;  // has its own warning
      INFO("hash " << hash.text << ", distribution " << distribution.text);
      const std::string text =
          "[pool.a]\nprotocol = \"redis\"\nlisten = \"127.0.0.1:7000\"\n"
          "backends = [\"10.0.0.1:6379\", \"10.0.0.2:6379\", \"10.0.0.3:6379\"]\nhash = \"" +
          std::string(hash.text) + "\"\ndistribution = \"" + std::string(distribution.text) +
          "\"\n";
      const LoadResult loaded = load_text(text);
      REQUIRE(loaded.ok());
      const bool warned = !loaded.value().warnings.empty();
      const bool piled_up = largest_share(loaded.value().settings.pools[0]) >= 95;
      CHECK(warned == piled_up);
    }
  }
}

TEST_CASE("there may be as many pools and backends as the group keeps") {
  const auto with = [](size_t pools, size_t backends) {
    std::string text;
    for (size_t i = 0; i < pools; ++i) {
      const std::string number = std::to_string(i);
      text += "[pool.p" + number +
              "]\nprotocol = \"redis\"\nlisten = \"127.0.0.1:" + std::to_string(7000 + i) +
              "\"\nbackends = [";
      for (size_t k = 0; k < backends; ++k) {
        text += "\"10.1." + std::to_string(k / 200) + "." + std::to_string(k % 200) + ":" +
                std::to_string(1000 + i) + "\", ";
      }
      text += "]\n";
    }
    return load_text(text);
  };
  CHECK(with(256, 16).ok());
  const auto many_pools = with(257, 1);
  REQUIRE_FALSE(many_pools.ok());
  CHECK(many_pools.error()[0].message == "more than 256 pools");
  const auto many_backends = with(2, 2049);
  REQUIRE_FALSE(many_backends.ok());
  CHECK(many_backends.error()[0].line == 8);
}

}  // namespace quorate::config::testing
