// Slots whose recorded owner and fences disagree while no client writes.
#include <doctest/doctest.h>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

/// Proxy 1 takes the slot in an emergency after the group has given it to proxy 2. Proxy 1 then
/// writes without reaching backend 2, and gives the slot up when it receives the group's record.
void cross_record_and_fences(Scene& scene) {
  scene.give_to(1);
  scene.tell_all();
  scene.give_to(2);
  scene.tell(2);
  scene.pass(100ms);
  scene.cut(1, 2);
  scene.lose_peer(1, 0);
  scene.lose_peer(1, 2);
  const uint64_t id = scene.submit(1, {"set", "{k}", "v"});
  scene.pass(100ms);
  REQUIRE(scene.end_of(id) == "ok +OK");
  scene.tell_all();
  REQUIRE(scene.owned_slots(1) == 0);
  REQUIRE(scene.backend(0).fence_term_of(scene.slot()).session == 2);
}

TEST_CASE("quorum: the recorded owner takes back a slot that another proxy took and gave up") {
  for (const bool sees_the_fence : {false, true}) {
    CAPTURE(sees_the_fence);
    Scene scene(3);
    cross_record_and_fences(scene);
    const uint32_t others = scene.alarms(2).unowned_slots;
    if (sees_the_fence) {
      REQUIRE(scene.call(2, {"get", "{k}"}) == "ok $1 v");
      CHECK(scene.alarms(2).unowned_slots == others + 1);
    }
    scene.pass(6s);
    CHECK(scene.alarms(2).unowned_slots == others);
    CHECK(scene.backend(0).fence_term_of(scene.slot()).session == 3);
    CHECK(scene.backend(2).value_of("{k}") == scene.backend(0).value_of("{k}"));
  }
}

TEST_CASE("quorum: the owner does not wait for a proxy with broken links that has outbid it") {
  Scene scene(3);
  cross_record_and_fences(scene);
  scene.exclude(1);
  scene.tell_all();
  scene.pass(2100ms);  // the first round of checks finds the fence; an unheld slot waits longer
  CHECK(scene.owned_slots(2) == 1);
  CHECK(scene.backend(0).fence_term_of(scene.slot()).session == 3);
}

TEST_CASE("quorum: a proxy that does not hear its group takes no slot back") {
  Scene scene(3);
  cross_record_and_fences(scene);
  scene.set_has_leader(2, false);
  scene.pass(60s);
  CHECK(scene.owned_slots(2) == 0);
  scene.set_has_leader(2, true);
  scene.pass(4s);
  CHECK(scene.owned_slots(2) == 1);
}

}  // namespace
}  // namespace quorate::test
