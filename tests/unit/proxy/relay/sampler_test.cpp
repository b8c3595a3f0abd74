#include "proxy/relay/sampler.h"

#include <doctest/doctest.h>

namespace quorate::relay {

namespace {

struct SampledLoad {
  Sampler sampler;
  base::Random random{17};
  base::Instant now{std::chrono::hours(1)};
  uint64_t samples = 0;
  uint64_t weights = 0;
  uint64_t stops = 0;

  void run(int64_t commands, base::Duration length, bool sees_all = false) {
    samples = weights = stops = 0;
    for (int64_t i = 0; i < commands; ++i, now += length / commands) {
      if (!sampler.count_down()) continue;
      const uint16_t weight = sampler.choose(now, random, sees_all);
      ++stops;
      samples += weight != 0 ? 1 : 0;
      weights += weight;
    }
  }
};

}  // namespace

TEST_CASE("a light load is sampled whole, also after a heavy load") {
  SampledLoad load;
  load.run(6000, std::chrono::seconds(100));
  CHECK(load.samples == 6000);
  load.run(100'000, std::chrono::seconds(1));
  load.now += std::chrono::seconds(4);
  load.sampler.on_time(load.now);
  load.run(100, std::chrono::seconds(1));
  CHECK(load.samples == 100);
  CHECK(load.weights == 100);
}

TEST_CASE("a heavy load has few samples, whose weights add up to the load") {
  for (const bool sees_all : {false, true}) {
    SampledLoad load;
    load.run(200'000, std::chrono::seconds(10), sees_all);
    CHECK(load.samples < 1000);
    CHECK(load.weights <= 200'000);
    CHECK(load.weights > 200'000 - 1024);
    CHECK(load.stops == (sees_all ? 200'000 : load.samples));
  }
}

}  // namespace quorate::relay
