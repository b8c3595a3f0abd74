// Joins that fail or must wait.
#include "consensus/failover/admission.h"
#include "tests/unit/consensus/failover/scripted_shard.h"

namespace quorate::failover {
namespace {

using namespace std::chrono_literals;

TEST_CASE_FIXTURE(ScriptedShard, "a server that restarts with a diverged one may have its file") {
  open_with_copy();
  done(map, cluster::AddBackend{pool().serial, {.name = "c", .address = "c:1", .shard = "a"}});
  const cluster::BackendSerial diverged{3};
  shard().managed.push_back({.server = {diverged, "c"}, .address = "c:1", .has_diverged = true});
  map.backends.at(diverged).state = cluster::BackendState::kEjected;  // it answers like b
  bool has_restarted = true;
  SUBCASE("restarted") { b.run_id = "b2"; }
  SUBCASE("still running") { has_restarted = false; }
  pass(1s);
  REQUIRE(has_got<ReplicaOf>(kB));
  CHECK(has_got<Detach>(kB) == has_restarted);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a replica joins only when the primary shows the view that has dropped it") {
  open_with_copy();
  ++shard().view;
  refusals[kA] = WriteView{};
  std::string words = "its primary answers NOPERM";
  SUBCASE("the primary refuses the view") {}
  SUBCASE("its old mark has no MAC") {
    map.cluster_version = 4;
    shard().mark_key = {1, 2};
  }
  SUBCASE("the primary hides its view") {
    a.hides_view = true;
    words = "its primary does not show the shard's view";
  }
  pass(11s);
  check_report(kB, words);
  CHECK_FALSE(has_got<ReplicaOf>(kB));
  refusals.clear();
  a.hides_view = false;
  pass(11s);
  CHECK(a.mark.view == shard().view);
  CHECK(has_got<ReplicaOf>(kB));
}

TEST_CASE_FIXTURE(ScriptedShard, "a join that fails is withdrawn, and the report says why") {
  open();
  base::Duration time = 1s;
  std::string words;
  SUBCASE("the primary refuses") {
    refusals[kA] = SetReplicaPassword{};
    words = "its primary answers NOPERM";
  }
  SUBCASE("the server refuses") {
    refusals[kB] = ReplicaOf{};
    words = "it answers NOPERM";
  }
  SUBCASE("no link") {
    time = 11s;
    words = "it gets no link to its primary";
  }
  SUBCASE("no progress") {
    pass(1s);
    b.is_linked = true;
    b.replid = a.replid;
    time = 121s;
    words = "it does not catch up with its primary";
  }
  pass(time);
  CHECK(shard().replicas.empty());
  check_report(kB, words);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a replica that is far behind keeps its link until it stands still") {
  open_with_copy();
  a.offset = uint64_t{1} << 30;
  b.is_linked = true;
  for (int round = 0; round < 10; ++round, ++b.offset) pass(500ms);
  CHECK_FALSE(has_got<ReplicaOf>(kB));
  pass(2s);
  CHECK(has_got<ReplicaOf>(kB));
}

TEST_CASE_FIXTURE(ScriptedShard, "a primary that was a writable replica gives a full resync") {
  open_with_copy();
  bool is_read_only = true;
  SUBCASE("read-only") {}
  SUBCASE("writable") { is_read_only = false; }
  shard().find_managed(kA)->own.is_read_only = is_read_only;
  pool().losses.count = 1;
  pool().losses.records = {{.number = 1,
                            .view = 5,
                            .cause = cluster::LossCause::kDemotion,
                            .successor = kA,
                            .findings = {.stage = cluster::LossStage::kEstimated}}};
  b.mark = mark(4);
  pass(1s);
  CHECK(has_got<Detach>(kB) == !is_read_only);
  CHECK(has_got<ReplicaOf>(kB));
}

TEST_CASE_FIXTURE(ScriptedShard, "a protected server does not join while it receives a snapshot") {
  open_with_copy();
  shard().find_managed(kB)->protected_above = 5;
  b.is_syncing = true;
  pass(1s);
  CHECK(shard().replicas.empty());
  b.is_syncing = false;
  pass(1s);
  CHECK(shard().find_replica(kB) != nullptr);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "writes that a server took outside its shard are not overwritten") {
  open_with_copy();
  shard().find_managed(kB)->released = {.is_set = true, .writes = 4, .offset = 100};
  b = {.run_id = "b", .keys = 9, .mark = mark(5), .replid = "of b", .offset = 200, .writes = 7};
  pass(1s);
  b.run_id = "b2";
  b.writes = 0;
  pass(1s);
  check_report(kB, "may have taken writes outside its shard");
  CHECK_FALSE(has_got<ReplicaOf>(kB));
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "the leader's detachment of a diverged replica is no direct write") {
  open_with_copy();
  shard().mark_key = {1, 2};
  shard().find_managed(kB)->has_diverged = true;
  b.is_replica = false;
  b.former_replid = std::exchange(b.replid, "of b");
  b.former_end = b.offset++;
  b.writes = 7;
  CHECK(has_own_writes(shard(), a, kB, b));
  b.settings.limits.min_replicas = 99;
  CHECK_FALSE(has_own_writes(shard(), a, kB, b));
}

}  // namespace
}  // namespace quorate::failover
