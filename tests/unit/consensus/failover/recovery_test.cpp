// After `member recover`: which server goes on, what is recorded, and who is protected.
#include "tests/unit/consensus/failover/scripted_shard.h"

namespace quorate::failover {
namespace {

using namespace std::chrono_literals;

/// A healthy shard of `all`, as a member knew it before it was cut off.
struct RecoveredShard : ScriptedShard {
  RecoveredShard() {
    map.cluster_version = 4;
    pool().spec.consistency = cluster::Consistency::kAll;
    open_with_replica();
    pass(1s);
    b.mark = a.mark;
  }

  void recover() {
    done(map, cluster::Recover{.generation = 2, .raise_configurations_by = 1'000});
    change_leader();
    pass(2s);
  }
  cluster::DataMark signed_mark(uint32_t view, uint32_t fence, uint32_t generation) {
    return with_mac({view, fence, a.mark.origin}, generation, shard().mark_key);
  }
  bool keeps_keys(cluster::BackendSerial backend) const {
    return report_of(backend).join_refusal.find("FLUSHALL") != std::string::npos;
  }
};

TEST_CASE_FIXTURE(RecoveredShard, "a recovery records no loss only if all servers prove that") {
  size_t records = 1;
  SUBCASE("nothing has happened") { records = 0; }
  SUBCASE("the replica is silent") { misses[kB] = Miss::kSilent; }
  SUBCASE("keys have moved") { a.mark = signed_mark(shard().view + 1, shard().view + 1, 1); }
  recover();
  CHECK_FALSE(shard().is_recovering());
  CHECK(shard().primary.backend == kA);
  CHECK(pool().losses.records.size() == records);
}

TEST_CASE_FIXTURE(RecoveredShard, "a replica that the lost members have promoted goes on") {
  b.mark = signed_mark(shard().view + 1, shard().view + 1, 1);
  b.is_replica = b.is_linked = false;
  b.former_replid = std::exchange(b.replid, "of b");
  b.former_end = 90;
  recover();
  CHECK(shard().primary.backend == kB);
  CHECK(keeps_keys(kA));
}

TEST_CASE_FIXTURE(RecoveredShard,
                  "a released server is no running copy, although it has the view") {
  shard().replicas.clear();
  shard().find_managed(kB)->released.is_set = true;
  map.backends.at(kB).state = cluster::BackendState::kDraining;
  b.is_replica = false;
  lose_primary();
  recover();
  CHECK(shard().is_recovering());
}

TEST_CASE_FIXTURE(RecoveredShard, "data that the shard has given up does not win by its mark") {
  shard().replicas.clear();
  shard().find_managed(kB)->protected_above = 0;
  b = {.run_id = "b", .keys = 3, .mark = signed_mark(shard().since - 1, 0, 1), .replid = "of b"};
  a = {.run_id = "a2", .keys = 9, .replid = "of a2"};
  recover();
  CHECK(shard().primary == cluster::ShardServer{kA, "a2"});
}

TEST_CASE_FIXTURE(RecoveredShard, "a running copy without a mark beats an older file") {
  shard().sequence_since = shard().view;
  a = {.run_id = "a2",
       .keys = 9,
       .mark = a.mark,
       .sequence = cluster::kFirstSequence,
       .replid = "of a2"};
  b.mark = {};
  b.sequence = cluster::kFirstSequence + 1;
  SUBCASE("in sync") {}
  SUBCASE("dropped, beside a file of an earlier primary term") {
    shard().replicas.clear();
    a.mark = signed_mark(shard().since - 1, 0, 1);
  }
  SUBCASE("dropped, beside a snapshot that ends earlier") {
    shard().replicas.clear();
    a.mark = signed_mark(++shard().view, 0, 1);
    a.former_replid = "of a";
    a.former_end = a.offset = 90;
  }
  recover();
  CHECK(shard().primary.backend == kB);
}

TEST_CASE_FIXTURE(RecoveredShard, "a sequence number does not beat a primary that has none") {
  b.sequence = cluster::kFirstSequence + 1;
  b.is_replica = b.is_linked = false;
  b.replid = "of b";
  recover();
  CHECK(shard().primary.backend == kA);
}

TEST_CASE_FIXTURE(RecoveredShard, "a chosen server is not promoted with other data") {
  lose_primary();
  refusals[kB] = Detach{};
  recover();
  REQUIRE(shard().recovery.chosen.backend == kB);
  b = {.run_id = "b", .keys = 1, .is_replica = true, .replid = "of a stranger"};
  refusals.clear();
  pass(5s);
  CHECK(shard().is_recovering());
}

TEST_CASE_FIXTURE(RecoveredShard, "a server that returns keeps its keys if it may be ahead") {
  const uint32_t view = shard().sequence_since = shard().view;
  b.sequence = cluster::kFirstSequence + 7;
  lose_primary();
  recover();
  REQUIRE(shard().primary.backend == kB);
  const cluster::Loss loss = pool().losses.records.at(0);
  CHECK(loss.cause == cluster::LossCause::kMemberRecovery);
  CHECK(pool().losses.is_unacknowledged(loss));

  b.replid = shard().replid = "of b";
  a = {.run_id = "a2", .keys = 9, .mark = a.mark, .replid = "of a2"};
  bool is_ahead = true;
  SUBCASE("an append-only file tells no order") { a.appends = true; }
  SUBCASE("a higher sequence number") { a.sequence = cluster::kFirstSequence + 8; }
  SUBCASE("the same number") { a.sequence = cluster::kFirstSequence + 7, is_ahead = false; }
  SUBCASE("a later view") { a.mark = signed_mark(view + 1, view, 1); }
  SUBCASE("a view that the new generation has, too") {
    a.mark = signed_mark(shard().view, view, 1);
  }
  SUBCASE("a snapshot") {
    a.former_replid = "of a";
    SUBCASE("with more") { a.former_end = 101; }
    SUBCASE("with the same") { a.former_end = 100, is_ahead = false; }
  }
  misses.clear();
  map.backends.at(kA).state = cluster::BackendState::kUp;
  a.writes = 0;
  pass(3s);
  CHECK(has_got<ReplicaOf>(kA) == !is_ahead);
  CHECK(keeps_keys(kA) == is_ahead);
  CHECK((generation_of(a.mark) == 2) == is_ahead);
}

TEST_CASE_FIXTURE(RecoveredShard, "only a true mark of a newer generation supersedes the map") {
  b.run_id = "b2";
  b.mark = signed_mark(2'000, 2'000, 2);
  bool is_true = true;
  SUBCASE("true") {}
  SUBCASE("forged") { b.mark.layout ^= 1, is_true = false; }
  SUBCASE("only a claim") {
    b.mark = a.mark;
    b.settings.claim = {map.cluster.high, UINT32_MAX, 0};
    is_true = false;
  }
  pass(1s);
  CHECK(report_of(kB).newer_generation == (is_true ? 2 : 0));
  if (!is_true) return;
  CHECK(validate(map, cluster::NoteSuperseded{kB, UINT32_MAX - 1}));
  done(map, cluster::NoteSuperseded{kB, 2});
  CHECK(validate(map, cluster::SetShard{pool().serial, shard()}));
  done(map, cluster::Recover{.generation = 3});
  CHECK_FALSE(map.is_superseded());
}

}  // namespace
}  // namespace quorate::failover
