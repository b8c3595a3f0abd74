// Commands that wait for one key share a forward and a proposal.
#include <doctest/doctest.h>

#include "backends/redis/quorum/commit_group.h"
#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;
using Words = std::vector<std::string>;
using Ids = std::vector<uint64_t>;

/// Proxy 0 owns the slot, and the key is 0. Each other proxy has written it once.
struct HotKey : Scene {
  explicit HotKey(uint32_t replicas = 3) : Scene(4, replicas, replicas), replicas_(replicas) {
    raise_cluster_version();
    tell_all();
    pass(100ms);
    for (const uint32_t proxy : {1U, 2U, 3U}) REQUIRE(call(proxy, {"set", "{k}", "0"}) == "ok +OK");
  }
  /// Keeps the key busy with a command of `proxy` that changes nothing, until release().
  void block(uint32_t proxy) {
    for (uint32_t i = 0; i < replicas_; ++i) hold(0, i);
    submit(proxy, {"setnx", "{k}", "0"});
  }
  void release() {
    for (uint32_t i = 0; i < replicas_; ++i) flow(0, i);
  }
  /// Lets the owner run one more step on its replicas.
  void let_step() {
    for (uint32_t i = 0; i < replicas_; ++i) let_one(0, i);
  }
  Ids submit_all(uint32_t proxy, const std::vector<Words>& commands) {
    Ids ids;
    for (const Words& words : commands) ids.push_back(submit(proxy, words));
    return ids;
  }
  Words ends_of(const Ids& ids) const {
    Words ends;
    for (const uint64_t id : ids) ends.push_back(end_of(id));
    return ends;
  }
  uint64_t counter() const { return version_at(0, "{k}").counter; }

  const uint32_t replicas_;
};

const Words kIncr = {"incr", "{k}"};
const Words kGet = {"get", "{k}"};

TEST_CASE("quorum: waiting commands share one forward and one version, and keep their replies") {
  for (const uint32_t replicas : {3U, 4U}) {
    for (const uint32_t proxy : {0U, 1U}) {
      HotKey scene(replicas);
      const uint64_t counter = scene.counter();
      const uint64_t forwards = scene.counters(proxy).forwards;
      scene.block(proxy);
      const Ids ids = scene.submit_all(
          proxy,
          {kIncr, kGet, {"set", "{k}", "x"}, kIncr, {"strlen", "{k}"}, {"del", "{k}"}, kIncr});
      scene.release();
      CHECK(scene.ends_of(ids) == Words{"ok :1", "ok $1 1", "ok +OK",
                                        "ok -ERR value is not an integer or out of range", "ok :1",
                                        "ok :1", "ok :1"});
      CHECK(scene.counter() == counter + 1);
      CHECK(scene.counters(proxy).forwards == forwards + 2 * proxy);
    }
  }
}

TEST_CASE("quorum: an owner groups the commands of several senders, scripts and transactions") {
  HotKey scene;
  const uint64_t counter = scene.counter();
  scene.block(0);
  const Ids ids = {scene.submit(1, kIncr), scene.submit_transaction(2, {kIncr, kIncr}),
                   scene.submit_script(3, "{k}"), scene.submit(0, {"del", "{k}"})};
  scene.release();
  CHECK(scene.ends_of(ids) == Words{"ok :1", "ok *2 :2 :3", "ok :1", "ok :1"});
  CHECK(scene.counter() == counter + 1);
}

TEST_CASE("quorum: a commit group is bounded in members and in bytes") {
  const auto versions_for = [](size_t count, const Words& words) {
    HotKey scene;
    scene.block(1);
    scene.submit_all(1, std::vector(100, kIncr));  // the groups of a key begin small
    scene.release();
    const uint64_t counter = scene.counter();
    scene.block(1);
    const Ids ids = scene.submit_all(1, std::vector(count, words));
    scene.release();
    CHECK(scene.end_of(ids.back()).starts_with("ok :"));
    return scene.counter() - counter;
  };
  CHECK(versions_for(redis::kMaxGroupMembers, kIncr) == 1);
  CHECK(versions_for(redis::kMaxGroupMembers + 2, kIncr) == 2);
  CHECK(versions_for(4, {"append", "{k}", std::string(redis::kMaxGroupBytes * 2 / 5, 'x')}) == 2);
}

TEST_CASE("quorum: after a slow command, a key's next group is small") {
  HotKey scene;
  for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
  scene.submit(1, kIncr);
  const Ids ids = scene.submit_all(1, std::vector(3, kIncr));
  scene.pass(100ms);
  scene.let_step();
  scene.let_step();
  CHECK(scene.ends_of(ids) == Words{"ok :2", "", ""});
  scene.let_step();
  CHECK(scene.ends_of(ids) == Words{"ok :2", "ok :3", "ok :4"});
}

TEST_CASE("quorum: the members after a large reply run in the next group, in their order") {
  for (const uint32_t proxy : {0U, 1U}) {
    HotKey scene;
    REQUIRE(scene.call(0, {"del", "{k}"}) == "ok :1");
    const std::string large(quorum::limits::kGroupReplyBytes, 'x');
    for (const std::string& element : Words{"a", large, "b"})
      scene.call(0, {"rpush", "{k}", element});
    scene.block(proxy);
    const Words pop = {"lpop", "{k}"};
    const Ids ids = scene.submit_all(proxy, {pop, {"lindex", "{k}", "0"}, pop, pop, pop});
    scene.release();
    const std::string whole = "ok $" + std::to_string(large.size()) + " " + large;
    CHECK(scene.ends_of(ids) == Words{"ok $1 a", whole, whole, "ok $1 b", "ok _"});
  }
}

TEST_CASE("quorum: after a slow forward, the next group waits a moment for the same clients") {
  for (const size_t next : {4U, 3U}) {
    HotKey scene;
    scene.block(1);
    scene.submit_all(1, std::vector(4, kIncr));
    scene.let_step();
    scene.pass(3ms);
    scene.release();
    const uint64_t forwards = scene.counters(1).forwards;
    const Ids ids = scene.submit_all(1, std::vector(next, kIncr));
    CHECK(scene.end_of(ids.front()).empty() == (next == 3));
    scene.pass(quorum::limits::kCommitDelay);
    CHECK(scene.end_of(ids.back()) == "ok :" + std::to_string(4 + next));
    CHECK(scene.counters(1).forwards == forwards + 1);
  }
}

TEST_CASE("quorum: full servers refuse only the members that need memory") {
  HotKey scene;
  scene.block(1);
  const Ids ids = scene.submit_all(1, {{"del", "{k}"}, kIncr, kGet});
  for (uint32_t i = 0; i < 3; ++i) scene.backend(i).set_nack(acceptor::Nack::kOutOfMemory);
  scene.release();
  CHECK(scene.ends_of(ids) == Words{"ok :1", "failed -OOM full", "ok _"});
}

TEST_CASE("quorum: a commit group that changes nothing gets no version") {
  for (const Words& read : {kGet, Words{"strlen", "{k}"}}) {
    HotKey scene;
    const uint64_t counter = scene.counter();
    scene.block(1);
    const Ids ids = scene.submit_all(1, {{"setnx", "{k}", "1"}, read, read, {"llen", "{k}"}, kGet});
    scene.release();
    const std::string reply = read == kGet ? "ok $1 0" : "ok :1";
    const std::string wrong_type =
        "ok -WRONGTYPE Operation against a key holding the wrong kind of value";
    CHECK(scene.ends_of(ids) == Words{"ok :0", reply, reply, wrong_type, "ok $1 0"});
    CHECK(scene.counters(1).commit_groups == 1);
    CHECK(scene.counter() == counter);
  }
}

TEST_CASE("quorum: no commit group is formed before every proxy knows them") {
  Scene scene;
  for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
  for (int i = 0; i < 3; ++i) scene.submit(1, kIncr);
  for (uint32_t i = 0; i < 3; ++i) scene.flow(0, i);
  CHECK(scene.call(1, kGet) == "ok $1 3");
  CHECK(scene.counters(0).commit_groups + scene.counters(1).commit_groups == 0);
}

TEST_CASE("quorum: each sender settles its part of a dead owner's group, however far that came") {
  for (uint32_t reached = 0; reached <= 3; ++reached) {
    CAPTURE(reached);
    HotKey scene;
    scene.call(2, {"setnx", "{k}", "0"});  // its reply tells the owner's latest version
    scene.block(1);
    const Ids grouped = scene.submit_all(1, {kIncr, kIncr});
    scene.submit(0, {"setnx", "{k}", "0"});  // the owner is busy while the forwards arrive
    scene.let_step();
    const uint64_t single = scene.submit(2, kIncr);
    scene.let_step();
    for (uint32_t i = 0; i < reached; ++i) scene.hold_answers(0, i);
    const uint64_t waiting = scene.submit(3, kIncr);
    REQUIRE(scene.counters(0).commit_groups == 1);
    scene.give_to(1);
    for (const uint32_t proxy : {1U, 2U, 3U}) scene.tell(proxy);
    for (const uint32_t proxy : {1U, 2U, 3U}) {
      scene.lose_peer(proxy, 0);
      scene.pass(50ms);
    }
    CHECK(scene.ends_of(grouped) == Words{"ok :1", "ok :2"});
    CHECK(scene.end_of(single) == "ok :3");
    CHECK(scene.end_of(waiting) == "ok :4");
    CHECK(scene.call(2, kGet) == "ok $1 4");
  }
}

TEST_CASE("quorum: the record of a group that was not chosen settles no write as applied") {
  HotKey scene;
  scene.block(0);
  const uint64_t first = scene.submit(1, kIncr);
  const uint64_t second = scene.submit(2, kIncr);
  scene.let_step();
  scene.hold_answers(0, 0);  // only this replica gets the group
  scene.give_to(3);
  scene.tell(3);
  const uint64_t other =
      scene.submit(3, {"append", "{k}", "x"});  // the others agree, and outvote it
  REQUIRE(scene.end_of(other) == "ok :2");
  for (const uint32_t proxy : {1U, 2U}) {
    scene.tell(proxy);
    scene.lose_peer(proxy, 0);
  }
  scene.pass(100ms);
  for (const uint64_t id : {first, second}) CHECK_FALSE(scene.end_of(id).starts_with("ok :"));
}

TEST_CASE("quorum: a member keeps its time when an older member of its group runs out of it") {
  for (const bool owner_dies : {false, true}) {
    HotKey scene;
    scene.block(1);
    const uint64_t old = scene.submit(1, kIncr);
    scene.pass(280ms);  // of 400
    const uint64_t fresh = scene.submit(1, kIncr);
    scene.let_step();
    scene.pass(150ms);
    CHECK(scene.end_of(old).starts_with("unknown"));
    if (owner_dies) {
      scene.give_to(2);
      for (const uint32_t proxy : {1U, 2U}) scene.tell(proxy);
      for (uint32_t i = 0; i < 3; ++i) scene.hold(2, i);
      scene.lose_peer(1, 0);
      scene.pass(20ms);
      for (uint32_t i = 0; i < 3; ++i) scene.flow(2, i);
    } else {
      scene.release();
    }
    CHECK(scene.end_of(fresh) == "ok :2");
  }
}

TEST_CASE("quorum: an overloaded key refuses commands in time, and leaves no outcome unknown") {
  HotKey scene;
  for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
  const std::string alone(redis::kMaxGroupBytes, 'x');
  Ids ids;
  for (uint32_t step = 0; step < 150; ++step) {  // three commands arrive for each that ends
    for (const uint32_t proxy : {1U, 2U, 3U}) {
      if (step < 100) ids.push_back(scene.submit(proxy, {"set", "{k}", alone}));
    }
    scene.pass(10ms);
    for (uint32_t i = 0; i < 3; ++i) {
      if (scene.has_requests(0, i)) scene.let_one(0, i);
    }
  }
  size_t served = 0;
  for (const std::string& end : scene.ends_of(ids)) {
    served += end == "ok +OK" ? 1U : 0U;
    CHECK((end == "ok +OK" || end.starts_with("failed -TRYAGAIN")));
  }
  CHECK(served >= 100);
}

}  // namespace
}  // namespace quorate::test
