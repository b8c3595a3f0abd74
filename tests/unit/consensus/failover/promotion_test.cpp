// Shards that must wait for a primary, and choices of one that the simulation seldom meets.
#include "tests/unit/consensus/failover/scripted_shard.h"

namespace quorate::failover {
namespace {

using namespace std::chrono_literals;

TEST_CASE_FIXTURE(ScriptedShard, "a replica that is in sync takes over from an ejected primary") {
  open_with_replica();
  lose_primary();
  pass(1s);
  CHECK(shard().primary.backend == kB);
}

TEST_CASE_FIXTURE(ScriptedShard, "a shard waits for a replica that cannot be promoted now") {
  open_with_replica();
  lose_primary();
  std::string words;
  SUBCASE("silent") {
    misses[kB] = Miss::kSilent;
    words = "has the newest data of its shard, but does not answer";
  }
  SUBCASE("ejected") {
    map.backends.at(kB).state = cluster::BackendState::kEjected;
    words = "has the newest data of its shard, but is ejected";
  }
  SUBCASE("with a Sentinel") {
    b.has_sentinel = true;
    words = "cannot be promoted: it is managed by a Sentinel";
  }
  SUBCASE("unwilling") {
    refusals[kB] = Detach{};
    words = "refuses a command of the cluster's leader: NOPERM";
  }
  pass(1s);
  CHECK(shard().primary.backend == kA);
  check_report(kB, words);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a replica that loads, or that has followed another primary, is not promoted") {
  open_with_replica();
  lose_primary();
  SUBCASE("loading") { b.is_loading = true; }
  SUBCASE("another history") { b.replid = "of a stranger"; }
  pass(1s);
  CHECK_FALSE(has_got<Detach>(kB));
  CHECK(shard().primary.backend == kA);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a new shard does not open with a server that cannot be its primary") {
  cluster::BackendSerial blocking = kA;
  std::string words;
  SUBCASE("a node of Redis Cluster") {
    a.is_cluster = true;
    words = "cluster-enabled yes";
  }
  SUBCASE("a hidden mark") {
    a.hides_view = true;
    words = a.capabilities.refusal = "denies GETRANGE";
  }
  SUBCASE("the replica of a stranger") {
    a.is_replica = true;
    a.source = "x:1";
    words = "is a replica of x:1, so it cannot be the primary";
  }
  SUBCASE("beside a replica with keys") {
    b = {.run_id = "b", .keys = 9, .is_replica = true, .source = "x:1", .replid = "of x"};
    blocking = kB;
    words = "has keys, so the empty server beside it does not become the primary";
  }
  SUBCASE("beside an adopted server that is away") {
    map.backends.at(kA).adopted = {{8, 8}, cluster::PoolSerial{4}, "old", "a"};
    misses[kB] = Miss::kRefused;
    blocking = kB;
    words = "may have newer keys than the other adopted servers";
  }
  pass(1s);
  CHECK_FALSE(shard().is_open());
  check_report(blocking, words);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "within one view, a new shard opens with the server that is furthest") {
  a = {.run_id = "a", .keys = 5, .mark = mark(3), .replid = "of a"};
  b = {.run_id = "b", .keys = 9, .mark = mark(3), .replid = "of b"};
  cluster::BackendSerial expected = kA;
  SUBCASE("without a common stream, the fuller one") { expected = kB; }
  SUBCASE("in a common stream, the one with the higher offset") {
    a.former_replid = b.former_replid = "common";
    a.former_end = 70;
    b.former_end = 50;
  }
  SUBCASE("but a primary before its own replica") {
    b.is_replica = b.settings.is_ours = true;
    b.source = "a:1";
  }
  pass(1s);
  CHECK(shard().is_open());
  CHECK(shard().primary.backend == expected);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a server loses the claim of a lost cluster before it is the primary") {
  a = {.run_id = "a", .keys = 5, .mark = mark(3), .settings = {.claim = {8, 1, 3}}};
  for (int step = 0; step < 100 && !shard().is_open(); ++step) pass(10ms);
  CHECK_FALSE(a.settings.claim);
  CHECK(shard().view == 4);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a primary that is back empty waits while its data is at another address") {
  open();
  done(map, cluster::DefinePool{{.name = "other"}, {{.name = "x", .address = "x:1"}}});
  done(map, cluster::NoteJoinRefusal{cluster::BackendSerial{3}, {.foreign = mark(5)}});
  a = {.run_id = "a2"};
  pass(1s);
  CHECK(shard().primary.run_id == "a");
  check_report(kA, "lacks the shard's newest data, which is at x:1");
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a primary that is back empty waits for a copy with replica-priority 0") {
  open_with_replica();
  b.settings.priority = 0;
  a = {.run_id = "a2"};
  pass(1s);
  CHECK(shard().primary.run_id == "a");
  check_report(kB, "its replica-priority is 0");
}

TEST_CASE_FIXTURE(ScriptedShard, "a primary that a Sentinel has demoted is not promoted again") {
  open();
  a.is_replica = a.has_sentinel = true;
  pass(1s);
  CHECK_FALSE(has_got<Detach>(kA));
  check_report(kA, "is managed by a Sentinel");
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a diverged copy replaces a dead primary, unless a Sentinel has it") {
  open_with_copy();
  shard().find_managed(kB)->has_diverged = true;
  lose_primary();
  b.has_sentinel = true;
  pass(1s);
  CHECK(shard().primary.backend == kA);
  b.has_sentinel = false;
  pass(1s);
  CHECK(shard().primary.backend == kB);
}

TEST_CASE_FIXTURE(
    ScriptedShard,
    "a rollback replaces the oldest one, and protects an adopted server that is away") {
  open();
  shard().rollbacks.assign(cluster::kRollbacksKept, {.from_view = 2, .to_view = 1});
  map.backends.at(kB).adopted = {{8, 8}, cluster::PoolSerial{4}, "old", "a"};
  misses[kB] = Miss::kRefused;
  a = {.run_id = "a2", .keys = 3, .mark = mark(4)};
  pass(1s);
  CHECK(shard().primary.run_id == "a2");
  CHECK(shard().rollbacks.size() == cluster::kRollbacksKept);
  CHECK(shard().rollbacks.back().from_view == 5);
  CHECK(shard().unverified == std::vector{kB});
}

}  // namespace
}  // namespace quorate::failover
