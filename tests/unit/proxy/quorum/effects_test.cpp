// What one replica runs for all: its answer brings the state or the effects.
#include <doctest/doctest.h>

#include <array>
#include <string>
#include <string_view>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

/// With this part size every value is large, so effects travel.
constexpr uint64_t kAllLarge = kMemoryOfValue / 5;

/// Writes the list [a] to all backends, and makes backend 0 the runner.
void write_list_for_runner(Scene& scene) {
  REQUIRE(scene.call(0, {"rpush", "{k}", "a"}) == "ok :1");
  for (uint32_t backend = 0; backend < 3; ++backend) {
    scene.note_release(0, backend, backend == 0 ? 700 : 704);
  }
}

uint64_t push_two_and_pop(Scene& scene) {
  return scene.submit_transaction(0, {{"rpush", "{k}", "b", "c"}, {"rpop", "{k}"}});
}

bool holds_list(Scene& scene, uint32_t backend, const List& list) {
  return scene.backend(backend).value_of("{k}") == dump_of(list);
}

TEST_CASE("effects: a change takes two round trips, whatever the size of the value") {
  for (const uint64_t part_size : {kAllLarge, quorum::limits::kPartSize}) {
    Scene scene(1, 3, 3, part_size);
    write_list_for_runner(scene);
    for (uint32_t backend = 0; backend < 3; ++backend) scene.hold(0, backend);
    const uint64_t id = push_two_and_pop(scene);
    CHECK_FALSE(scene.has_requests(0, 1));
    scene.let_one(0, 0);
    CHECK_FALSE(scene.has_requests(0, 0));
    scene.let_one(0, 1);
    CHECK(scene.end_of(id).starts_with("ok *2"));
    scene.let_one(0, 2);
    CHECK(holds_list(scene, 1, {"a", "b"}));
    CHECK(holds_list(scene, 2, {"a", "b"}));
    CHECK(scene.counters(0).transfers == (part_size == kAllLarge ? 0 : 2));
  }
}

TEST_CASE("effects: a transaction takes one round trip, unless it needs a clock") {
  for (const bool needs_clock : {false, true}) {
    Scene scene(1);
    REQUIRE(scene.call(0, {"rpush", "{k}", "a"}) == "ok :1");
    for (uint32_t backend = 0; backend < 3; ++backend) scene.hold(0, backend);
    scene.submit_transaction(
        0, {{"rpush", "{k}", "b"}, {needs_clock ? "pexpiretime" : "llen", "{k}"}});
    int asked = 0;
    for (uint32_t backend = 0; backend < 3; ++backend)
      asked += scene.has_requests(0, backend) ? 1 : 0;
    CHECK(asked == (needs_clock ? 1 : 3));
  }
}

TEST_CASE("effects: after the runner's answer is lost, the state is fetched in parts") {
  Scene scene(1, 3, 3, kAllLarge);
  write_list_for_runner(scene);
  scene.hold(0, 0);
  push_two_and_pop(scene);
  scene.cut(0, 0, Fate::kExecuted);
  scene.flow(0, 0);
  scene.pass(100ms);
  for (uint32_t backend = 0; backend < 3; ++backend) CHECK(holds_list(scene, backend, {"a", "b"}));
  CHECK(scene.counters(0).copies == 2);
}

TEST_CASE("effects: an error in the middle leaves no half of a change to be read") {
  Scene scene(2, 3, 3, kAllLarge);
  write_list_for_runner(scene);
  scene.backend(1).refuse_in_effects("rpop");
  scene.cut(0, 2);
  scene.hold(0, 1);
  const uint64_t id = push_two_and_pop(scene);
  scene.let_one(0, 1);
  CHECK(scene.backend(1).value_of("{k}").empty());
  CHECK(scene.end_of(id).empty());
  scene.flow(0, 1);
  CHECK(scene.end_of(id).starts_with("ok *2"));
  CHECK(holds_list(scene, 1, {"a", "b"}));
}

TEST_CASE("effects: a replica on another base of the same length gets the state") {
  Scene scene(1, 3, 3, kAllLarge);
  write_list_for_runner(scene);
  scene.cut(0, 1);
  REQUIRE(scene.call(0, {"rpush", "{k}", "z"}) == "ok :2");
  REQUIRE(scene.call(0, {"lpop", "{k}"}).starts_with("ok "));
  scene.flow(0, 1);
  scene.cut(0, 2);
  CHECK(scene.end_of(push_two_and_pop(scene)).starts_with("ok *2"));
  CHECK(holds_list(scene, 1, {"z", "b"}));
}

TEST_CASE("effects: a replica of another length keeps its value until the state replaces it") {
  Scene scene(1, 3, 3, kAllLarge);
  write_list_for_runner(scene);
  scene.backend(1).damage_value(std::array<std::string_view, 3>{"rpush", "{k}", "foreign"});
  scene.cut(0, 2);
  scene.hold(0, 1);
  push_two_and_pop(scene);
  scene.let_one(0, 1);
  CHECK(holds_list(scene, 1, {"a", "foreign"}));
  scene.flow(0, 1);
  CHECK(holds_list(scene, 1, {"a", "b"}));
}

TEST_CASE("effects: a runner that was passed over is not asked again beside the next one") {
  Scene scene(1, 3, 3, kAllLarge);
  write_list_for_runner(scene);
  scene.backend(0).evict_data("{k}");
  scene.cut(0, 1);
  scene.hold(0, 2);
  scene.submit_script(0, "{k}");
  REQUIRE(scene.has_requests(0, 2));
  scene.cut(0, 2, Fate::kExecuted);
  scene.flow(0, 1);
  scene.pass(100ms);
  CHECK(holds_list(scene, 1, {"a"}));
}

}  // namespace
}  // namespace quorate::test
