// Copies of large states to a lagging replica, and the events that can interrupt them.
#include <doctest/doctest.h>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kPart = kMemoryOfValue / 5;
constexpr uint32_t kLagging = 2;  // a backend's index

/// Writes a hash of six fields to two of the three backends.
void write_large(Scene& scene) {
  scene.cut(0, kLagging);
  for (const char* field : {"a", "b", "c", "d", "e", "f"}) {
    REQUIRE(scene.call(0, {"hset", "{k}", field, "1"}) == "ok :1");
  }
}

/// Steps the held, lagging backend until it has `elements` of a copy other than `other_than`.
uint64_t let_have(Scene& scene, size_t elements, uint64_t other_than = 0) {
  const auto copy = [&] { return scene.backend(kLagging).copy_of(scene.slot()); };
  for (int i = 0; i < 10'000 && (copy().first == other_than || copy().second < elements); ++i) {
    scene.has_requests(0, kLagging) ? scene.let_one(0, kLagging) : scene.pass(1ms);
  }
  REQUIRE(copy().second == elements);
  return copy().first;
}

bool has_all(Scene& scene) {
  return scene.backend(kLagging).value_of("{k}") == scene.backend(0).value_of("{k}");
}

TEST_CASE("quorum: a large state comes in parts to a replica that lags") {
  Scene scene(1, 3, 3, kPart);
  write_large(scene);
  scene.flow(0, kLagging);
  scene.pass(10s);
  CHECK(has_all(scene));
  CHECK(scene.counters(0).copies == 1);
}

TEST_CASE("quorum: a large string comes in parts, too") {
  Scene scene(1, 3, 3, kPart);
  scene.cut(0, kLagging);
  REQUIRE(scene.call(0, {"set", "{k}", std::string(5 * kPart, 'x') + "end"}) == "ok +OK");
  scene.flow(0, kLagging);
  scene.pass(10s);
  CHECK(has_all(scene));
  CHECK(scene.counters(0).copies == 1);
}

TEST_CASE("quorum: what is written beside a large state does not make it travel again") {
  Scene scene(1, 3, 3, kPart);
  write_large(scene);
  scene.hold(0, kLagging);
  let_have(scene, 3);
  REQUIRE(scene.call(0, {"set", "{k}j", "v"}) == "ok +OK");  // a later version in the same slot
  let_have(scene, 6);
  scene.flow(0, kLagging);
  CHECK(has_all(scene));
  CHECK(scene.counters(0).old_sequence > 0);
  CHECK(scene.counters(0).copies == 1);
}

TEST_CASE("quorum: clients do not wait for a replica to get a large state") {
  Scene scene(1, 3, 3, kPart);
  write_large(scene);
  scene.flow(0, kLagging);
  REQUIRE(scene.call(0, {"hset", "{k}", "a", "2"}) == "ok :0");
  CHECK(scene.counters(0).copies == 0);
  scene.pass(10s);
  CHECK(has_all(scene));
}

TEST_CASE("quorum: a write ends the copy of its key, but not every time") {
  Scene scene(1, 3, 3, kPart);
  write_large(scene);
  scene.hold(0, kLagging);
  const auto copied = [&] { return scene.backend(kLagging).copy_of(scene.slot()).second; };
  uint64_t copy = 0;
  uint64_t write = 0;
  int given_up = -1;
  do {
    ++given_up;
    copy = let_have(scene, 2, copy);
    write = scene.submit(0, {"hset", "{k}", "a", std::to_string(given_up)});
    while (scene.end_of(write).empty() && copied() < 6) scene.let_one(0, kLagging);
  } while (!scene.end_of(write).empty());
  CHECK(given_up > 0);
  CHECK(given_up <= 3);
  scene.flow(0, kLagging);
  CHECK(scene.end_of(write) == "ok :0");
  scene.pass(10s);
  CHECK(has_all(scene));
}

TEST_CASE("quorum: what has come of a large state is not taken for all of it") {
  Scene scene(1, 3, 3, kPart);
  write_large(scene);
  scene.hold(0, kLagging);
  const uint64_t first = let_have(scene, 6);
  REQUIRE(scene.has_requests(0, kLagging));
  scene.cut(0, kLagging, Fate::kLate);  // delays the request to adopt the parts
  scene.hold(0, kLagging);
  let_have(scene, 2, first);
  scene.execute_late(kLagging);
  CHECK(scene.backend(kLagging).value_of("{k}").empty());
  scene.flow(0, kLagging);
  scene.pass(10s);
  CHECK(has_all(scene));
}

TEST_CASE("quorum: a large state that changes while it is copied is not copied on") {
  Scene scene(3, 3, 3, kPart);
  write_large(scene);
  scene.hold(0, kLagging);
  let_have(scene, 3);
  // The slot gets a new owner. Neither the old owner nor the lagging replica knows that.
  scene.hold(0, 0);
  scene.hold(0, 1);
  scene.hold(1, kLagging);
  scene.give_to(1);
  scene.tell(1);
  scene.hold(1, 1);
  const uint64_t write = scene.submit(1, {"hset", "{k}", "f", "2"});
  scene.let_one(1, 1);  // backend 1 receives the read, but not the write
  REQUIRE(scene.end_of(write).empty());
  REQUIRE(scene.backend(0).value_of("{k}") != scene.backend(1).value_of("{k}"));
  for (uint32_t i = 0; i < 3; ++i) scene.flow(0, i);
  scene.cut(2, 0);
  for (int i = 0; i < 4; ++i) {
    const std::string end = scene.call(2, {"hget", "{k}", "f"});
    CHECK((end.empty() || end == "ok $1 1"));
  }
}

}  // namespace
}  // namespace quorate::test
