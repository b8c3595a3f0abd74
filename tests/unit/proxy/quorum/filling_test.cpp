// Replicas that cannot be filled, and keys whose value or meta a server has lost.
#include <doctest/doctest.h>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

bool has_moved(const Scene& scene) {
  return scene.slot_requests(quorum::Output::SlotRequest::Kind::kEndMove) > 0;
}

TEST_CASE("quorum: a slot has not moved while its one new replica refuses a key") {
  for (const uint64_t part_size : {uint64_t{1}, quorum::limits::kPartSize}) {
    Scene scene(1, 4, 3, part_size);
    REQUIRE(scene.call(0, {"rpush", "{k}", "a", "b", "c"}) == "ok :3");
    scene.backend(3).set_nack(acceptor::Nack::kOutOfMemory);
    scene.begin_move({0, 1, 3});
    scene.tell(0);
    scene.pass(2s);
    CHECK(!has_moved(scene));
    CHECK(scene.copies(0).failures[cluster::BackendSerial{4}] ==
          base::Problem{"a server answers with OOM", "key '{k}': OOM full"});
    scene.backend(3).set_nack(acceptor::Nack::kNone);
    scene.pass(2s);
    CHECK(has_moved(scene));
    CHECK(scene.copies(0).failures.empty());
    CHECK(scene.backend(3).value_of("{k}") == scene.backend(0).value_of("{k}"));
  }
}

TEST_CASE("quorum: a slot has not moved while its one new replica is away") {
  Scene scene(1, 4);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.cut(0, 3);
  scene.begin_move({0, 1, 3});
  scene.tell(0);
  scene.pass(2s);
  CHECK(!has_moved(scene));
}

TEST_CASE("quorum: a copy during which the connection ends is told") {
  Scene scene(1, 4);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.begin_move({0, 1, 3});
  scene.tell(0);
  scene.hold(0, 3);
  scene.pass(50ms);
  while (scene.counters(0).transfers == 0) scene.let_requests(0, 3, 1);
  scene.cut(0, 3);
  CHECK(scene.copies(0).failures[cluster::BackendSerial{4}].text.starts_with("the copy did"));
}

TEST_CASE("quorum: a move repairs a torn key from a whole copy, or gives it up") {
  for (unsigned torn = 1; torn < 8; ++torn) {
    CAPTURE(torn);
    Scene scene(1, 4);
    REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
    const std::string whole = scene.backend(0).value_of("{k}");
    for (uint32_t i = 0; i < 3; ++i) {
      if ((torn & 1u << i) != 0) scene.backend(i).evict_data("{k}");
    }
    scene.begin_move({0, 1, 3});
    scene.tell(0);
    scene.pass(500ms);
    const bool is_lost = torn == 7;
    CHECK(has_moved(scene));
    for (uint32_t i = 0; i < 4; ++i) {
      CHECK(scene.backend(i).value_of("{k}") == (is_lost ? "" : whole));
    }
    CHECK(scene.copies(0).lost_keys == std::vector<std::string>(is_lost ? 1 : 0, "{k}"));
  }
}

TEST_CASE("quorum: a key that is torn everywhere is absent for reads and writes") {
  for (const bool keeps_meta : {true, false}) {
    for (const bool reads : {true, false}) {
      Scene scene(1);
      REQUIRE(scene.call(0, {"set", "{k}", "7"}) == "ok +OK");
      for (uint32_t i = 0; i < 3; ++i) {
        keeps_meta ? scene.backend(i).evict_data("{k}") : scene.backend(i).evict_meta("{k}");
      }
      const uint64_t id = scene.submit(0, {reads ? "get" : "incr", "{k}"});
      scene.pass(200ms);
      CHECK(scene.end_of(id) == (reads ? "ok _" : "ok :1"));
    }
  }
}

TEST_CASE("quorum: a torn key is not given up while a replica that may have it is away") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  for (uint32_t i = 0; i < 2; ++i) scene.backend(i).evict_data("{k}");
  scene.cut(0, 2);
  const uint64_t early = scene.submit(0, {"get", "{k}"});
  scene.pass(2s);
  CHECK(scene.end_of(early).starts_with("failed"));
  scene.flow(0, 2);
  const uint64_t late = scene.submit(0, {"get", "{k}"});
  scene.pass(200ms);
  CHECK(scene.end_of(late) == "ok $1 v");
  CHECK(scene.counters(0).lost_keys == 0);
}

TEST_CASE("quorum: a torn write that was never chosen does not delete the chosen value") {
  Scene scene(2);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.hold(0, 1);
  scene.hold(0, 2);
  scene.submit(0, {"set", "{k}", "w"});
  scene.backend(0).evict_data("{k}");
  scene.give_to(1);
  scene.tell_all();
  scene.pass(500ms);
  CHECK(scene.call(1, {"get", "{k}"}) == "ok $1 v");
  CHECK(scene.backend(0).value_of("{k}") == scene.backend(1).value_of("{k}"));
}

}  // namespace
}  // namespace quorate::test
