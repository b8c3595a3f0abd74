// Expired keys and tombstones are freed without a scan, and only where that is safe.
#include <doctest/doctest.h>

#include <map>
#include <string>

#include "consensus/base/random.h"
#include "consensus/ring/hash.h"
#include "proxy/quorum/gc/expiry_index.h"
#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

void leave_tombstone(Scene& scene) {
  REQUIRE(scene.call(0, {"set", "{k}j", "x"}) == "ok +OK");
  REQUIRE(scene.call(0, {"del", "{k}j"}) == "ok :1");
}

TEST_CASE("quorum: expired and deleted keys are freed without a sweep") {
  Scene scene(1);
  scene.pass(100ms);
  REQUIRE(scene.counters(0).sweeps == 1);
  for (int second = 0; second < 20; ++second) {
    const std::string number = std::to_string(second);
    REQUIRE(scene.call(0, {"set", "{k}e" + number, "v", "px", "300"}) == "ok +OK");
    REQUIRE(scene.call(0, {"rpush", "{k}l" + number, "v"}) == "ok :1");
    REQUIRE(scene.call(0, {"incr", "{k}l" + number}).starts_with("ok -WRONGTYPE"));
    REQUIRE(scene.call(0, {"lpop", "{k}l" + number}) == "ok $1 v");
    scene.pass(1s);
    for (uint32_t i = 0; i < 3; ++i) REQUIRE(scene.backend(i).metas().empty());
  }
  CHECK(scene.counters(0).sweeps == 1);
  CHECK(scene.alarms(0).gc_lag == 0s);
}

TEST_CASE("quorum: a replica that is down does not stop the others from dropping tombstones") {
  Scene scene(1);
  scene.cut(0, 2);
  scene.pass(1min);
  leave_tombstone(scene);
  scene.pass(600ms);
  for (uint32_t i = 0; i < 2; ++i) CHECK(scene.backend(i).metas().empty());
}

TEST_CASE("quorum: a full replica drops its tombstones, but only behind a quorum") {
  Scene scene(1);
  scene.pass(100ms);
  scene.backend(2).set_nack(acceptor::Nack::kOutOfMemory);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  REQUIRE(scene.call(0, {"set", "{k}j", "v", "px", "10"}) == "ok +OK");
  scene.pass(100ms);
  scene.hold(0, 1);
  scene.pass(550ms);
  CHECK(scene.backend(2).metas().contains("{k}j"));
  scene.flow(0, 1);
  CHECK(scene.backend(2).metas().empty());
  CHECK(scene.backend(2).gc_watermark_of(scene.slot()).is_zero());
}

TEST_CASE("quorum: a watermark waits for a write that a replica has not answered") {
  Scene scene(1);
  scene.pass(100ms);
  scene.hold(0, 2);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  REQUIRE(scene.call(0, {"set", "{k}j", "x"}) == "ok +OK");
  REQUIRE(scene.call(0, {"del", "{k}j"}) == "ok :1");
  scene.pass(600ms);
  CHECK(scene.backend(0).gc_watermark_of(scene.slot()).is_zero());
  scene.flow(0, 2);
  scene.pass(600ms);
  CHECK(!scene.backend(0).metas().contains("{k}j"));
}

TEST_CASE("quorum: the tombstones of one slot do not flood a connection") {
  Scene scene(1);
  scene.pass(100ms);
  const std::string prefix = "{k}" + std::string(quorum::limits::kBulkNameBytes / 4, 'x');
  for (int i = 0; i < 40; ++i) {
    REQUIRE(scene.call(0, {"set", prefix + std::to_string(i), "v"}) == "ok +OK");
    REQUIRE(scene.call(0, {"del", prefix + std::to_string(i)}) == "ok :1");
  }
  scene.hold_answers(0, 0);
  scene.pass(550ms);
  CHECK(scene.backend(0).metas().size() >= 20);
  scene.flow(0, 0);
  scene.pass(1ms);
  scene.pass(1ms);
  CHECK(scene.backend(0).metas().empty());
}

TEST_CASE("quorum: a key that is deleted all the time leaves room for the other tombstones") {
  Scene scene(1, 3, 3, quorum::limits::kPartSize, 1000);
  scene.pass(100ms);
  for (int i = 0; i < 30; ++i) {
    REQUIRE(scene.call(0, {"set", "{k}j", "x", "nx"}) == "ok +OK");
    REQUIRE(scene.call(0, {"del", "{k}j"}) == "ok :1");
    REQUIRE(scene.call(0, {"set", "{k}j", "x", "nx"}) == "ok +OK");
    for (uint32_t backend = 0; backend < 3; ++backend) scene.hold(0, backend);
    scene.submit(0, {"del", "{k}j"});  // the key is in use at each turn of its slot
    scene.pass(130ms);
    for (uint32_t backend = 0; backend < 3; ++backend) scene.flow(0, backend);
  }
  CHECK(scene.counters(0).sweeps == 1);
  CHECK(scene.alarms(0).gc_lag == 0s);
}

TEST_CASE("quorum: many keys that expire at once are checked a few at a time") {
  Scene scene(1);
  for (uint32_t i = 0; i < 3 * quorum::limits::kExpiryChecks; ++i) {
    scene.submit(0, {"set", "{k}" + std::to_string(i), "v", "px", "100"});
  }
  scene.pass(50ms);
  for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
  scene.pass(200ms);
  for (uint32_t i = 0; i < 2; ++i) scene.flow(0, i);
  scene.hold(0, 1);
  scene.pass(10ms);
  CHECK(scene.counters(0).expiries == 2 * quorum::limits::kExpiryChecks);
}

TEST_CASE("quorum: a new owner frees the keys that expire under it, and those that were left") {
  Scene scene(2);
  REQUIRE(scene.call(0, {"set", "{k}soon", "v", "px", "10"}) == "ok +OK");
  REQUIRE(scene.call(0, {"set", "{k}later", "v", "ex", "30"}) == "ok +OK");
  REQUIRE(scene.call(0, {"set", "{k}far", "v", "ex", "3600"}) == "ok +OK");
  leave_tombstone(scene);
  scene.give_to(1);
  scene.tell_all();
  scene.pass(1s);
  CHECK(scene.backend(0).metas().size() == 2);
  scene.pass(30s);
  CHECK(scene.backend(0).metas().size() == 1);
  CHECK(scene.counters(1).sweeps == 1);
  scene.pass(3570s);
  CHECK(scene.backend(0).metas().empty());
}

TEST_CASE("quorum: a key that another owner has made persistent does not expire") {
  Scene scene(2);
  REQUIRE(scene.call(0, {"set", "{k}", "v", "px", "500"}) == "ok +OK");
  for (const uint32_t owner : {1u, 0u}) {
    scene.give_to(owner);
    scene.tell_all();
    scene.pass(100ms);
    if (owner == 1) REQUIRE(scene.call(1, {"set", "{k}", "w"}) == "ok +OK");
  }
  scene.pass(2s);
  CHECK(scene.call(0, {"get", "{k}"}) == "ok $1 w");
}

TEST_CASE("quorum: keys expire as fast as clients write them") {
  Scene scene(1);
  for (int round = 0; round < 12; ++round) {  // of one round trip each
    for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
    for (uint32_t i = 0; i < 2 * quorum::limits::kExpiryChecks; ++i) {
      scene.submit(0, {"set", "{k}" + std::to_string(round * 1000 + i), "v", "px", "1"});
    }
    scene.pass(20ms);
    for (uint32_t i = 0; i < 3; ++i) scene.flow(0, i);
  }
  CHECK(scene.alarms(0).gc_lag <= 60ms);
}

TEST_CASE("quorum: sweeps free the expiring keys that the index has no room for") {
  Scene scene(1, 3, 3, quorum::limits::kPartSize, 500);
  scene.pass(100ms);
  for (int i = 0; i < 40; ++i) {
    const std::string ms = std::to_string(100 + 20 * i);
    REQUIRE(scene.call(0, {"set", "{k}" + ms, "v", "px", ms}) == "ok +OK");
  }
  scene.pass(950ms);
  CHECK(scene.alarms(0).gc_lag > 100ms);
  scene.pass(20s);
  CHECK(scene.backend(0).metas().empty());
  CHECK(scene.alarms(0).gc_lag == 0s);
}

TEST_CASE("quorum: tombstones that no sweep makes safe to drop are reported") {
  Scene scene(1);
  leave_tombstone(scene);
  scene.hold(0, 2);
  scene.pass(10s);
  CHECK(scene.alarms(0).gc_lag > 9s);
  scene.flow(0, 2);
  scene.pass(1s);
  CHECK(scene.alarms(0).gc_lag == 0s);
  CHECK(scene.backend(2).metas().empty());
}

TEST_CASE("quorum: no watermark passes a write that its replica may lack") {
  for (const bool is_refusal_known : {true, false}) {
    Scene scene(1);
    scene.pass(100ms);
    scene.backend(2).set_nack(acceptor::Nack::kBusy);
    if (!is_refusal_known) scene.hold_answers(0, 2);
    REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
    scene.backend(2).set_nack(acceptor::Nack::kNone);
    leave_tombstone(scene);
    scene.pass(400ms);
    CHECK(scene.backend(2).gc_watermark_of(scene.slot()) < scene.version_at(0, "{k}"));
  }
}

TEST_CASE("quorum: no watermark passes a write that only a minority has") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}j", "x"}) == "ok +OK");
  scene.pass(100ms);
  for (uint32_t i = 1; i < 3; ++i) scene.backend(i).set_nack(acceptor::Nack::kOutOfMemory);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}).starts_with("unknown"));
  REQUIRE(scene.call(0, {"del", "{k}j"}) == "ok :1");
  scene.pass(400ms);
  CHECK(scene.backend(0).gc_watermark_of(scene.slot()) < scene.version_at(0, "{k}"));
}

TEST_CASE("quorum: the expiry index returns each key once, at its last time") {
  constexpr int64_t kTick = quorum::limits::kExpiryTick.count();
  base::Random random(1);
  quorum::ExpiryIndex index;
  std::map<std::string, int64_t> expected;
  int64_t now = (int64_t{1} << 32) * kTick - 100 * kTick;  // the stored ticks wrap around
  for (int tick = 0; tick < 400; ++tick, now += kTick) {
    for (int i = 0; tick < 300 && i < 60; ++i) {
      const std::string key = std::to_string(random.below(3000));
      const uint64_t hash = ring::hash_of(ring::HashKind::kXxh3, key);
      if (random.below(8) == 0) {
        index.erase(hash);
        expected.erase(key);
        continue;
      }
      const int64_t due = now + random.between(0, 99) * kTick;
      REQUIRE(index.set(key, hash, due) == expected.insert_or_assign(key, due).second);
    }
    for (std::string key; index.first_due_ms().value_or(INT64_MAX) <= now;) {
      if (!index.take_due(now, key)) continue;
      REQUIRE(expected.at(key) == now);
      expected.erase(key);
    }
  }
  CHECK(expected.empty());
  CHECK(index.bytes() == 0);
}

}  // namespace
}  // namespace quorate::test
