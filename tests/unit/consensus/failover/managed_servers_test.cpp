// The settings and the marks of servers in rare states.
#include "consensus/failover/managed_servers.h"

#include "tests/unit/consensus/failover/scripted_shard.h"

namespace quorate::failover {
namespace {

using namespace std::chrono_literals;

TEST_CASE_FIXTURE(
    ScriptedShard,
    "a former primary refuses writes although its operator has turned min-replicas off") {
  open_with_copy();
  shard().find_managed(kB)->own.max_lag_s = 0;
  map.backends.at(kB).state = cluster::BackendState::kEjected;
  b.is_replica = false;
  pass(1s);
  CHECK(refuses_writes(b));
}

TEST_CASE_FIXTURE(ScriptedShard, "a primary that has lost its mark gets no FAILOVER") {
  open_with_replica();
  map.backends.at(kA).state = cluster::BackendState::kDraining;
  shard().failover_target = kB;
  a.mark = {};
  refusals[kA] = WriteView{};
  pass(1s);
  CHECK_FALSE(has_got<FailoverTo>(kA));
}

TEST_CASE_FIXTURE(ScriptedShard, "FAILOVER waits for the end of a migration's pause") {
  open_with_replica();
  pass(1s);
  pool().migration.emplace().state = cluster::MigrationState::kPaused;
  map.backends.at(kA).state = cluster::BackendState::kDraining;
  shard().failover_target = kB;
  pass(1s);
  CHECK_FALSE(has_got<FailoverTo>(kA));
  pool().migration.reset();
  pass(1s);
  CHECK(has_got<FailoverTo>(kA));
}

TEST_CASE_FIXTURE(ScriptedShard, "a FAILOVER that does not end is aborted") {
  open();
  a.is_switching_over = true;
  pass(2s);
  CHECK_FALSE(has_got<FailoverAbort>(kA));
  pass(2s);
  CHECK(has_got<FailoverAbort>(kA));
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a removed server that another pool has taken is left to that pool") {
  open_with_copy();
  map.backends.at(kB).state = cluster::BackendState::kRemoved;
  done(map, cluster::DefinePool{{.name = "other", .consistency = cluster::Consistency::kAsync},
                                {{.name = "b", .address = "b:1"}}});
  pass(3s);
  CHECK(shard().find_managed(kB) == nullptr);
  CHECK_FALSE(has_got<Release>(kB));
}

TEST_CASE_FIXTURE(ScriptedShard, "in a full list of managed servers, a removed one gives way") {
  open();
  for (uint32_t serial = 100; shard().managed.size() < cluster::kMaxManaged; ++serial) {
    shard().managed.push_back({.server = {cluster::BackendSerial{serial}}, .address = "gone:1"});
    misses[cluster::BackendSerial{serial}] = Miss::kSilent;
  }
  pass(1s);
  CHECK(shard().find_managed(kA) != nullptr);
  CHECK(shard().find_managed(kB) != nullptr);
  CHECK(shard().managed.size() == cluster::kMaxManaged);
}

TEST_CASE_FIXTURE(ScriptedShard, "a primary is managed as soon as its pool has copies") {
  open();
  shard().managed.clear();
  pass(1s);
  CHECK(shard().find_managed(kA) != nullptr);
}

TEST_CASE_FIXTURE(ScriptedShard, "a server that leaves loses a forged mark first") {
  done(map, cluster::RaiseVersion{4});
  open_with_copy();
  map.backends.at(kB).state = cluster::BackendState::kDraining;
  b.mark.origin.part = "forged";
  pass(3s);
  CHECK(has_got<Detach>(kB));
  CHECK_FALSE(b.mark.origin);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a mark that only a replica lacks is written again at the primary") {
  done(map, cluster::RaiseVersion{4});
  open_with_replica();
  shard().mark_key = {1, 1};
  a.mark = b.mark = with_mac(mark(5), map.generation, shard().mark_key);
  a.settings.claim = claim_of(map, 5);
  pass(1s);
  CHECK_FALSE(has_got<WriteView>(kA));
  b.mark = {};
  pass(1s);
  CHECK(has_got<WriteView>(kA));
}

TEST_CASE_FIXTURE(ScriptedShard, "the report of a foreign server says who has taken it") {
  done(map, cluster::RaiseVersion{4});
  open_with_copy();
  std::string words;
  SUBCASE("another cluster") {
    b.mark = {};
    b.settings.claim = {8, 1, 0};
    words = "is claimed by another cluster";
  }
  SUBCASE("a newer generation") {
    b.settings.claim = {map.cluster.high, 2, 0};
    words = "is marked by a newer generation";
  }
  SUBCASE("perhaps a script") {
    b.run_id = "b2";
    b.mark.origin.cluster = {8, 8};
    words = "a script has forged the mark";
  }
  pass(1s);
  check_report(kB, words);
  CHECK_FALSE(has_got<ReplicaOf>(kB));
}

TEST_CASE_FIXTURE(ScriptedShard, "a released replica may hide its mark, and blocks no election") {
  open_with_copy();
  map.backends.at(kB).state = cluster::BackendState::kDraining;
  b = {.run_id = "b2", .keys = 9, .hides_view = true, .is_replica = true, .replid = "of b2"};
  b.settings.limits.serves_stale = false;
  shard().find_managed(kB)->own = b.settings.limits;
  a.run_id = "a2";
  pass(2s);
  CHECK_FALSE(has_got<SetLimits>(kB));
  CHECK(shard().primary.run_id == "a2");
}

TEST_CASE_FIXTURE(ScriptedShard, "the fence of a former primary signs no forged view") {
  map.cluster_version = 4;
  open_with_copy();
  map.backends.at(kB).state = cluster::BackendState::kEjected;
  shard().find_managed(kB)->fence = shard().fence = 5;
  b = {.run_id = "b",
       .keys = 9,
       .mark = mark(1'000'000),
       .replid = "of b",
       .former_replid = "of its file",
       .settings = {.claim = claim_of(map, 4)}};
  pass(2s);
  CHECK(b.mark.view == 4);
  CHECK(b.mark.fence == 5);
}

}  // namespace
}  // namespace quorate::failover
