// The conditions under which a sweep raises GC watermarks, drops tombstones and ends moves.
#include <doctest/doctest.h>

#include <set>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;
using SlotRequest = quorum::Output::SlotRequest::Kind;

TEST_CASE("quorum: what comes late does not bring back what was deleted and forgotten") {
  Scene scene(1);
  for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
  const uint64_t id = scene.submit(0, {"set", "{k}", "v"});
  for (uint32_t i = 0; i < 3; ++i) scene.cut(0, i, Fate::kLate);
  for (uint32_t i = 0; i < 3; ++i) scene.flow(0, i);
  scene.pass(100ms);  // the identical request is sent again
  REQUIRE(scene.end_of(id) == "ok +OK");
  REQUIRE(scene.call(0, {"del", "{k}"}) == "ok :1");
  scene.pass(10s);
  for (uint32_t i = 0; i < 3; ++i) REQUIRE(scene.backend(i).metas().empty());
  for (uint32_t i = 0; i < 3; ++i) scene.execute_late(i);
  CHECK(scene.call(0, {"get", "{k}"}) == "ok _");
}

TEST_CASE("quorum: a replica that was not seen to have a key is not told the watermark") {
  Scene scene(1);
  scene.backend(2).set_nack(acceptor::Nack::kBusy);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  REQUIRE(scene.call(0, {"set", "{k}j", "x"}) == "ok +OK");
  REQUIRE(scene.call(0, {"del", "{k}j"}) == "ok :1");
  scene.pass(200ms);
  REQUIRE(scene.counters(0).sweeps == 1);
  scene.backend(2).set_nack(acceptor::Nack::kNone);
  scene.pass(400ms);
  REQUIRE(scene.counters(0).tombstones_dropped >= 2);
  CHECK(scene.backend(2).gc_watermark_of(scene.slot()) < scene.version_at(0, "{k}"));
}

TEST_CASE("quorum: a delete is not forgotten where no watermark stands for it") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.cut(0, 2);
  REQUIRE(scene.call(0, {"del", "{k}"}) == "ok :1");
  for (uint32_t i = 0; i < 2; ++i) scene.backend(i).set_nack(acceptor::Nack::kOutOfMemory);
  scene.pass(1s);
  for (uint32_t i = 0; i < 2; ++i) scene.backend(i).set_nack(acceptor::Nack::kNone);
  scene.cut(0, 1);
  scene.flow(0, 2);
  // A watermark contradicts a value, so the owner first waits for the server that has just gone.
  scene.submit(0, {"get", "{k}"});
  scene.pass(1s);
  CHECK(scene.call(0, {"get", "{k}"}) == "ok _");
}

TEST_CASE("quorum: a delete that a pass has brought to a replica is forgotten by the next one") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  REQUIRE(scene.call(0, {"set", "{k}j", "x"}) == "ok +OK");
  scene.cut(0, 2);
  REQUIRE(scene.call(0, {"del", "{k}"}) == "ok :1");
  scene.pass(100s);  // the replica stays missing, so the pauses between passes grow
  scene.flow(0, 2);
  REQUIRE(scene.call(0, {"del", "{k}j"}) == "ok :1");
  scene.pass(5s);
  for (uint32_t i = 0; i < 3; ++i) CHECK(scene.backend(i).metas().empty());
}

TEST_CASE("quorum: a pass that has lost its slots lists no further keys") {
  Scene scene(2);
  for (int i = 0; i < 3000; ++i) scene.call(0, {"set", "{k}" + std::to_string(i), "v"});
  scene.pass(10s);
  scene.raise_configuration();
  scene.tell_all();
  scene.pass_until_sweeping(0);
  for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
  scene.give_to(1);
  scene.tell_all();
  scene.pass(50ms);
  REQUIRE(scene.is_sweeping(0));
  for (uint32_t turn = 0; turn < 12; ++turn) {
    if (scene.has_requests(0, turn % 3)) scene.let_requests(0, turn % 3, 1);
  }
  CHECK(!scene.is_sweeping(0));
}

TEST_CASE("quorum: only a young pass begins again for one further slot") {
  for (const Duration age : {100ms, 20'000ms}) {
    Scene scene(1);
    for (int i = 0; i < 3000; ++i) scene.call(0, {"set", "{k}" + std::to_string(i), "v"});
    scene.hold(0, 0);
    scene.pass(age);
    scene.give_next_slot_to(0);
    scene.tell_all();
    scene.flow(0, 0);
    while (scene.counters(0).sweeps == 0) scene.pass(1ms);
    CHECK(scene.backend(1).lists() == (age < 1s ? 1 : 8));  // of 400 keys each
  }
}

TEST_CASE("quorum: a pass asks a slow server for longer lists, unless the names are long") {
  for (const size_t length : {0, 600}) {
    Scene scene(1);
    for (int i = 0; i < 4000; ++i) {
      scene.call(0, {"set", "{k}" + std::string(length, 'x') + std::to_string(i), "v"});
    }
    while (scene.counters(0).sweeps == 0) {
      scene.hold(0, 0);
      scene.pass(90ms);
      scene.flow(0, 0);
    }
    CHECK(scene.backend(0).lists() == (length == 0 ? 3 : 6));  // in place of 10
  }
}

TEST_CASE("quorum: passes keep their pace while there are more tombstones than one can drop") {
  Scene scene(1, 3, 3, quorum::limits::kPartSize, 100);  // room for about two tombstones
  for (int i = 0; i < 30; ++i) {
    const std::string key = "{k}" + std::to_string(i);
    REQUIRE(scene.call(0, {"set", key, "v"}) == "ok +OK");
    REQUIRE(scene.call(0, {"del", key}) == "ok :1");
  }
  scene.pass(3s);
  REQUIRE_FALSE(scene.backend(0).metas().empty());
  scene.pass(40s);
  for (uint32_t i = 0; i < 3; ++i) CHECK(scene.backend(i).metas().empty());
}

TEST_CASE("quorum: a replica that has an older state, unnoticed, gets the newest in a while") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  const AcceptorModel before = scene.backend(2);
  REQUIRE(scene.call(0, {"set", "{k}", "w"}) == "ok +OK");
  scene.pass(30s);
  REQUIRE_FALSE(scene.is_sweeping(0));
  scene.backend(2) = before;
  scene.pass(6min);
  CHECK(scene.backend(2).value_of("{k}") == scene.backend(0).value_of("{k}"));
}

TEST_CASE(
    "quorum: an owner that a session which has ended outdid takes its slot again, and repairs") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.pass(1s);
  scene.outdo(1);
  REQUIRE(scene.call(0, {"set", "{k}", "w"}) == "ok +OK");
  REQUIRE(scene.backend(1).value_of("{k}") != scene.backend(0).value_of("{k}"));
  scene.pass(30s);
  CHECK(scene.backend(1).value_of("{k}") == scene.backend(0).value_of("{k}"));
}

TEST_CASE("quorum: a watermark is above nothing that is under way") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}j", "x"}) == "ok +OK");
  REQUIRE(scene.call(0, {"del", "{k}j"}) == "ok :1");
  scene.pass(10ms);
  for (uint32_t i = 0; i < 3; ++i) scene.backend(i).set_nack(acceptor::Nack::kBusy);
  const uint64_t id = scene.submit(0, {"set", "{k}", "v"});  // the write is retried after 20 ms
  scene.hold_answers(0, 2);
  scene.pass_until_sweeping(0);
  for (uint32_t i = 0; i < 2; ++i) scene.backend(i).set_nack(acceptor::Nack::kNone);
  scene.pass(15ms);
  REQUIRE(scene.end_of(id) == "ok +OK");
  scene.backend(2).set_nack(acceptor::Nack::kNone);
  scene.flow(0, 2);
  scene.pass(15ms);
  scene.cut(0, 1);
  CHECK(scene.call(0, {"get", "{k}"}) == "ok $1 v");
}

TEST_CASE("quorum: a pass that is requested during another one waits for the rest") {
  Scene scene(1);
  scene.pass(100ms);
  scene.backend(2).set_nack(acceptor::Nack::kOutOfMemory);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.hold(0, 1);
  scene.pass_until_sweeping(0);
  scene.submit(0, {"set", "{k}j", "v"});
  scene.flow(0, 1);
  scene.hold(0, 1);
  scene.pass(2s);
  scene.flow(0, 1);
  scene.pass(10s);
  CHECK(scene.counters(0).sweeps == 2);
}

TEST_CASE("quorum: an earlier owner cannot add a key behind a sweep") {
  Scene scene(2);
  scene.cut(0, 0);
  scene.hold(0, 1);
  const uint64_t id = scene.submit(0, {"set", "{k}", "v"});  // only backend 2 has the key
  scene.cut(1, 1);
  scene.give_to(1);
  scene.tell(1);  // backend 1 misses the install
  scene.pass(10ms);
  scene.flow(1, 1);
  scene.cut(1, 2);
  while (scene.counters(1).sweeps == 0) scene.pass(10ms);
  scene.flow(0, 1);
  CHECK(scene.end_of(id) != "ok +OK");
}

TEST_CASE("quorum: the lists of servers that a later owner has purged do not count") {
  Scene scene(2, 5);
  scene.cut(0, 0);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.flow(0, 0);
  for (const uint32_t i : {1u, 2u}) scene.hold(0, i);
  scene.pass_until_sweeping(0);
  for (const uint32_t i : {1u, 2u}) scene.let_requests(0, i, 1);  // they have the term
  scene.cut(1, 0);
  scene.give_to(1);
  scene.begin_move({0, 3, 4});
  scene.tell(1);
  scene.pass(300ms);
  scene.end_move();
  scene.tell(1);
  scene.pass(300ms);
  REQUIRE(scene.backend(1).metas().empty());
  for (const uint32_t i : {1u, 2u}) scene.let_requests(0, i, 1);  // they list nothing
  scene.pass(1ms);
  CHECK(scene.counters(0).sweeps == 0);  // or backend 0 would count as complete
}

TEST_CASE("quorum: a resync copies chosen states in bulk, under their own versions") {
  Scene scene(1, 4);
  for (int i = 0; i < 300; ++i) {
    const std::string key = "{k}" + std::to_string(i);
    REQUIRE(scene.call(0, {i % 2 == 0 ? "set" : "rpush", key, "v"}).starts_with("ok"));
  }
  const base::Version version = scene.version_at(0, "{k}1");
  const uint64_t reads = scene.counters(0).owner_reads;
  scene.begin_move({0, 1, 3});
  scene.tell(0);
  scene.pass(300ms);
  CHECK(scene.slot_requests(SlotRequest::kEndMove) > 0);
  CHECK(scene.backend(3).metas().size() == 300);
  CHECK(scene.version_at(3, "{k}1") == version);
  CHECK(scene.backend(3).value_of("{k}1") == scene.backend(0).value_of("{k}1"));
  CHECK(scene.counters(0).keys_checked == 300);
  CHECK(scene.counters(0).reconciliations == 0);
  CHECK(scene.counters(0).owner_reads == reads);
}

TEST_CASE("quorum: a sweep holds only as many states at a time as its memory allows") {
  constexpr size_t kValue = 400'000;  // too large for a batch, and too small for parts
  constexpr size_t kRoom = 8 * kValue;
  constexpr size_t kKeys = 30;
  Scene scene(1, 4, 3, quorum::limits::kPartSize, SIZE_MAX, kRoom);
  for (size_t i = 0; i < kKeys; ++i) {
    REQUIRE(scene.call(0, {"set", "{k}" + std::to_string(i), std::string(kValue, 'x')}) ==
            "ok +OK");
  }
  std::set<std::string> fetched;
  size_t most_held = 0;
  for (uint32_t source = 0; source < 3; ++source) {
    scene.lie(source, [&](const acceptor::Request& request, AcceptorModel& model) {
      if (std::holds_alternative<acceptor::DumpAt>(request.what))
        fetched.emplace(request.target.key);
      most_held = std::max(most_held, fetched.size() - scene.backend(3).metas().size());
      return model.handle(request);
    });
  }
  scene.begin_move({0, 1, 3});
  scene.tell(0);
  scene.pass(300ms);
  CHECK(scene.slot_requests(SlotRequest::kEndMove) > 0);
  CHECK(fetched.size() == kKeys);
  CHECK(most_held * kValue <= kRoom);
}

TEST_CASE("quorum: a state that only a minority has gets a new version from a sweep") {
  Scene scene(2);
  for (const uint32_t i : {1u, 2u}) scene.hold(0, i);
  scene.submit(0, {"set", "{k}", "v"});
  const base::Version unchosen = scene.version_at(0, "{k}");
  scene.give_to(1);
  scene.tell(1);
  scene.pass(100ms);
  CHECK(scene.version_at(1, "{k}") > unchosen);
}

TEST_CASE("quorum: an outbid owner does not copy the state of its successor") {
  Scene scene(2);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.hold(0, 0);
  scene.pass_until_sweeping(0);
  scene.let_requests(0, 0, 1);  // backend 0 still has the term
  scene.cut(1, 2);
  scene.give_to(1);
  scene.tell(1);
  REQUIRE(scene.call(1, {"set", "{k}", "w"}) == "ok +OK");
  scene.flow(0, 0);
  scene.pass(10ms);
  CHECK(scene.version_at(2, "{k}").term <= scene.backend(2).fence_term_of(scene.slot()));
}

TEST_CASE("quorum: a late copy neither replaces a newer state nor brings a deleted key back") {
  for (const bool deletes : {true, false}) {
    Scene scene(1, 4);
    REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
    scene.begin_move({0, 1, 3});
    scene.tell(0);
    scene.hold(0, 3);
    scene.pass_until_sweeping(0);
    while (scene.counters(0).transfers == 0) scene.let_requests(0, 3, 1);
    scene.cut(0, 3, Fate::kLate);
    scene.flow(0, 3);
    scene.pass(1s);
    const uint64_t id =
        deletes ? scene.submit(0, {"del", "{k}"}) : scene.submit(0, {"append", "{k}", "w"});
    scene.pass(3s);
    REQUIRE(scene.end_of(id).starts_with("ok"));
    REQUIRE(scene.backend(3).metas().empty() == deletes);
    scene.execute_late(3);
    CHECK(scene.backend(3).value_of("{k}") == scene.backend(0).value_of("{k}"));
  }
}

TEST_CASE("quorum: a slot has moved once its new replicas have its keys") {
  Scene scene(1, 5);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.begin_move({0, 3, 4});
  scene.tell(0);
  scene.pass(300ms);
  REQUIRE(scene.slot_requests(SlotRequest::kEndMove) > 0);
  scene.end_move();
  scene.tell(0);
  scene.cut(0, 0);
  CHECK(scene.call(0, {"get", "{k}"}) == "ok $1 v");
}

TEST_CASE("quorum: a slot has not moved while its new replicas lack something") {
  Scene scene(1, 5);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.begin_move({0, 3, 4});
  scene.tell(0);
  scene.hold(0, 3);
  scene.cut(0, 4);
  scene.pass(2s);
  CHECK(scene.slot_requests(SlotRequest::kEndMove) == 0);
}

TEST_CASE("quorum: a readmitted server keeps its keys until its place is given up") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.readmit(2);
  scene.raise_configuration();
  scene.tell(0);
  const uint64_t sweeps = scene.counters(0).sweeps;
  scene.pass(20s);
  REQUIRE(scene.counters(0).sweeps > sweeps);
  CHECK(scene.backend(2).metas().contains("{k}"));
  scene.begin_move({0, 1});
  scene.end_move();
  scene.tell(0);
  scene.pass(20s);
  CHECK(scene.backend(2).metas().empty());
}

TEST_CASE("quorum: a key is dropped at a former replica, also if it took that long to refuse") {
  Scene scene(1, 4);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.begin_move({0, 1, 3});
  scene.tell(0);
  scene.pass(300ms);
  REQUIRE(scene.slot_requests(SlotRequest::kEndMove) > 0);
  scene.hold(0, 2);
  scene.end_move();
  scene.tell(0);
  scene.pass_until_sweeping(0);
  scene.let_requests(0, 2, 1);  // backend 2 lists its keys; the purge of this key is held
  scene.pass(1s);
  REQUIRE(scene.backend(2).metas().contains("{k}"));
  scene.cut(0, 2);
  scene.flow(0, 2);
  scene.pass(20s);
  CHECK(scene.backend(2).metas().empty());
}

TEST_CASE("quorum: who has not heard of a move does not read at the old replicas") {
  Scene scene(2, 5);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.begin_move({0, 3, 4});
  scene.tell(0);
  scene.pass(300ms);
  scene.end_move();
  scene.tell(0);
  REQUIRE(scene.call(0, {"set", "{k}", "w"}) == "ok +OK");
  scene.cut(1, 0);
  CHECK(scene.call(1, {"get", "{k}"}) == "ok $1 w");
}

}  // namespace
}  // namespace quorate::test
