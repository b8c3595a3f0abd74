// The way to `none` and back, and the maps that release 0.3.0 leaves behind.
#include "consensus/failover/managed_servers.h"
#include "tests/unit/consensus/failover/scripted_shard.h"

namespace quorate::failover {
namespace {

using namespace std::chrono_literals;
using cluster::Consistency;

struct ShardOfModes : ScriptedShard {
  ShardOfModes() {
    map.cluster_version = cluster::kNewestClusterVersion;
    open_with_replica();
    a.outdated = b.outdated = std::vector<uint64_t>();
    a.writes = b.writes = 0;
  }

  cluster::DefinePool definition(Consistency consistency, bool is_becoming_none = false) {
    cluster::DefinePool change{pool().spec, {map.backends.at(kA).spec, map.backends.at(kB).spec}};
    change.spec.consistency = consistency;
    change.spec.is_becoming_none = is_becoming_none;
    return change;
  }
  std::string refusal_of(const cluster::DefinePool& change) const {
    return cluster::refusal_for(map, change).value_or(cluster::Refusal{}).text;
  }
  Consistency mode() { return pool().spec.consistency; }
  void become_none() {
    done(map, definition(Consistency::kAsync, true));
    pass(5s);
    REQUIRE(mode() == Consistency::kNone);
  }
};

TEST_CASE_FIXTURE(ShardOfModes, "the consistency changes only while each shard is healthy") {
  CHECK(refusal_of(definition(Consistency::kAll)) == "");
  CHECK(refusal_of(definition(Consistency::kAsync, true)) == "");
  CHECK(refusal_of(definition(Consistency::kNone)).find("must first release") != std::string::npos);
  shard().replicas.clear();
  for (const auto& change : {definition(Consistency::kAll), definition(Consistency::kAsync, true)})
    CHECK(refusal_of(change).find("b:1 is not in sync") != std::string::npos);
  done(map, cluster::DrainBackend{kB});
  CHECK(refusal_of(definition(Consistency::kAll)) == "");
}

TEST_CASE_FIXTURE(ShardOfModes,
                  "a pool becomes none only when its replica is fenced and detached") {
  b.outdated = std::nullopt;  // its clients cannot be listed yet
  done(map, definition(Consistency::kAsync, true));
  pass(5s);
  CHECK(mode() == Consistency::kAsync);
  CHECK(refusal_for_none(map, pool()).value_or("") == "shard a has not released b:1");
  b.outdated = std::vector<uint64_t>();
  pass(2s);
  CHECK(mode() == Consistency::kNone);
  CHECK_FALSE(b.is_replica);
  CHECK(b.mark.fence > 5);
  CHECK(a.mark.view == shard().view);
  CHECK(shard().managed.empty());
  CHECK(pool().losses.count == 0);
  CHECK(refused(map, definition(Consistency::kAsync, true)) == cluster::RefusalKind::kConflict);
}

TEST_CASE_FIXTURE(ShardOfModes, "a primary that dies on the way to none is replaced") {
  done(map, definition(Consistency::kAsync, true));
  lose_primary();
  pass(5s);
  CHECK(shard().primary.backend == kB);
  CHECK(mode() == Consistency::kAsync);
  done(map, cluster::RemoveBackend{kA});
  CHECK(mode() == Consistency::kNone);
}

TEST_CASE_FIXTURE(ShardOfModes, "a primary that has restarted under none stays the primary") {
  become_none();
  a = {.run_id = "a2", .keys = 3, .replid = "of a2"};
  pass(1s);
  CHECK_FALSE(a.mark.origin);
  done(map, definition(Consistency::kAll));
  pass(2s);
  CHECK(shard().primary == cluster::ShardServer{kA, "a2"});
  check_report(kB, "has keys that its primary lost");
}

TEST_CASE_FIXTURE(ShardOfModes, "after none, a primary that has lost its mark is fenced again") {
  become_none();
  misses[kB] = Miss::kRefused;
  done(map, definition(Consistency::kAll));
  pass(2s);
  REQUIRE_FALSE(shard().is_fencing);
  a.mark = {};
  a.outdated = std::vector<uint64_t>{7};
  pass(500ms);
  CHECK(shard().is_fencing);
  pass(2s);
  CHECK(has_got<KillClients>(kA));
}

TEST_CASE_FIXTURE(ShardOfModes, "a shard that release 0.3.0 has made none at once is released") {
  map.cluster_version = 3;
  SUBCASE("in a switchover") {
    shard().failover_target = kB;
    a.is_replica = a.settings.is_ours = true;
  }
  SUBCASE("in a rollback") { shard().rollbacks = {{.from_view = 5, .to_view = 5}}; }
  done(map, definition(Consistency::kNone));
  pass(1s);
  // A former primary gets no command before the findings about its loss are final.
  for (cluster::Loss& loss : pool().losses.records)
    loss.findings.stage = cluster::LossStage::kEstimated;
  pass(5s);
  CHECK(shard().replicas.empty());
  CHECK(shard().managed.empty());
  CHECK_FALSE(shard().has_pending_rollback());
  CHECK_FALSE(a.is_replica);
  CHECK_FALSE(b.is_replica);
  CHECK_FALSE(refuses_writes(b));
}

TEST_CASE_FIXTURE(ShardOfModes, "under none, a new shard begins above the fence of a removed one") {
  become_none();
  const uint32_t view = shard().view;
  done(map, cluster::AddBackend{pool().serial, {.name = "c", .address = "c:1"}});
  done(map, cluster::RemoveShard{pool().serial, "a"});
  done(map, cluster::AddBackend{pool().serial, {.name = "a", .address = "a:1"}});
  CHECK(pool().find_shard("a")->view > view);
}

}  // namespace
}  // namespace quorate::failover
