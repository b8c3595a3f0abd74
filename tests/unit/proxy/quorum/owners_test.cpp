// Owners that have lost their slot without noticing, and proposals with an unknown outcome.
#include <doctest/doctest.h>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

bool has_succeeded(const std::string& end) { return end.starts_with("ok "); }

TEST_CASE("quorum: what an owner had sent before it lost its slot changes nothing any more") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "x"}) == "ok +OK");
  for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
  const uint64_t late = scene.submit(0, {"set", "{k}", "late"});
  scene.give_to(1);
  scene.tell(1);
  REQUIRE(scene.call(1, {"set", "{k}", "y", "nx"}) == "ok _");  // proxy 1 now caches the state
  scene.flow(0, 1);
  scene.flow(0, 2);
  CHECK_FALSE(has_succeeded(scene.end_of(late)));
  CHECK(scene.call(1, {"append", "{k}", "y"}) == "ok :2");
}

TEST_CASE("quorum: an owner that lost its slot does not answer from what it remembers") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.give_to(1);
  scene.tell(1);
  REQUIRE(scene.call(1, {"del", "{k}"}) == "ok :1");
  const uint64_t id = scene.submit(0, {"set", "{k}", "w", "nx"});
  scene.pass(100ms);
  CHECK(scene.end_of(id) == "ok +OK");
}

TEST_CASE("quorum: who has taken a slot asks for its record until it is there") {
  using quorum::Output;
  Scene scene;
  scene.lose_peer(1, 0);
  REQUIRE(scene.call(1, {"set", "{k}", "v"}) == "ok +OK");
  REQUIRE(scene.slot_requests(Output::SlotRequest::Kind::kRecordOwner) == 1);
  scene.pass(3s);
  CHECK(scene.slot_requests(Output::SlotRequest::Kind::kRecordOwner) == 2);
  scene.give_to(1);
  scene.tell_all();
  scene.pass(10s);
  CHECK(scene.slot_requests(Output::SlotRequest::Kind::kRecordOwner) == 2);
}

TEST_CASE(
    "quorum: who is recorded as the owner late was perhaps outdone since, and takes a new "
    "term") {
  Scene scene;
  scene.lose_peer(1, 0);
  REQUIRE(scene.call(1, {"set", "{k}", "v"}) == "ok +OK");
  scene.pass(1s);  // the first sweep ends
  scene.cut(0, 2);
  scene.lose_peer(0, 1);
  const uint64_t id = scene.submit(0, {"set", "{k}", "w"});
  scene.pass(100ms);
  REQUIRE(scene.end_of(id) ==
          "ok +OK");  // proxy 0 has the slot again, unknown to proxy 1 and backend 2
  scene.give_to(1);
  scene.tell_all();
  CHECK(scene.call(1, {"append", "{k}", "x"}) == "ok :2");
}

TEST_CASE("quorum: an error of the command is told by a majority, not by one that lags") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.hold(1, 0);
  scene.give_to(1);
  scene.tell(1);
  REQUIRE(scene.call(1, {"del", "{k}"}) == "ok :1");
  REQUIRE(scene.call(1, {"rpush", "{k}", "a"}) == "ok :1");
  const uint64_t id = scene.submit(0, {"rpush", "{k}", "b"});
  scene.pass(100ms);
  CHECK(scene.end_of(id) == "ok :2");
}

TEST_CASE("quorum: an owner that gives a proposal up raises its term") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"del", "{k}a"}) == "ok :0");
  for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
  const uint64_t lost = scene.submit(0, {"rpush", "{k}a", "x"});
  scene.cut(0, 0, Fate::kExecuted);
  scene.cut(0, 1);
  scene.cut(0, 2);
  scene.flow(0, 1);
  scene.flow(0, 2);
  // After a write with a later counter, the backend can never accept the lost request.
  REQUIRE(scene.call(0, {"set", "{k}b", "y"}) == "ok +OK");
  const base::Term before = scene.backend(1).fence_term_of(scene.slot());
  scene.pass(1s);
  CHECK(scene.end_of(lost).starts_with("unknown "));
  CHECK(scene.counters(0).term_bumps > 0);
  CHECK(scene.backend(1).fence_term_of(scene.slot()) > before);
  CHECK(has_succeeded(scene.call(0, {"rpush", "{k}a", "z"})));
}

TEST_CASE("quorum: what one replica runs, no other one runs by the same version") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  for (uint32_t i = 1; i < 3; ++i) scene.cut(0, i);
  REQUIRE(scene.call(0, {"set", "{k}b", "v"}).empty());  // the other backends are now avoided
  for (uint32_t i = 1; i < 3; ++i) scene.flow(0, i);
  scene.pass(100ms);
  for (uint32_t i = 1; i < 3; ++i) scene.hold(0, i);
  const uint64_t id = scene.submit_script(0, "{k}");
  REQUIRE(scene.backend(0).value_of("{k}").find("run 1") != std::string::npos);
  for (uint32_t i = 1; i < 3; ++i) scene.cut(0, i);  // the requests with the state are lost
  for (uint32_t i = 1; i < 3; ++i) scene.flow(0, i);
  scene.pass(100ms);
  CHECK(scene.end_of(id) == "ok :1");
  CHECK(scene.backend(1).value_of("{k}") == scene.backend(0).value_of("{k}"));
  CHECK(scene.backend(2).value_of("{k}") == scene.backend(0).value_of("{k}"));
}

TEST_CASE("quorum: a write whose only reply is lost or malformed ends unknown") {
  Scene scene(1);
  scene.pass(100ms);
  scene.cut(0, 1);  // backend 1 lags, and will receive the state
  const std::string element(acceptor::kMaxRecordedReply + 1, 'x');
  REQUIRE(scene.call(0, {"rpush", "{k}", element, "y"}) == "ok :2");
  scene.flow(0, 1);
  for (const uint32_t backend : {0u, 2u}) scene.hold(0, backend);
  const uint64_t id = scene.submit(0, {"lpop", "{k}"});
  for (const uint32_t backend : {0u, 2u}) scene.cut(0, backend, Fate::kExecuted);
  SUBCASE("too long to be recorded") {
    REQUIRE(scene.backend(0).metas().at("{k}").recorded.empty());
  }
  SUBCASE("half a reply") { scene.backend(0).damage_reply("{k}", "*2"); }
  SUBCASE("two replies") { scene.backend(0).damage_reply("{k}", ":1\r\n:2"); }
  scene.flow(0, 0);
  scene.pass(100ms);
  CHECK(scene.end_of(id).starts_with("unknown -INDETERMINATE"));
  CHECK(scene.call(0, {"llen", "{k}"}) == "ok :1");
}

TEST_CASE("quorum: what outran a command is told its state, not the command again") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"del", "{k}a"}) == "ok :0");
  scene.cut(0, 2);
  scene.hold(0, 1);
  const uint64_t id = scene.submit(0, {"rpush", "{k}a", "x"});
  REQUIRE(scene.backend(0).metas().contains("{k}a"));
  scene.cut(0, 1);
  scene.flow(0, 1);
  // After a write with a later counter, backend 1 can never accept this version of the first key.
  REQUIRE(scene.call(0, {"set", "{k}b", "y"}) == "ok +OK");
  scene.pass(100ms);
  CHECK(scene.counters(0).old_sequence > 0);
  CHECK(scene.end_of(id) == "ok :1");
  CHECK(scene.call(0, {"llen", "{k}a"}) == "ok :1");
}

TEST_CASE("quorum: an owner does not build on what an older one can still change") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  for (uint32_t i = 1; i < 3; ++i) scene.hold(0, i);
  const uint64_t old = scene.submit(0, {"append", "{k}", "x"});  // backend 0 accepts
  scene.hold(1, 2);
  scene.give_to(1);
  scene.tell(1);  // backends 0 and 1 now have the term of proxy 1
  scene.cut(1, 2);
  scene.flow(1, 2);
  scene.hold(1, 0);
  scene.hold_answers(1, 1);
  const uint64_t id = scene.submit(1, {"append", "{k}", "y"});  // backend 2 has been read
  scene.hold(1, 2);
  scene.flow(0, 2);
  CHECK_FALSE(has_succeeded(scene.end_of(old)));
  for (uint32_t i = 0; i < 3; ++i) scene.flow(1, i);
  CHECK(scene.end_of(id) == "ok :2");
  CHECK(scene.call(1, {"get", "{k}"}) == "ok $2 vy");
}

TEST_CASE("quorum: a forward hops once") {
  Scene scene(3);
  scene.give_to(1);
  scene.tell(2);
  const uint64_t id = scene.submit(2, {"set", "{k}", "v"});
  CHECK(scene.counters(2).forwards == 1);
  CHECK(scene.counters(1).forwards == 0);  // proxy 1 takes proxy 0 for the owner
  scene.tell(1);
  scene.pass(100ms);
  CHECK(scene.end_of(id) == "ok +OK");
}

TEST_CASE("quorum: an owner to whom there is no room on the way keeps its slot") {
  Scene scene;
  scene.give_room(1, false);
  const uint64_t id = scene.submit(1, {"set", "{k}", "v"});
  scene.pass(250ms);
  CHECK(scene.end_of(id).empty());
  CHECK(scene.counters(1).forwards == 3);
  scene.give_room(1, true);
  scene.pass(100ms);
  CHECK(scene.end_of(id) == "ok +OK");
  CHECK(scene.counters(1).emergencies == 0);

  scene.give_room(1, false);
  const uint64_t late = scene.submit(1, {"append", "{k}", "w"});
  scene.pass(10s);
  CHECK(scene.end_of(late).starts_with("failed -TRYAGAIN"));
  CHECK(scene.call(0, {"get", "{k}"}) == "ok $1 v");
}

TEST_CASE(
    "quorum: a forwarded read whose reply is dropped has failed, and only a write is unknown") {
  Scene scene;
  scene.drop_replies(1);
  CHECK(scene.call(1, {"set", "{k}", "v"}).starts_with("unknown -INDETERMINATE"));
  scene.cut(0, 2);
  REQUIRE(scene.call(0, {"set", "{k}", "w"}) == "ok +OK");
  scene.cut(1, 0);  // the other two replicas differ, so the read needs the owner
  const uint64_t id = scene.submit(1, {"get", "{k}"});
  scene.pass(100ms);
  CHECK(scene.counters(1).forwards == 2);
  CHECK(scene.end_of(id).starts_with("failed -TRYAGAIN there was no room"));
}

TEST_CASE("quorum: a replica without its memory does not count") {
  Scene scene(1);
  scene.cut(0, 2);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.lose_memory(1);
  scene.flow(0, 2);
  scene.cut(0, 0);
  const uint64_t id = scene.submit(0, {"get", "{k}"});
  scene.pass(500ms);
  CHECK(scene.end_of(id).starts_with("failed -CLUSTERDOWN"));
  scene.flow(0, 0);
  scene.pass(500ms);
  CHECK(scene.call(0, {"get", "{k}"}) == "ok $1 v");
}

TEST_CASE("quorum: what a majority refuses for long is told at once, and was not applied") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  for (uint32_t i = 0; i < 3; ++i) scene.backend(i).set_nack(redis::acceptor::Nack::kOutOfMemory);
  CHECK(scene.call(0, {"set", "{k}", "w"}) == "failed -OOM full");
  CHECK(scene.call(0, {"get", "{k}"}) == "ok $1 v");
}

void fill_majority(Scene& scene, acceptor::Nack nack = acceptor::Nack::kOutOfMemory) {
  for (uint32_t i = 0; i < 2; ++i) scene.backend(i).set_nack(nack);
}

TEST_CASE("quorum: a write that only a minority has room for fails, and frees its key") {
  for (unsigned variant = 0; variant < 4; ++variant) {
    CAPTURE(variant);
    const bool is_deleted = (variant & 1) != 0;
    Scene scene(1);
    REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
    fill_majority(scene);
    CHECK(scene.call(0, {(variant & 2) != 0 ? "set" : "append", "{k}", "x"}) == "failed -OOM full");
    if (is_deleted) CHECK(scene.call(0, {"del", "{k}"}) == "ok :1");
    fill_majority(scene, acceptor::Nack::kNone);
    scene.cut(0, 0);  // so the read needs the replica that had accepted the write
    const uint64_t read = scene.submit(0, {"get", "{k}"});
    scene.pass(100ms);
    CHECK(scene.end_of(read) == (is_deleted ? "ok _" : "ok $1 v"));
  }
}

TEST_CASE("quorum: a refused write of a new key leaves nothing on the full servers") {
  Scene scene(1);
  scene.pass(5s);  // the first sweep ends
  fill_majority(scene);
  CHECK(scene.call(0, {"set", "{k}", "x"}).starts_with("unknown "));
  const uint64_t id = scene.submit(0, {"del", "{k}"});
  scene.pass(3s);
  CHECK(scene.end_of(id) == "ok :0");
  CHECK(scene.backend(0).metas().empty());
  fill_majority(scene, acceptor::Nack::kNone);
  scene.pass(30s);
  CHECK(scene.backend(0).value_of("{k}") == scene.backend(2).value_of("{k}"));
}

TEST_CASE("quorum: full servers with three states of a key do not keep its owner busy") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "u"}) == "ok +OK");
  scene.backend(0).set_nack(acceptor::Nack::kOutOfMemory);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  fill_majority(scene);
  scene.hold(0, 0);
  const uint64_t id = scene.submit(0, {"set", "{k}", "x"});
  scene.backend(2).set_nack(acceptor::Nack::kOutOfMemory);
  scene.flow(0, 0);
  CHECK(scene.end_of(id).starts_with("unknown "));
  CHECK(scene.counters(0).withdrawals == 1);
}

TEST_CASE("quorum: a new owner withdraws the write of a minority that full servers refuse") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  for (uint32_t i = 0; i < 2; ++i) scene.cut(0, i);
  scene.submit(0, {"set", "{k}", "x"});
  fill_majority(scene);
  scene.give_to(1);
  scene.tell_all();
  scene.hold(1, 0);  // so the new owner reads the minority's write
  const uint64_t id = scene.submit(1, {"getdel", "{k}"});
  scene.pass(50ms);
  scene.flow(1, 0);
  scene.pass(50ms);
  CHECK(scene.end_of(id) == "ok $1 v");
}

TEST_CASE("quorum: a write is not withdrawn while a lost request may still arrive") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  fill_majority(scene);
  scene.hold(0, 1);
  const uint64_t id = scene.submit(0, {"set", "{k}", "x"});
  scene.cut(0, 1, Fate::kLate);
  scene.flow(0, 1);
  scene.pass(300ms);
  CHECK(scene.counters(0).withdrawals == 0);
  scene.pass(1s);
  CHECK(scene.end_of(id).starts_with("unknown "));
  const uint64_t pop = scene.submit(0, {"getdel", "{k}"});  // a new term has freed the key
  scene.pass(100ms);
  CHECK(scene.end_of(pop) == "ok $1 v");
}

TEST_CASE("quorum: a write ends unknown if its withdrawal is not chosen") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  fill_majority(scene);
  scene.hold(0, 0);
  const uint64_t id = scene.submit(0, {"set", "{k}", "x"});
  scene.let_one(0, 0);  // the refusal; the read for the withdrawal is held
  SUBCASE("the replica is silent") {}
  SUBCASE("the read is lost") { scene.cut(0, 0); }
  SUBCASE("the term ends") {
    scene.give_to(1);
    scene.tell_all();
    scene.flow(0, 0);
  }
  scene.pass(1s);
  CHECK(scene.end_of(id).starts_with("unknown "));
}

TEST_CASE("quorum: servers that are full get another owner, who can delete") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  for (uint32_t i = 0; i < 3; ++i) scene.backend(i).set_nack(redis::acceptor::Nack::kOutOfMemory);
  scene.give_to(1);
  scene.tell_all();
  CHECK(scene.call(1, {"set", "{k}", "w"}) == "failed -OOM full");
  CHECK(scene.call(1, {"del", "{k}"}) == "ok :1");
}

TEST_CASE("quorum: what one runs for all is run by the oldest server, whom the others can read") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.note_release(0, 0, 702);
  scene.note_release(0, 1, 700);
  scene.note_release(0, 2, 702);
  for (int i = 0; i < 3; ++i) {
    for (uint32_t backend = 0; backend < 3; ++backend) scene.hold(0, backend);
    const uint64_t id = scene.submit_script(0, "{k}");
    CHECK_FALSE(scene.has_requests(0, 0));
    CHECK(scene.has_requests(0, 1));
    CHECK_FALSE(scene.has_requests(0, 2));
    for (uint32_t backend = 0; backend < 3; ++backend) scene.flow(0, backend);
    CHECK(scene.end_of(id).starts_with("ok "));
  }
}

TEST_CASE("quorum: an owner that reaches no majority offers the slot to another proxy") {
  using quorum::Output;
  Scene scene(3);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  for (const uint32_t backend : {0u, 1u}) scene.cut(0, backend);
  const uint64_t stuck = scene.submit(0, {"append", "{k}", "w"});
  scene.pass(2s);
  CHECK(scene.end_of(stuck).starts_with("unknown "));
  CHECK(scene.slot_requests(Output::SlotRequest::Kind::kRecordOwner) == 1);
  const uint64_t in_vain = scene.submit(1, {"set", "{k}other", "w"});
  scene.pass(2s);
  CHECK(scene.end_of(in_vain).starts_with("failed -CLUSTERDOWN"));
  CHECK(scene.slot_requests(Output::SlotRequest::Kind::kRecordOwner) == 1);  // not repeated yet
  scene.give_to(1);
  scene.tell_all();
  CHECK(scene.call(1, {"append", "{k}", "x"}).starts_with("ok "));
  const uint64_t id = scene.submit(0, {"append", "{k}", "y"});
  scene.pass(100ms);
  CHECK(scene.end_of(id).starts_with("ok "));
}

TEST_CASE("quorum: so does one that cannot even take the slot") {
  Scene scene(3);
  for (const uint32_t backend : {0u, 1u}) scene.cut(1, backend);
  scene.give_to(1);
  scene.tell_all();
  const uint64_t in_vain = scene.submit(1, {"set", "{k}", "v"});
  scene.pass(2s);
  CHECK(scene.end_of(in_vain).starts_with("failed -CLUSTERDOWN no quorum"));
  CHECK(scene.slot_requests(quorum::Output::SlotRequest::Kind::kRecordOwner) == 1);
}

TEST_CASE("quorum: what waited in vain behind a write that cannot end takes no room") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  for (const uint32_t backend : {1u, 2u}) scene.hold(0, backend);
  const uint64_t stuck = scene.submit(0, {"set", "{k}", "w"});
  std::vector<uint64_t> behind;
  const auto wait_in_vain = [&] {
    behind.clear();
    for (uint32_t i = 0; i < quorum::limits::kOperations / 4; ++i) {
      behind.push_back(scene.submit(0, {"append", "{k}", "x"}));
    }
    scene.pass(5s);
  };
  for (uint32_t round = 0; round < 5; ++round) wait_in_vain();  // exceeds limits::kOperations
  CHECK(scene.end_of(stuck).starts_with("unknown "));
  CHECK(scene.end_of(behind.back()).starts_with("failed -TRYAGAIN"));
  for (const uint32_t backend : {1u, 2u}) scene.flow(0, backend);
  scene.pass(1s);
  CHECK(scene.call(0, {"get", "{k}"}) == "ok $1 w");
}

TEST_CASE("quorum: without a majority nothing is written, and the client is told so") {
  Scene scene(1);
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.cut(0, 0);
  scene.cut(0, 1);
  const uint64_t first = scene.submit(0, {"set", "{k}", "first"});
  scene.pass(2s);
  CHECK(scene.end_of(first).starts_with("unknown "));  // the third backend may have the write
  for (const char* command : {"set", "append"}) {
    const uint64_t id = scene.submit(0, {command, "{k}other", "w"});
    scene.pass(2s);
    CHECK(scene.end_of(id).starts_with("failed -CLUSTERDOWN"));
  }
  scene.flow(0, 0);
  scene.pass(1s);
  CHECK(scene.call(0, {"get", "{k}other"}) == "ok _");
  CHECK(scene.call(0, {"set", "{k}other", "x"}) == "ok +OK");
}

TEST_CASE("quorum: after a change of all slots, a command does not wait for the others' installs") {
  constexpr size_t kFewRequests = 8 * quorum::limits::kInstallsAtOnce;
  Scene scene;
  REQUIRE(scene.slot() > kFewRequests);
  REQUIRE(scene.slot() < cluster::kSlots - kFewRequests);
  scene.reconfigure_all_slots(0);
  scene.tell_all();
  REQUIRE(scene.owned_slots(0) == cluster::kSlots);
  REQUIRE(scene.call(0, {"set", "{k}", "1"}) == "ok +OK");
  for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
  scene.reconfigure_all_slots(0);
  scene.tell_all();
  CHECK(scene.owned_slots(0) == 0);
  CHECK(scene.alarms(0).unowned_slots < kFewRequests);
  const uint64_t read = scene.submit(0, {"get", "{k}"});
  const uint64_t write = scene.submit(1, {"set", "{k}other", "2"});
  for (size_t request = 0; request < kFewRequests; ++request) {
    for (uint32_t i = 0; i < 3; ++i) scene.let_one(0, i);
  }
  CHECK(scene.end_of(read) == "ok $1 1");
  CHECK(scene.end_of(write) == "ok +OK");
  for (uint32_t i = 0; i < 3; ++i) scene.flow(0, i);
  CHECK(scene.owned_slots(0) == cluster::kSlots);
}

}  // namespace
}  // namespace quorate::test
