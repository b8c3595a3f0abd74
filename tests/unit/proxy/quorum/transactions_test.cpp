// Transactions: WATCH of an absent key, and when messages are published.
#include <doctest/doctest.h>

#include "backends/redis/quorum/script_effects.h"
#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

bool commits(Scene& scene, const std::string& watched) {
  const uint64_t exec = scene.submit_transaction(1, {{"set", "{k}", "6"}}, watched);
  scene.pass(100ms);
  REQUIRE(scene.end_of(exec).starts_with("ok "));
  return scene.end_of(exec) != "ok _";
}

TEST_CASE("quorum: WATCH notices a key that came and went") {
  for (unsigned variant = 0; variant < 16; ++variant) {
    CAPTURE(variant);
    const bool expires = (variant & 1) != 0;
    const bool is_forgotten = (variant & 2) != 0;
    const bool changes_owner = (variant & 4) != 0;
    const bool is_watched_again = (variant & 8) != 0;
    Scene scene;
    const std::string watched = scene.call(1, {"watch", "{k}"});
    REQUIRE(scene.call(0, {"set", "{k}", "5", "px", "50"}) == "ok +OK");
    if (!expires) REQUIRE(scene.call(0, {"del", "{k}"}) == "ok :1");
    scene.pass(is_forgotten ? 5000ms : 60ms);
    if (is_forgotten) REQUIRE(scene.counters(0).tombstones_dropped >= 3);
    if (changes_owner) scene.give_to(1);
    scene.tell_all();
    if (is_watched_again) scene.call(0, {"watch", "{k}"});
    CHECK(!commits(scene, watched));
    CHECK(commits(scene, scene.call(1, {"watch", "{k}"})));
  }
}

TEST_CASE("quorum: WATCH notices a key that is set with a time that has passed") {
  Scene scene;
  const std::string watched = scene.call(1, {"watch", "{k}"});
  REQUIRE(scene.call(0, {"set", "{k}", "5", "pxat", "1"}) == "ok +OK");
  CHECK(!commits(scene, watched));
}

TEST_CASE("quorum: WATCH does not abort for a key that has stayed absent") {
  Scene scene;
  scene.call(0, {"set", "{k}", "5"});
  scene.call(0, {"del", "{k}"});
  const std::string watched = scene.call(1, {"watch", "{k}"});
  SUBCASE("its tombstone and a later one of the slot are forgotten") {
    scene.call(0, {"set", "{k}other", "5"});
    scene.call(0, {"del", "{k}other"});
    scene.pass(5s);
    REQUIRE(scene.counters(0).tombstones_dropped >= 6);
  }
  SUBCASE("the slot has a new owner") {
    scene.give_to(1);
    scene.tell_all();
  }
  CHECK(commits(scene, watched));
}

TEST_CASE("quorum: a transaction with one read of the value makes no version") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "5"}) == "ok +OK");
  SUBCASE("the replicas agree") {}
  SUBCASE("the owner has to answer") {
    for (uint32_t backend = 0; backend < 3; ++backend) scene.cut(1, backend);
  }
  const std::string watched = scene.call(0, {"watch", "{k}"});
  const uint64_t exec = scene.submit_transaction(1, {{"pttl", "{k}"}, {"get", "{k}"}});
  scene.pass(100ms);
  CHECK(scene.end_of(exec) == "ok *2 :-1 $1 5");
  CHECK(scene.call(0, {"watch", "{k}"}) == watched);
}

TEST_CASE("quorum: a message is published when its change is chosen, and once") {
  for (const Fate fate : {Fate::kNever, Fate::kExecuted}) {
    for (uint32_t reached = 0; reached < 3; ++reached) {
      Scene scene;
      REQUIRE(scene.call(0, {"incr", "{k}"}) == "ok :1");
      for (const uint32_t step : {1u, 2u}) scene.hold(0, (reached + step) % 3);
      scene.submit_transaction(1, {{"incr", "{k}"}, {"publish", "c", "m"}});
      for (const uint32_t step : {1u, 2u}) scene.cut(0, (reached + step) % 3, fate);
      scene.pass(50ms);
      CHECK(scene.publications() == 0);
      for (uint32_t backend = 0; backend < 3; ++backend) scene.flow(0, backend);
      scene.pass(3s);
      CHECK(scene.call(0, {"get", "{k}"}) == "ok $1 2");
      CHECK(scene.publications() == 1);
    }
  }
}

TEST_CASE("quorum: a server cannot make the owner send anything but messages") {
  for (const char* recorded : {"!", "!:", "!0:", "!09:x", "!018446744073709551615:x", "!0-1:x",
                               "!023:$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"}) {
    std::string_view messages = redis::effects_of(recorded).messages;
    CHECK(!redis::take_message(messages));
  }
}

}  // namespace
}  // namespace quorate::test
