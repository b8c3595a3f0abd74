// Byzantine pools: four replicas, of which backend 3 is usually the faulty one. Backend 4 is free.
#include <doctest/doctest.h>

#include <algorithm>
#include <set>
#include <variant>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;
using acceptor::AnswerKind;
using GroupRequest = quorum::Output::SlotRequest::Kind;

/// Accepts every term and every write, but stores no write.
acceptor::Answer only_pretends(const acceptor::Request& request, AcceptorModel& model) {
  const auto* read = std::get_if<acceptor::Read>(&request.what);
  if (read != nullptr && read->term != base::Term{}) {
    model.damage_fence(request.target.slot, read->term);
  }
  if (std::holds_alternative<acceptor::Full>(request.what)) return {.kind = AnswerKind::kOk};
  return model.handle(request);
}

acceptor::Answer always_stale(const acceptor::Request& request, AcceptorModel& model) {
  if (request.target.key.empty() && !std::holds_alternative<acceptor::Install>(request.what)) {
    return model.handle(request);
  }
  const uint32_t configuration = model.fence_term_of(request.target.slot).configuration();
  return {.kind = AnswerKind::kStale, .fence_term = base::Term::of(configuration, 60'000, 2)};
}

/// Refuses the requests of one kind, as a busy server would.
template <class What>
acceptor::Answer busy_for(const acceptor::Request& request, AcceptorModel& model) {
  if (!std::holds_alternative<What>(request.what)) return model.handle(request);
  return {.kind = AnswerKind::kNack, .nack = acceptor::Nack::kBusy};
}

struct ByzantineScene : Scene {
  ByzantineScene() : Scene(2, 5, 4) { pass(100ms); }

  std::string soon(uint32_t proxy, const std::vector<std::string>& words) {
    const uint64_t id = submit(proxy, words);
    pass(500ms);
    return end_of(id);
  }
  void set(const std::string& value) { REQUIRE(call(0, {"set", "{k}", value}) == "ok +OK"); }
  /// Only backends 0 and 1 get the value. Backend 3 pretends from now on.
  void set_on_two(const std::string& value) {
    lie(3, only_pretends);
    cut(0, 2);
    set(value);
    flow(0, 2);
  }
  void forge(uint32_t index) {
    const std::string_view command[] = {"set", "{k}", "forged"};
    backend(index).damage_value(command);
  }
  void fill(std::initializer_list<uint32_t> backends) {
    for (const uint32_t index : backends) backend(index).set_nack(acceptor::Nack::kOutOfMemory);
  }
  /// Returns the backends that any proxy accuses, as digits.
  std::string accused() const {
    std::string backends;
    for (const uint32_t proxy : {0u, 1u}) {
      for (const quorum::ServerDamage& damage : alarms(proxy).damage) {
        const auto digit = static_cast<char>('0' + number(damage.backend) - 1);
        if (backends.find(digit) == std::string::npos) backends += digit;
      }
    }
    std::ranges::sort(backends);
    return backends;
  }
  bool is_repaired(uint32_t index) {
    return backend(index).value_of("{k}") == backend(0).value_of("{k}") &&
           version_at(index, "{k}") == version_at(0, "{k}");
  }
};

// ---- Commands.

TEST_CASE("byzantine: the owner computes counters as Redis does") {
  ByzantineScene scene;
  const std::string not_integer = "ok -ERR value is not an integer or out of range";
  const std::string overflow = "ok -ERR increment or decrement would overflow";
  for (const char* text :
       {"", " 1", "1 ", "+1", "01", "-0", "-01", "-", "1.0", "1e3", "9223372036854775808"}) {
    CAPTURE(text);
    scene.set("1");
    CHECK(scene.call(0, {"incrby", "{k}", text}) == not_integer);
    scene.set(text);
    CHECK(scene.call(1, {"incr", "{k}"}) == not_integer);
  }
  scene.set("9223372036854775806");
  CHECK(scene.call(0, {"incr", "{k}"}) == "ok :9223372036854775807");
  CHECK(scene.call(0, {"incr", "{k}"}) == overflow);
  CHECK(scene.call(0, {"decrby", "{k}", "-1"}) == overflow);
  CHECK(scene.call(0, {"decrby", "{k}", "-9223372036854775808"}) ==
        "ok -ERR decrement would overflow");
  CHECK(scene.call(0, {"incrby", "{k}2", "-9223372036854775808"}) == "ok :-9223372036854775808");
  CHECK(scene.call(0, {"decr", "{k}2"}) == overflow);
  CHECK(scene.call(1, {"strlen", "{k}2"}) == "ok :20");
  CHECK(scene.call(1, {"strlen", "{k}3"}) == "ok :0");
}

TEST_CASE("byzantine: a counter keeps its expiry, and a new expiry keeps the value") {
  ByzantineScene scene;
  scene.set("5");
  CHECK(scene.call(0, {"pexpire", "{k}", "300"}) == "ok :1");
  CHECK(scene.call(1, {"decr", "{k}"}) == "ok :4");
  CHECK(scene.call(1, {"pttl", "{k}"}) == "ok :300");
  CHECK(scene.call(1, {"persist", "{k}"}) == "ok :1");
  CHECK(scene.call(1, {"getex", "{k}", "px", "100"}) == "ok $1 4");
  scene.pass(200ms);
  CHECK(scene.call(1, {"incr", "{k}"}) == "ok :1");
  CHECK(scene.call(1, {"pttl", "{k}"}) == "ok :-1");
  CHECK(scene.accused() == "");
}

// ---- Owners and terms.

TEST_CASE("byzantine: an owner does not build on what an older one can still change") {
  ByzantineScene scene;
  scene.set("1");
  scene.lie(3, only_pretends);
  scene.hold(0, 0);
  scene.hold(0, 1);
  const uint64_t older = scene.submit(0, {"set", "{k}", "10"});
  scene.cut(1, 1);  // backend 1 misses the new term
  scene.give_to(1);
  scene.tell(1);
  scene.hold(1, 1);
  scene.hold(1, 2);
  const uint64_t newer = scene.submit(1, {"incr", "{k}"});
  scene.let_one(1, 1);
  scene.flow(0, 1);
  REQUIRE(scene.end_of(older) == "ok +OK");
  scene.flow(1, 1);
  scene.flow(1, 2);
  CHECK(scene.end_of(newer) == "ok :11");
}

TEST_CASE("byzantine: an owner that has lost its slot does not wait for a silent server") {
  ByzantineScene scene;
  scene.hold(0, 3);
  scene.give_to(1);
  scene.tell(1);
  CHECK(scene.call(0, {"set", "{k}", "v"}).starts_with("unknown -INDETERMINATE"));
  CHECK(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
}

TEST_CASE("byzantine: a read with an old map does not wait for a silent server") {
  ByzantineScene scene;
  scene.set("v");
  scene.raise_configuration();
  scene.tell(0);
  scene.hold(1, 3);
  for (int i = 0; i < 4; ++i) CHECK(scene.soon(1, {"get", "{k}"}) == "ok $1 v");
}

TEST_CASE("byzantine: one OLD repeats a write once, before the last server has answered") {
  ByzantineScene scene;
  SUBCASE("true") {
    scene.hold(0, 3);
    scene.backend(2).damage_high_water(scene.slot(), 1);  // as after a later write
    CHECK(scene.soon(0, {"set", "{k}", "v"}) == "ok +OK");
  }
  SUBCASE("false") {
    scene.lie(3, [](const acceptor::Request&, AcceptorModel&) -> acceptor::Answer {
      return {.kind = AnswerKind::kOld};
    });
    scene.hold(0, 2);
    const uint64_t id = scene.submit(0, {"set", "{k}", "v"});
    scene.pass(300ms);
    scene.flow(0, 2);
    CHECK(scene.end_of(id) == "ok +OK");
    CHECK(scene.version_at(2, "{k}").counter == 2);
  }
}

TEST_CASE("byzantine: the replicas that have already accepted confirm a higher term at once") {
  ByzantineScene scene;
  scene.cut(0, 3);
  scene.hold(0, 2);
  SUBCASE("of an install") {
    scene.raise_configuration();
    scene.tell_all();
  }
  SUBCASE("of a write") { scene.submit(0, {"set", "{k}", "v"}); }
  for (const uint32_t index : {0u, 1u, 2u}) scene.outdo(index);
  scene.flow(0, 2);
  CHECK(scene.soon(0, {"set", "{k}", "w"}) == "ok +OK");
}

TEST_CASE("byzantine: a term that only one server has is outbid, each time") {
  ByzantineScene scene;
  for (const uint64_t times : {1u, 2u}) {
    const base::Term term = scene.backend(0).fence_term_of(scene.slot());
    scene.backend(2).damage_fence(scene.slot(), {term.number + 3, 2});
    scene.set(std::to_string(times));
    scene.pass(10s);
    CHECK(scene.counters(0).term_bumps == times);
    CHECK(scene.is_repaired(2));
  }
  CHECK(scene.counters(0).ownership_lost == 0);
  CHECK(scene.accused() == "");
}

TEST_CASE("byzantine: a server that always answers STALE is outbid once, and then only if needed") {
  ByzantineScene scene;
  scene.lie(3, always_stale);
  for (int i = 1; i <= 30; ++i) {
    CHECK(scene.soon(1, {"incr", "{k}"}) == "ok :" + std::to_string(i));
  }
  CHECK(scene.counters(0).term_bumps == 1);
  scene.cut(0, 2);
  scene.submit(0, {"incr", "{k}"});
  scene.pass(20s);
  CHECK(scene.counters(0).term_bumps == 5);  // at once, and after 2, 4 and 8 seconds

  // The pauses of the liar do not delay the bid for a correct server.
  scene.flow(0, 2);
  scene.pass(1s);
  scene.lie(3, [](const acceptor::Request&, AcceptorModel&) -> acceptor::Answer {
    return {.kind = AnswerKind::kNoFence};
  });
  scene.pass(2s);  // its last STALE can confirm no term now
  const base::Term term = scene.backend(0).fence_term_of(scene.slot());
  scene.backend(1).damage_fence(scene.slot(), {term.number + 1, 77});
  scene.submit(0, {"set", "{k}", "v"});
  scene.pass(1500ms);
  CHECK(scene.soon(0, {"set", "{k}", "w"}) == "ok +OK");
  CHECK(scene.accused() == "");
}

TEST_CASE("byzantine: a replica without its memory does not count") {
  ByzantineScene scene;
  scene.set_on_two("v");
  scene.backend(0).flush();
  scene.hold(0, 1);
  const uint64_t id = scene.submit(0, {"get", "{k}"});
  scene.pass(200ms);
  scene.flow(0, 1);
  CHECK(scene.end_of(id) == "ok $1 v");
}

// ---- Evidence.

TEST_CASE("byzantine: a sweep names and repairs a damaged server, though no client reads the key") {
  ByzantineScene scene;
  scene.set("old");
  AcceptorModel& faulty = scene.backend(3);
  const AcceptorModel snapshot = faulty;
  scene.set("new");
  std::string_view what = "wrong MAC";
  SUBCASE("a changed value") { scene.forge(3); }
  SUBCASE("a changed expiry") { faulty.meta_to_damage("{k}").expires_at_ms = 1; }
  SUBCASE("a version of the future") { faulty.meta_to_damage("{k}").version.term.number <<= 8; }
  SUBCASE("a value without its meta") {
    faulty.evict_meta("{k}");
    what = "does not belong to its meta";
  }
  SUBCASE("an old snapshot") {
    faulty = snapshot;
    what = "an older version";
  }
  SUBCASE("a deleted key that is back") {
    REQUIRE(scene.call(0, {"del", "{k}"}) == "ok :1");
    faulty = snapshot;
    what = "an older version";
  }
  SUBCASE("a lost key") {
    faulty.evict_data("{k}");
    faulty.evict_meta("{k}");
    what = "has lost a write";
  }
  scene.pass(1s);
  REQUIRE(scene.accused() == "3");
  CHECK(scene.alarms(0).damage[0].key == "{k}");
  CHECK(scene.alarms(0).damage[0].what.find(what) != std::string_view::npos);
  CHECK(scene.is_repaired(3));
  CHECK(scene.backend(3).value_of("{k}") != snapshot.value_of("{k}"));
}

TEST_CASE("byzantine: a rollback is named also if its answer is the last, and a write repairs it") {
  ByzantineScene scene;
  scene.set("1");
  scene.lie(3, only_pretends);
  scene.set("2");
  scene.lie(3, {});
  CHECK(scene.accused().empty());
  CHECK(scene.call(0, {"incr", "{k}"}) == "ok :3");
  CHECK(scene.accused() == "3");
}

TEST_CASE("byzantine: a sweep does not take the name of a meta for a key") {
  ByzantineScene scene;
  scene.set("v");
  std::set<std::string> read;
  scene.lie(0, [&read](const acceptor::Request& request, AcceptorModel& model) {
    if (std::holds_alternative<acceptor::Read>(request.what)) read.emplace(request.target.key);
    return model.handle(request);
  });
  scene.lie(3, [](const acceptor::Request& request, AcceptorModel& model) -> acceptor::Answer {
    if (!std::holds_alternative<acceptor::ListKeys>(request.what)) return model.handle(request);
    return {
        .kind = AnswerKind::kOk, .elements = 1, .reply = "$13\r\n~q:m:~q:m:{k}\r\n", .cursor = "0"};
  });
  scene.pass(11s);
  CHECK(read == std::set<std::string>{"{k}"});
}

TEST_CASE("byzantine: a fence of an unknown configuration is reported, but is no evidence") {
  ByzantineScene scene;
  scene.set("v");
  scene.backend(3).damage_fence(scene.slot(), base::Term::of(4000, 0, 1));
  scene.pass(15s);
  REQUIRE(scene.accused() == "3");
  CHECK(scene.alarms(0).damage[0].key.empty());
  CHECK(scene.call(0, {"get", "{k}"}) == "ok $1 v");
}

TEST_CASE("byzantine: lag, silence and refusals are no evidence") {
  ByzantineScene scene;
  scene.set("old");
  SUBCASE("a cut link") { scene.cut(0, 3); }
  SUBCASE("a frozen server") { scene.hold(0, 3); }
  SUBCASE("a full server") { scene.fill({3}); }
  scene.set("new");
  for (int i = 0; i < 6; ++i) CHECK(scene.soon(1, {"get", "{k}"}) == "ok $3 new");
  scene.backend(3).set_nack(acceptor::Nack::kNone);
  scene.flow(0, 3);
  scene.pass(10s);
  CHECK(scene.is_repaired(3));
  CHECK(scene.accused() == "");
}

TEST_CASE("byzantine: a forged state is outvoted and repaired while a correct server is down") {
  ByzantineScene scene;
  scene.set("v");
  scene.cut(0, 2);
  scene.cut(1, 2);
  scene.forge(3);
  // The replicas take turns to send the value.
  for (int i = 0; i < 4; ++i) CHECK(scene.soon(1, {"get", "{k}"}) == "ok $1 v");
  CHECK(scene.accused() == "3");
  CHECK(scene.is_repaired(3));
}

TEST_CASE("byzantine: two forged copies are repaired, also if only one server has the value") {
  ByzantineScene scene;
  scene.cut(0, 1);
  scene.set("v");
  scene.flow(0, 1);
  scene.forge(2);
  scene.forge(3);
  CHECK(scene.soon(1, {"get", "{k}"}) == "ok $1 v");
  scene.pass(3s);
  CHECK(scene.accused() == "23");
  for (const uint32_t index : {1u, 2u, 3u}) CHECK(scene.is_repaired(index));
}

TEST_CASE("byzantine: three forged copies give no wrong reply, and nothing is deleted") {
  ByzantineScene scene;
  scene.set("v");
  for (const uint32_t index : {1u, 2u, 3u}) scene.forge(index);
  const std::string right = scene.backend(0).value_of("{k}");
  const std::string forged = scene.backend(1).value_of("{k}");
  for (int i = 0; i < 8; ++i) {
    const std::string end = scene.soon(1, {"get", "{k}"});
    CHECK((end == "ok $1 v" || end.starts_with("failed ")));
  }
  CHECK(scene.soon(1, {"getdel", "{k}"}).starts_with("failed "));
  CHECK(scene.backend(0).value_of("{k}") == right);
  for (const uint32_t index : {1u, 2u, 3u}) CHECK(scene.backend(index).value_of("{k}") == forged);
  CHECK(scene.soon(1, {"set", "{k}", "w"}) == "ok +OK");
}

// ---- Full servers.

TEST_CASE("byzantine: full servers leave a write unknown, and its key can still be deleted") {
  ByzantineScene scene;
  scene.set("old");
  scene.fill({1, 2, 3});
  SUBCASE("all are full") { scene.fill({0}); }
  SUBCASE("one has room") {}
  const std::string end = scene.soon(0, {"set", "{k}", "new"});
  CHECK(end.starts_with("unknown -INDETERMINATE"));
  CHECK(end.ends_with("OOM full"));
  CHECK(scene.soon(1, {"get", "{k}"}) == "ok $3 old");
  CHECK(scene.soon(1, {"del", "{k}"}) == "ok :1");
  CHECK(scene.soon(1, {"get", "{k}"}) == "ok _");
  CHECK(scene.accused() == "");
}

TEST_CASE("byzantine: a write that all servers refuse may still take effect") {
  ByzantineScene scene;
  scene.set("old");
  scene.fill({0, 1, 2});
  scene.lie(3, [](const acceptor::Request& request, AcceptorModel& model) -> acceptor::Answer {
    const acceptor::Answer truth = model.handle(request);
    if (!std::holds_alternative<acceptor::Full>(request.what)) return truth;
    return {.kind = AnswerKind::kNack, .nack = acceptor::Nack::kOutOfMemory, .reply = "OOM"};
  });
  CHECK(scene.soon(0, {"set", "{k}", "new"}).starts_with("unknown "));
  for (const uint32_t index : {0u, 1u, 2u}) scene.backend(index).set_nack(acceptor::Nack::kNone);
  scene.pass(2s);
  CHECK(scene.soon(1, {"get", "{k}"}) == "ok $3 new");
}

// ---- Moves.

TEST_CASE("byzantine: a move stays open until each key is listed by three servers, and checked") {
  ByzantineScene scene;
  scene.set_on_two("v");
  Scene::Lie busy;
  SUBCASE("the key's check fails") { busy = busy_for<acceptor::Read>; }
  SUBCASE("only the liar and a lagging server list") { busy = busy_for<acceptor::ListKeys>; }
  for (const uint32_t index : {0u, 1u}) scene.lie(index, busy);
  scene.begin_move({1, 2, 3, 4});
  scene.tell_all();
  scene.pass(2s);
  REQUIRE(scene.slot_requests(GroupRequest::kEndMove) == 0);
  for (const uint32_t index : {0u, 1u}) scene.lie(index, {});
  scene.pass(2s);
  REQUIRE(scene.slot_requests(GroupRequest::kEndMove) != 0);
  scene.end_move();
  scene.tell_all();
  scene.cut(0, 1);
  CHECK(scene.soon(0, {"get", "{k}"}) == "ok $1 v");
}

TEST_CASE("byzantine: a list that never ends does not stop a move") {
  ByzantineScene scene;
  constexpr size_t kKeys = 900;  // more than two lists
  for (size_t i = 0; i < kKeys; ++i) scene.submit(0, {"set", "{k}" + std::to_string(i), "v"});
  scene.lie(0, [](const acceptor::Request& request, AcceptorModel& model) -> acceptor::Answer {
    if (!std::holds_alternative<acceptor::ListKeys>(request.what)) return model.handle(request);
    return {.kind = AnswerKind::kOk, .cursor = "7"};
  });
  scene.begin_move({1, 2, 3, 4});
  scene.tell_all();
  scene.pass(1300ms);
  CHECK(scene.slot_requests(GroupRequest::kEndMove) != 0);
  CHECK(scene.backend(4).metas().size() == kKeys);
}

// ---- Rewrites.

TEST_CASE("byzantine: a rewrite frees tombstones, loses no value, and lets no deleted key return") {
  ByzantineScene scene;
  scene.set("v");
  REQUIRE(scene.call(0, {"set", "{k}gone", "v"}) == "ok +OK");
  AcceptorModel snapshot = scene.backend(3);
  REQUIRE(scene.call(0, {"del", "{k}gone"}) == "ok :1");
  scene.pass(3s);
  REQUIRE(scene.slot_requests(GroupRequest::kRaiseWatermark) != 0);
  CHECK(scene.backend(0).metas().size() == 2);
  scene.raise_watermark(scene.last_slot_request().watermark);
  scene.tell_all();
  scene.pass(100ms);
  for (const uint32_t index : {0u, 1u, 2u, 3u}) CHECK(scene.backend(index).metas().size() == 1);

  snapshot.damage_fence(scene.slot(), scene.backend(3).fence_term_of(scene.slot()));
  snapshot.evict_data("{k}");
  snapshot.evict_meta("{k}");
  scene.backend(3) = snapshot;
  scene.cut(0, 2);
  CHECK(scene.soon(0, {"get", "{k}gone"}) == "ok _");
  CHECK(scene.soon(0, {"get", "{k}"}) == "ok $1 v");
}

TEST_CASE("byzantine: an old value below the watermark does not make a read wait for the liar") {
  ByzantineScene scene;
  scene.set("v");
  scene.cut(0, 2);
  REQUIRE(scene.call(0, {"del", "{k}"}) == "ok :1");
  scene.raise_watermark(scene.version_at(0, "{k}"));
  scene.tell_all();
  scene.backend(0).evict_meta("{k}");  // only this replica has dropped the tombstone so far
  scene.flow(0, 2);
  scene.hold(0, 3);
  CHECK(scene.soon(0, {"setnx", "{k}", "w"}) == "ok :1");
}

TEST_CASE("byzantine: a read does not use a watermark that was raised after it began") {
  ByzantineScene scene;
  scene.lie(3, only_pretends);
  scene.cut(0, 0);
  scene.set("v");
  // Only backend 1 gets the tombstone, and then the term ends.
  scene.cut(0, 2);
  scene.cut(0, 3);
  scene.submit(0, {"set", "{k}", "expired", "pxat", "1"});
  REQUIRE(scene.backend(1).value_of("{k}").empty());
  for (const uint32_t index : {0u, 1u, 3u}) scene.hold_answers(1, index);
  scene.hold(1, 2);
  const uint64_t read = scene.submit(1, {"get", "{k}"});
  scene.cut(0, 1);
  scene.raise_configuration();
  scene.tell(0);
  for (const uint32_t index : {0u, 2u, 3u}) scene.flow(0, index);
  scene.pass(100ms);
  REQUIRE(scene.call(0, {"get", "{k}"}) == "ok $1 v");  // the owner writes the value again
  scene.raise_watermark(scene.version_at(1, "{k}"));
  scene.tell_all();
  for (const uint32_t index : {0u, 1u, 3u, 2u}) scene.flow(1, index);
  scene.pass(100ms);
  CHECK(scene.end_of(read) == "ok $1 v");
}

}  // namespace
}  // namespace quorate::test
