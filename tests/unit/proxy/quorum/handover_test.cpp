// Planned changes of a slot's owner: the former owner ends its writes before the next one begins.
#include <doctest/doctest.h>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

/// Returns the id of an INCR at proxy 0 that only one server has applied so far.
uint64_t begin_slow_write(Scene& scene) {
  REQUIRE(scene.call(0, {"set", "{k}", "1"}) == "ok +OK");
  scene.hold(0, 1);
  scene.hold(0, 2);
  return scene.submit(0, {"incr", "{k}"});
}

TEST_CASE("quorum: an owner that leaves ends its writes, and leaves new ones to the next") {
  Scene scene;
  const uint64_t running = begin_slow_write(scene);
  scene.set_drain_stage(0, quorum::DrainStage::kNoOperations);
  const uint64_t own = scene.submit(0, {"set", "{k}own", "x"});
  const uint64_t forwarded = scene.submit(1, {"set", "{k}forwarded", "x"});
  CHECK_FALSE(scene.is_quiescent(0));
  scene.flow(0, 1);
  scene.flow(0, 2);
  scene.pass(50ms);
  CHECK(scene.end_of(running) == "ok :2");
  CHECK(scene.is_quiescent(0));
  CHECK(scene.end_of(own).empty());
  CHECK(scene.end_of(forwarded).empty());

  SUBCASE("the group agrees") {
    scene.give_to(1);
    scene.tell_all();
  }
  SUBCASE("the owner stays after all") { scene.set_drain_stage(0, quorum::DrainStage::kServing); }
  scene.pass(50ms);
  CHECK(scene.end_of(own) == "ok +OK");
  CHECK(scene.end_of(forwarded) == "ok +OK");
}

TEST_CASE("quorum: an owner keeps a slot for a new session only until its writes have ended") {
  Scene scene;
  const uint64_t running = begin_slow_write(scene);
  scene.give_to_new_session(1);
  scene.tell(0);
  const uint64_t next = scene.submit(0, {"set", "{k}next", "x"});
  CHECK_FALSE(scene.is_quiescent(0));
  CHECK(scene.owned_slots(0) == 1);
  scene.flow(0, 1);
  scene.flow(0, 2);
  scene.pass(50ms);
  CHECK(scene.end_of(running) == "ok :2");
  CHECK(scene.is_quiescent(0));
  CHECK(scene.owned_slots(0) == 0);
  CHECK(scene.end_of(next).empty());
  scene.tell(1);
  scene.pass(50ms);
  CHECK(scene.end_of(next) == "ok +OK");
  CHECK(scene.owned_slots(1) == 1);
}

TEST_CASE("quorum: a write that never ends keeps a slot from a new session for a limited time") {
  Scene scene;
  begin_slow_write(scene);
  scene.give_to_new_session(1);
  scene.tell(0);
  scene.pass(quorum::limits::kReleaseTime + 1ms);
  CHECK(scene.owned_slots(0) == 0);
  CHECK(scene.is_quiescent(0));
  CHECK(scene.slot_requests(quorum::Output::SlotRequest::Kind::kRecordOwner) == 0);
}

TEST_CASE("quorum: a former owner does not take the slot back from one that is slow to begin") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "1"}) == "ok +OK");
  REQUIRE(scene.call(0, {"get", "{k}"}).starts_with("ok "));
  REQUIRE(scene.call(1, {"get", "{k}"}).starts_with("ok "));  // both have seen the fence
  scene.give_to(1);
  scene.tell(0);
  const uint64_t id = scene.submit(0, {"incr", "{k}"});
  scene.pass(100ms);
  CHECK(scene.owned_slots(0) == 0);
  scene.tell(1);
  scene.pass(50ms);
  CHECK(scene.end_of(id) == "ok :2");
}

}  // namespace
}  // namespace quorate::test
