// Writes that are in doubt, because their owner has died or lost its term.
#include <doctest/doctest.h>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

/// Proxy 0 owns the slot, and has run a write of proxy 1.
struct Forwarder : Scene {
  explicit Forwarder(uint32_t proxies = 3) : Scene(proxies) {
    raise_cluster_version();
    tell_all();
    pass(100ms);
    REQUIRE(call(1, {"set", "{k}", "1"}) == "ok +OK");
  }
  /// Returns a command of `proxy` that the owner gets to its first `reached` backends only.
  uint64_t strand(uint32_t proxy, const std::vector<std::string>& words, uint32_t reached) {
    for (uint32_t i = 0; i < 3; ++i) i < reached ? hold_answers(0, i) : hold(0, i);
    return submit(proxy, words);
  }
  void replace_owner(uint32_t next) {
    give_to(next);
    for (const uint32_t proxy : {1U, 2U}) tell(proxy);
    for (const uint32_t proxy : {1U, 2U}) lose_peer(proxy, 0);
    pass(100ms);
  }
  bool is_unknown(uint64_t id) const { return end_of(id).starts_with("unknown -INDETERMINATE"); }
};

TEST_CASE("quorum: a forwarded write runs once and gets its reply, however far its owner came") {
  struct Write {
    std::vector<std::string> words;
    std::string reply, value;
  };
  for (const Write& write : {Write{{"incr", "{k}"}, ":2", "$1 2"}, Write{{"del", "{k}"}, ":1", "_"},
                             Write{{"set", "{k}", "x"}, "+OK", "$1 x"},
                             Write{{"expire", "{k}", "99", "nx"}, ":1", "$1 1"}}) {
    for (uint32_t reached = 0; reached <= 3; ++reached) {
      CAPTURE(write.words[0]);
      CAPTURE(reached);
      Forwarder scene;
      const uint64_t id = scene.strand(1, write.words, reached);
      const uint64_t read = scene.submit(1, {"get", "{k}"});
      scene.replace_owner(1 + reached % 2);
      CHECK(scene.end_of(id) == "ok " + write.reply);
      CHECK(scene.end_of(read) == "ok " + write.value);
    }
  }
}

TEST_CASE("quorum: a write that meets the next owner's fence on some replicas is settled") {
  for (const uint32_t proxy : {0U, 1U}) {
    for (const bool is_adopted : {false, true}) {
      Forwarder scene;
      const uint64_t id = scene.strand(proxy, {"incr", "{k}"}, 1);
      if (!is_adopted) scene.cut(2, 0);
      scene.give_to(2);
      scene.tell_all();
      for (uint32_t i = 0; i < 3; ++i) scene.flow(0, i);
      scene.pass(100ms);
      CHECK(scene.end_of(id) == "ok :2");
      CHECK(scene.call(2, {"incr", "{k}"}) == "ok :3");
      CHECK(scene.counters(proxy).settled_writes == 1);
    }
  }
}

TEST_CASE("quorum: a write in doubt stays unknown if another write has changed the key") {
  Forwarder scene;
  const uint64_t id = scene.submit_late(1, {"incr", "{k}"});
  REQUIRE(scene.call(2, {"incr", "{k}"}) == "ok :2");
  scene.replace_owner(2);
  CHECK(scene.is_unknown(id));
}

TEST_CASE("quorum: a settled write does not run again when its first forward arrives late") {
  Forwarder scene;
  const uint64_t id = scene.submit_late(1, {"incr", "{k}"});
  scene.replace_owner(2);
  REQUIRE(scene.end_of(id) == "ok :2");
  scene.tell(0);
  scene.give_to(0);
  scene.tell_all();
  scene.deliver_late_forwards();
  scene.pass(100ms);
  CHECK(scene.call(0, {"get", "{k}"}) == "ok $1 2");
}

TEST_CASE("quorum: a write in doubt stays unknown without a quorum") {
  Forwarder scene;
  const uint64_t id = scene.strand(1, {"incr", "{k}"}, 3);
  for (uint32_t i = 0; i < 2; ++i) scene.cut(1, i);
  scene.replace_owner(1);
  scene.pass(1s);
  CHECK(scene.is_unknown(id));
}

TEST_CASE("quorum: a write in doubt stays unknown while its term lasts") {
  Forwarder scene(2);
  scene.exclude(1);
  scene.tell_all();
  const uint64_t id = scene.submit_late(1, {"incr", "{k}"});
  scene.lose_peer(1, 0);
  scene.pass(100ms);
  CHECK(scene.is_unknown(id));
}

TEST_CASE("quorum: a write that one replica has is chosen before its client gets the reply") {
  Forwarder scene;
  const uint64_t id = scene.strand(1, {"incr", "{k}"}, 1);
  scene.give_to(1);
  scene.tell(1);
  scene.lose_peer(1, 0);
  REQUIRE(scene.end_of(id) == "ok :2");
  CHECK(scene.version_at(1, "{k}") == scene.version_at(0, "{k}"));
}

}  // namespace
}  // namespace quorate::test
