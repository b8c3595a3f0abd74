// One of three servers has a damaged fence, watermark or meta. The other two servers keep serving,
// and the damaged server is reported.
#include <doctest/doctest.h>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

/// "{k}" is "v" on all backends, and the first sweep is over. The tests damage backend 0.
struct DamageScene : Scene {
  DamageScene() {
    REQUIRE(call(0, {"set", "{k}", "v"}) == "ok +OK");
    pass(100ms);
  }
  std::string soon(uint32_t proxy, const std::vector<std::string>& words) {
    const uint64_t id = submit(proxy, words);
    pass(500ms);
    return end_of(id);
  }
  void lose_key() {
    bad.evict_data("{k}");
    bad.evict_meta("{k}");
  }
  bool is_named() const {
    const auto damage = alarms(0).damage;
    return damage.size() == 1 && number(damage[0].backend) == 1 && damage[0].slot == slot();
  }

  AcceptorModel& bad = backend(0);
  const base::Term term = bad.fence_term_of(slot());
};

TEST_CASE("quorum: no term in one fence stops writes, or the next owner") {
  for (const uint32_t ahead : {0u, 1u, 1'000'000u}) {
    for (const int bump : {9, 64'999, 65'535}) {
      for (const uint32_t session : {1u, 2u, 77u}) {
        DamageScene scene;
        const auto fence = base::Term::of(scene.term.configuration() + ahead,
                                          static_cast<uint16_t>(bump), session);
        CAPTURE(base::to_string(fence));
        scene.bad.damage_fence(scene.slot(), fence);
        CHECK(scene.soon(1, {"get", "{k}"}) == "ok $1 v");
        CHECK(scene.soon(0, {"append", "{k}", "a"}) == "ok :2");
        CHECK(scene.soon(1, {"append", "{k}", "b"}) == "ok :3");
        scene.pass(5s);
        if (ahead > 0 || bump == 65'535) {
          CHECK(scene.is_named());
        } else {
          CHECK(scene.bad.value_of("{k}") == scene.backend(1).value_of("{k}"));
        }
        scene.give_to(1);
        scene.tell_all();
        CHECK(scene.soon(0, {"append", "{k}", "c"}) == "ok :4");
      }
    }
  }
}

TEST_CASE("quorum: a proxy with an old table follows two fences, and names no server") {
  DamageScene scene;
  scene.raise_configuration();
  scene.give_to(1);
  scene.tell(1);
  CHECK(scene.soon(0, {"append", "{k}", "a"}) == "ok :2");
  scene.pass(20s);
  CHECK(scene.alarms(0).damage.empty());
  CHECK(scene.counters(1).ownership_lost == 0);
}

TEST_CASE("quorum: a counter that the owner has not reached stops no write, and is set back") {
  DamageScene scene;
  scene.bad.damage_high_water(scene.slot(), 999'999'999);
  CHECK(scene.call(0, {"set", "{k}new", "w"}) == "ok +OK");
  CHECK(scene.is_named());
  scene.pass(5s);
  CHECK(scene.bad.value_of("{k}new") == scene.backend(1).value_of("{k}new"));
}

TEST_CASE("quorum: an impossible watermark or version deletes nothing while a server is down") {
  DamageScene scene;
  const base::Term later{scene.term.number + 1, 77};
  base::Version version;
  SUBCASE("of this term") { version = {scene.term, 999'999}; }
  SUBCASE("of a later term") { version = {later, 1}; }
  const AcceptorModel sound = scene.bad;
  for (const bool is_watermark : {true, false}) {
    scene.bad = sound;
    if (is_watermark) {
      scene.lose_key();
      scene.bad.damage_gc_watermark(scene.slot(), version);
    } else {
      scene.bad.evict_data("{k}");
      scene.bad.meta_to_damage("{k}") = {version, acceptor::Type::kNone, 0, {}};
    }
    scene.cut(0, 2);
    CHECK(scene.soon(0, {"get", "{k}"}).starts_with("failed "));
    scene.flow(0, 2);
    scene.pass(6min);
    CHECK(scene.soon(0, {"get", "{k}"}) == "ok $1 v");
    CHECK(scene.is_named());
  }
  CHECK(scene.call(0, {"set", "{k}", "w"}) == "ok +OK");
}

TEST_CASE("quorum: a watermark of an earlier owner does not delete what a majority holds") {
  DamageScene scene;
  scene.lose_key();
  scene.bad.damage_gc_watermark(scene.slot(), {scene.term, 999'999});
  scene.give_to(1);
  scene.tell_all();
  scene.hold(1, 2);
  const uint64_t id = scene.submit(1, {"get", "{k}"});
  scene.pass(350ms);
  scene.flow(1, 2);
  scene.pass(10s);
  CHECK(scene.end_of(id) == "ok $1 v");
  CHECK(scene.soon(1, {"get", "{k}"}) == "ok $1 v");
  CHECK(scene.bad.value_of("{k}") == scene.backend(1).value_of("{k}"));
  CHECK(scene.alarms(1).damage.size() == 1);
}

TEST_CASE("quorum: a wrong expiry or type on one server is outvoted and repaired") {
  DamageScene scene;
  acceptor::Meta& meta = scene.bad.meta_to_damage("{k}");
  SUBCASE("expired") { meta.expires_at_ms = 1; }
  SUBCASE("deleted") { meta.type = acceptor::Type::kNone; }
  SUBCASE("a list") { meta.type = acceptor::Type::kList; }
  for (int i = 0; i < 3; ++i) CHECK(scene.soon(0, {"type", "{k}"}) == "ok +string");
  scene.pass(6min);
  CHECK(scene.is_named());
  scene.cut(0, 2);
  CHECK(scene.soon(0, {"get", "{k}"}) == "ok $1 v");
}

TEST_CASE("quorum: a false watermark does not hold up the reads behind the one that saw it") {
  DamageScene scene;
  scene.bad.damage_gc_watermark(scene.slot(), {scene.term, 999'999});
  scene.cut(1, 2);
  scene.hold(1, 0);
  scene.submit(1, {"get", "{k}new"});
  scene.submit(1, {"set", "{k}new", "w"});
  const uint64_t id = scene.submit(1, {"get", "{k}new"});
  scene.flow(1, 0);
  CHECK(scene.end_of(id) == "ok $1 w");
}

}  // namespace
}  // namespace quorate::test
