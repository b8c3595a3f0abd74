// Tests when the map accepts that a shard has lost nothing by going on from a file.
#include "consensus/cluster/changes/restart_proof.h"

#include "consensus/cluster/cluster_codec.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::cluster {
namespace {

/// A pool of `all` with the one server a, in view 5. The members 1 and 2 have the sessions 1 and 2.
struct RestartScene {
  RestartScene() {
    done(map, RaiseVersion{4});
    for (const uint64_t id : {1U, 2U}) {
      done(map, AddMember{std::to_string(id), "m:1"});
      open_session(MemberId{id});
    }
    done(map, DefinePool{{.name = "p", .consistency = Consistency::kAll},
                         {{.name = "a", .address = "a:1"}}});
    Shard next = shard();
    next.view = 5;
    next.since = 2;
    next.sequence_since = 3;
    next.primary.run_id = "first";
    done(map, SetShard{pool().serial, next});
  }

  Pool& pool() { return map.pools.begin()->second; }
  Shard& shard() { return pool().shards.front(); }
  const Loss& loss() { return pool().losses.records.back(); }
  void sync_each_write() { map.backends.begin()->second.persistence = Persistence::kAlways; }
  SessionId open_session(MemberId member) {
    const OpenSession open{.nonce = {1, map.index + 1}, .member = member};
    return SessionId{static_cast<uint32_t>(done(map, open).id)};
  }
  void restart(uint32_t view = 5, uint64_t sequence = kFirstSequence + 9) {
    shard().rollbacks.push_back({shard().view, view, 1, sequence, true});
    Shard next = shard();
    next.since = ++next.view;
    next.primary.run_id = "second";
    done(map, SetShard{pool().serial, next});
  }
  void all_agree() {
    for (const auto& [id, session] : std::map(map.sessions))
      done(map, NoteOwnWrites{id, map.index});
  }
  void object(bool is_certain) {
    done(map, NoteOwnWrites{SessionId{1}, map.index, {{pool().serial, loss().number, is_certain}}});
  }
  bool may_be_harmless() {
    return !validate(map, NoteLoss{pool().serial, loss().number, {LossStage::kHarmless, 1}});
  }

  ClusterMap map;
};

TEST_CASE("a restart is harmless when every proxy has found its writes in the data") {
  RestartScene scene;
  scene.restart();
  CHECK(scene.loss().proof.kept == WritePosition{5, kFirstSequence + 9});
  CHECK(decode_map(encode(scene.map)).value() == scene.map);
  done(scene.map, NoteOwnWrites{SessionId{1}, scene.map.index});
  done(scene.map, NoteOwnWrites{SessionId{2}, scene.loss().proof.index - 1});
  CHECK_FALSE(scene.may_be_harmless());
  CHECK(awaits_proof(scene.map, scene.loss(), {}));
  CHECK_FALSE(awaits_proof(scene.map, scene.loss(), std::chrono::minutes(1)));
  scene.all_agree();
  CHECK(scene.may_be_harmless());
  CHECK_FALSE(awaits_proof(scene.map, scene.loss(), {}));
}

TEST_CASE("one proxy that may miss a write ends the proof") {
  RestartScene scene;
  scene.restart();
  scene.object(false);
  CHECK_FALSE(awaits_proof(scene.map, scene.loss(), {}));
  scene.all_agree();
  CHECK_FALSE(scene.may_be_harmless());
}

TEST_CASE("a member that is away keeps the proof open, also beyond the estimate") {
  RestartScene scene;
  done(scene.map, EndSession{SessionId{2}, SessionEnd::kLost});
  scene.restart();
  scene.all_agree();
  CHECK_FALSE(scene.may_be_harmless());
  done(scene.map, NoteLoss{scene.pool().serial, 1, {LossStage::kEstimated, 1}});
  scene.open_session(MemberId{2});
  CHECK_FALSE(scene.may_be_harmless());
  scene.all_agree();
  CHECK(scene.may_be_harmless());
}

TEST_CASE("a proxy that cannot be asked prevents the proof, unless it never knew the data's view") {
  RestartScene scene;
  const EndSession end{scene.open_session({}), SessionEnd::kExpired};
  bool is_proved = false;
  SUBCASE("an observer has gone before") {
    done(scene.map, end);
    scene.restart();
  }
  SUBCASE("an observer goes before it has answered") {
    scene.restart();
    done(scene.map, end);
  }
  SUBCASE("a member was removed") {
    done(scene.map, RemoveMember{MemberId{2}});
    scene.restart();
  }
  SUBCASE("the view has risen since") {
    Shard next = scene.shard();
    done(scene.map, end);
    ++next.view;
    done(scene.map, SetShard{scene.pool().serial, next});
    CHECK(scene.shard().writers_known_since == 6);
    scene.restart(6);
    is_proved = true;
  }
  scene.all_agree();
  CHECK(scene.may_be_harmless() == is_proved);
}

TEST_CASE("a log that is synced with each write needs no proxy, but yields to one that knows") {
  RestartScene scene;
  scene.sync_each_write();
  scene.restart();
  scene.object(false);
  CHECK(scene.may_be_harmless());
  CHECK(awaits_proof(scene.map, scene.loss(), {}));
  scene.object(true);
  CHECK_FALSE(scene.may_be_harmless());
}

TEST_CASE("a proxy that comes back late and misses a write takes the proof of a synced log back") {
  RestartScene scene;
  scene.sync_each_write();
  scene.restart();
  done(scene.map, NoteLoss{scene.pool().serial, 1, {LossStage::kHarmless, 1}});
  uint64_t incident = 1;
  SUBCASE("nothing is acknowledged") {}
  SUBCASE("an acknowledgement has passed the record") {
    done(scene.map, AcknowledgeLosses{scene.pool().serial, 1});
    incident = 2;
  }
  scene.object(false);
  CHECK(newest_unacknowledged_loss(scene.map, scene.pool()) == 0);
  scene.object(true);
  scene.object(true);
  CHECK(newest_unacknowledged_loss(scene.map, scene.pool()) == incident);
  scene.all_agree();
  CHECK_FALSE(scene.may_be_harmless());
}

TEST_CASE("a synced log proves nothing if an operator has given a server up") {
  RestartScene scene;
  scene.sync_each_write();
  scene.shard().given_up = {BackendSerial{7}};
  scene.restart();
  CHECK_FALSE(scene.loss().proof.is_synced);
}

TEST_CASE("nothing is proved if the number may have missed a write") {
  RestartScene scene;
  scene.sync_each_write();
  uint32_t view = 5;
  uint64_t sequence = kFirstSequence;
  SUBCASE("the data has no number") { sequence = 0; }
  SUBCASE("the data is from before the number began") { view = 2; }
  SUBCASE("the shard has no number") { scene.shard().sequence_since = 0; }
  SUBCASE("the fence is not complete") { scene.shard().is_fencing = true; }
  SUBCASE("some keys are async") { scene.pool().spec.prefixes = {{"a:", Consistency::kAsync}}; }
  SUBCASE("an earlier attempt had an older file") { scene.shard().rollbacks = {{4, 1, 1, 0}}; }
  scene.restart(view, sequence);
  scene.all_agree();
  CHECK_FALSE(scene.may_be_harmless());
}

}  // namespace
}  // namespace quorate::cluster
