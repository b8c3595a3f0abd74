#include "proxy/control/metrics/top.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace quorate::control {

namespace {

relay::Sample sample_of_get(const std::string& key, uint32_t weight = 1, uint64_t bytes = 10) {
  relay::Sample sample{.weight = weight,
                       .name = "get",
                       .command_class = link::CommandClass::kRead,
                       .reply_bytes = bytes,
                       .key_count = 1};
  sample.set_key(key);
  return sample;
}

base::Instant at_second(int second) { return base::Instant(std::chrono::seconds(second)); }

}  // namespace

TEST_CASE("a hot key and a large key survive a flood of other keys, which do not look hot") {
  std::vector<relay::Sample> samples = {sample_of_get("large", 100, 1'000'000)};
  for (size_t i = 0; i < 3 * Top::kMaxKeys; ++i) {
    samples.push_back(sample_of_get(i % 10 == 0 ? "hot" : std::to_string(i), 100));
  }
  Top top;
  top.on_samples(samples, at_second(0));
  const auto hot = top.hot_keys(0);
  REQUIRE(hot.size() == 1);
  CHECK(hot[0].key == "hot");
  CHECK(hot[0].share == doctest::Approx(0.1).epsilon(0.02));
  CHECK(top.large_keys(0).size() == Top::kShownKeys);
  CHECK(top.large_keys(0)[0].key == "large");
  CHECK(top.hot_keys(1).empty());
}

TEST_CASE("a few samples with a large weight make no key hot") {
  std::vector<relay::Sample> samples(5, sample_of_get("mixed"));
  samples.push_back(sample_of_get("mixed", 100));
  samples.insert(samples.end(), 4, sample_of_get("chance", 30));
  samples.insert(samples.end(), 9, sample_of_get("hot", 30));
  Top top;
  top.on_samples(samples, at_second(0));
  REQUIRE(top.hot_keys(0).size() == 1);
  CHECK(top.hot_keys(0)[0].key == "hot");
}

TEST_CASE("commands are forgotten after 15 seconds, and keys after a minute") {
  Top top;
  top.on_samples({}, at_second(0));
  relay::Sample failed = sample_of_get("k");
  failed.failure = link::Failure::kOom;
  top.on_samples({failed, sample_of_get("k")}, at_second(1));
  const auto gets = [&top] {
    Traffic traffic;
    top.add_commands(0, "p", traffic);
    return traffic.of({Traffic::Kind::kCommand, "p", "get"}).stats();
  };
  CHECK(gets().rate == 2);
  CHECK(gets().error_rate == 1);
  for (int second = 2; second <= 70; ++second) {
    top.on_samples({}, at_second(second));
    CHECK((gets().rate == 0) == (second > 15));
    CHECK(top.hot_keys(0).empty() == (second >= 65));
  }
}

TEST_CASE("a key is shown in plain ASCII, and a long key is cut") {
  Top top;
  top.on_samples({sample_of_get("a\\ \x1b\xff", 1, 20), sample_of_get(std::string(500, 'x'))},
                 at_second(0));
  CHECK(top.large_keys(0).at(0).key == R"(a\\\x20\x1b\xff)");
  CHECK(top.large_keys(0).at(1).key == std::string(relay::Sample::kKeyBytes, 'x') + "\\...");
}

}  // namespace quorate::control
