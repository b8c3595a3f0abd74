// After a power failure: which servers a shard waits for, and which file wins.
#include "consensus/cluster/data_mark.h"
#include "tests/unit/consensus/failover/scripted_shard.h"

namespace quorate::failover {
namespace {

using namespace std::chrono_literals;

/// A healthy shard of `all` whose servers have append-only files.
struct PoweredShard : ScriptedShard {
  PoweredShard() {
    map.cluster_version = 4;
    pool().spec.consistency = cluster::Consistency::kAll;
    open_with_replica();
    a.appends = b.appends = true;
    a.sequence = b.sequence = cluster::kFirstSequence;
    pass(1s);
    misses = {{kA, Miss::kRefused}, {kB, Miss::kRefused}};
    last_mark = b.mark = a.mark;
  }

  void boot(cluster::BackendSerial backend, uint64_t sequence, uint64_t keys,
            base::Duration then = 3s) {
    const std::string run_id = backend == kA ? "a2" : "b2";
    ServerState& server = backend == kA ? a : b;
    server = {.run_id = run_id,
              .appends = true,
              .keys = keys,
              .mark = last_mark,
              .sequence = cluster::kFirstSequence + sequence,
              .replid = "of " + run_id};
    misses.erase(backend);
    pass(then);
  }
  void give_up(cluster::BackendSerial backend) {
    cluster::Shard next = shard();
    next.given_up = {backend};
    done(map, cluster::SetShard{pool().serial, next});
    pass(1s);
  }
  bool is_protected(cluster::BackendSerial backend) const {
    return report_of(backend).join_refusal.find("lost in a restart") != std::string::npos;
  }

  cluster::DataMark last_mark;
};

TEST_CASE("the newest file wins in each order of booting, with fewer keys") {
  constexpr cluster::BackendSerial kA = ScriptedShard::kA;
  constexpr cluster::BackendSerial kB = ScriptedShard::kB;
  for (const cluster::BackendSerial newest : {kA, kB}) {
    for (const bool boots_first : {true, false}) {
      PoweredShard site;
      const cluster::BackendSerial older = newest == kA ? kB : kA;
      boots_first ? site.boot(newest, 20, 5) : site.boot(older, 10, 9);
      CHECK(site.shard().primary.run_id == "a");
      site.check_report(boots_first ? older : newest, "quorate pool recover goes on without it");
      boots_first ? site.boot(older, 10, 9) : site.boot(newest, 20, 5);
      CHECK(site.shard().primary.backend == newest);
      CHECK(site.shard().primary.run_id != "a");
      CHECK_FALSE(site.is_protected(older));
    }
  }
}

TEST_CASE_FIXTURE(PoweredShard, "the sequence number orders files after it has ceased to count") {
  shard().sequence_since = 0;
  boot(kA, 10, 9);
  boot(kB, 20, 5);
  CHECK(shard().primary.backend == kB);
}

TEST_CASE_FIXTURE(PoweredShard, "the view of its own promotion does not protect a server") {
  shard().find_managed(kB)->protected_above = last_mark.view;
  boot(kA, 10, 9);
  boot(kB, 20, 5);
  CHECK(shard().primary.backend == kB);
}

TEST_CASE_FIXTURE(PoweredShard, "a promotion skips the view that a silent replica may have got") {
  done(map, cluster::AddBackend{pool().serial, {.name = "c", .address = "c:1", .shard = "a"}});
  const cluster::BackendSerial silent{3};
  shard().replicas.push_back({{silent, "c"}, cluster::ReplicaStage::kInSync});
  misses = {{silent, Miss::kSilent}};
  const uint32_t view = shard().view;
  lose_primary();
  pass(1s);
  CHECK(shard().primary.backend == kB);
  CHECK(shard().since == view + 2);
}

TEST_CASE("a server with a new log may have started from a snapshot") {
  for (const bool has_new_log : {false, true}) {
    PoweredShard site;
    site.boot(ScriptedShard::kA, 20, 5);
    site.a.has_new_log = has_new_log;
    site.boot(ScriptedShard::kB, 10, 9);
    REQUIRE_FALSE(site.shard().rollbacks.empty());
    CHECK(site.shard().rollbacks.back().is_from_log == !has_new_log);
  }
}

TEST_CASE_FIXTURE(PoweredShard, "a server that was given up keeps newer writes") {
  cluster::BackendSerial missing = kA;
  SUBCASE("the primary") {}
  SUBCASE("the replica") { missing = kB; }
  const cluster::BackendSerial left = missing == kA ? kB : kA;
  boot(left, 10, 9);
  give_up(missing);
  CHECK(shard().primary.backend == left);
  CHECK(shard().primary.run_id != "a");
  CHECK(shard().given_up.empty());
  CHECK(pool().losses.records.size() == 1);
  shard().sequence_since = shard().view;  // as after a fence
  boot(missing, 20, 5);
  CHECK(is_protected(missing));
  CHECK_FALSE(has_got<ReplicaOf>(missing));
}

TEST_CASE_FIXTURE(PoweredShard, "a server that is back when it is given up still takes part") {
  boot(kA, 10, 9);
  boot(kB, 20, 5, 0s);
  give_up(kB);
  CHECK(shard().primary.backend == kB);
}

TEST_CASE_FIXTURE(PoweredShard, "without a sequence number, only a synced log has all writes") {
  bool is_synced = false;
  SUBCASE("everysec") {}
  SUBCASE("always") { is_synced = true; }
  pool().spec.consistency = cluster::Consistency::kAsync;
  map.backends.at(kA).persistence =
      is_synced ? cluster::Persistence::kAlways : cluster::Persistence::kEverySecond;
  boot(kA, 0 - cluster::kFirstSequence, 9);
  REQUIRE(shard().primary.run_id == "a2");
  boot(kB, 0 - cluster::kFirstSequence, 5);
  CHECK(is_protected(kB) == !is_synced);
}

TEST_CASE_FIXTURE(PoweredShard, "a server that was given up joins if it has no newer write") {
  boot(kB, 10, 5);
  give_up(kA);
  boot(kA, 10, 9);
  CHECK(shard().primary.backend == kB);
  CHECK_FALSE(is_protected(kA));
}

TEST_CASE_FIXTURE(PoweredShard, "a recovery takes a protected copy if no other one is left") {
  boot(kA, 10, 9);
  give_up(kB);
  boot(kB, 20, 5);
  REQUIRE(is_protected(kB));
  misses[kA] = Miss::kRefused;
  pass(2s);
  give_up(kA);
  CHECK(shard().primary.backend == kB);
}

TEST_CASE_FIXTURE(PoweredShard, "a recovery takes its last resort, although that has no mark") {
  shard().replicas.clear();
  cluster::ManagedServer& known = *shard().find_managed(kB);
  last_mark = {};
  SUBCASE("a protected server that was released") {
    known.protected_above = 0;
    known.released.is_set = true;
    boot(kB, 0, 5);
  }
  SUBCASE("an empty server that starts as a replica") {
    boot(kB, 0, 0, 0s);
    b.is_replica = true;
    pass(3s);
  }
  give_up(kA);
  CHECK(shard().primary == cluster::ShardServer{kB, "b2"});
}

TEST_CASE_FIXTURE(PoweredShard, "a copy stays protected after many further rollbacks") {
  const cluster::DataMark lost = last_mark;
  last_mark = {};
  boot(kA, 0, 0);
  give_up(kB);
  for (size_t i = 0; i < cluster::kRollbacksKept; ++i) {
    a.run_id += "+";
    pass(1s);
    REQUIRE(shard().primary.run_id == a.run_id);
  }
  const cluster::Rollback& oldest = shard().rollbacks.front();
  CHECK((oldest.to_view < lost.view && lost.view <= oldest.from_view));
}

TEST_CASE_FIXTURE(PoweredShard, "a view without a MAC does not count after a restart") {
  boot(kB, 10, 9);
  last_mark.view = 1'000'000;
  boot(kA, 20, 5);
  CHECK(shard().primary.run_id != "a");
  CHECK(shard().view < 100);
}

TEST_CASE_FIXTURE(PoweredShard,
                  "it is a loss if a lone primary gets other data between two polls") {
  misses.erase(kA);
  pass(1s);
  REQUIRE(shard().replicas.empty());
  a.mark = {};
  a.former_replid = "of a stranger";
  a.replid = "of a again";
  pass(1s);
  CHECK(pool().losses.records.size() == 1);
}

TEST_CASE_FIXTURE(ScriptedShard, "an upgrade does not demote a primary whose stream is unknown") {
  open();
  shard().replid.clear();
  a.former_replid = "of its former primary";
  a.settings.is_ours = true;
  misses[kB] = Miss::kRefused;
  map.cluster_version = 4;
  pass(2s);
  CHECK(shard().since == 5);
  CHECK(pool().losses.records.empty());
}

TEST_CASE_FIXTURE(PoweredShard,
                  "a snapshot without a mark beats those of an earlier primary term") {
  last_mark = with_mac({shard().since - 1, 0, last_mark.origin}, map.generation, shard().mark_key);
  boot(kB, 0, 9);
  a = {.run_id = "a2",
       .keys = 5,
       .replid = "of a2",
       .former_replid = "of a",
       .offset = 100,
       .former_end = 100};
  misses.erase(kA);
  pass(3s);
  CHECK(shard().primary == cluster::ShardServer{kA, "a2"});
}

TEST_CASE_FIXTURE(PoweredShard,
                  "a primary that follows a dead failover target does not wait for it") {
  done(map, cluster::AddBackend{pool().serial, {.name = "c", .address = "c:1", .shard = "a"}});
  const cluster::ShardServer target{cluster::BackendSerial{3}, "c"};
  shard().replicas = {{target, cluster::ReplicaStage::kInSync}};
  shard().managed.push_back({.server = target, .address = "c:1"});
  misses = {{target.backend, Miss::kRefused}};
  a.is_replica = true;
  a.former_replid = std::exchange(a.replid, "of c");
  a.former_end = a.offset;
  b.is_linked = false;
  const uint32_t since = shard().since;
  pass(3s);
  CHECK(shard().since > since);
}

TEST_CASE_FIXTURE(PoweredShard, "the newest file still wins after its promotion was abandoned") {
  const uint32_t view = shard().view;
  boot(kB, 20, 5);
  ++shard().view;
  shard().rollbacks = {{.from_view = view + 1, .to_view = view, .sequence = b.sequence}};
  b.mark = with_mac({view + 2, view + 2, last_mark.origin}, map.generation, shard().mark_key);
  shard().view += 2;
  boot(kA, 10, 9);
  CHECK(shard().primary.backend == kB);
}

TEST_CASE_FIXTURE(PoweredShard, "a primary that has left the stream may have written since") {
  shard().replicas.clear();
  misses.clear();
  a.mark = with_mac({++shard().view, 0, last_mark.origin}, map.generation, shard().mark_key);
  a.is_replica = true;
  a.former_replid = std::exchange(a.replid, "of a, later");
  a.former_end = std::exchange(a.offset, 120);
  b.is_linked = false;
  pass(3s);
  CHECK(shard().primary.backend == kA);
}

TEST_CASE_FIXTURE(PoweredShard, "no file replaces a whole copy while a server has diverged") {
  done(map, cluster::AddBackend{pool().serial, {.name = "c", .address = "c:1", .shard = "a"}});
  const cluster::BackendSerial diverged{3};
  shard().managed.push_back({.server = {diverged, "c"}, .address = "c:1", .has_diverged = true});
  misses = {{diverged, Miss::kRefused}};
  b.is_linked = false;
  b.settings.priority = 0;
  a.run_id = "a2";  // perhaps with the file of c
  pass(3s);
  CHECK(shard().primary.run_id == "a");
  check_report(kB, "replica-priority is 0");
}

TEST_CASE_FIXTURE(PoweredShard, "a server that is added again may have skipped commands") {
  shard().replicas.clear();
  std::erase_if(shard().managed, [](const auto& one) { return one.server.backend == kB; });
  b.is_replica = b.is_linked = false;
  b.apply_errors = 1;
  b.sequence += 20;
  misses.erase(kB);
  boot(kA, 10, 9);
  REQUIRE(shard().primary.backend == kB);
  CHECK(is_protected(kA));
}

TEST_CASE_FIXTURE(PoweredShard, "a promotion skips the view that a removed replica may have got") {
  const cluster::BackendSerial removed{3};
  shard().managed.push_back({.server = {removed, "c"}, .address = "c:1"});
  misses = {{kA, Miss::kRefused}, {removed, Miss::kSilent}};
  const uint32_t view = shard().view;
  lose_primary();
  pass(1s);
  REQUIRE(shard().primary.backend == kB);
  CHECK(shard().since == view + 2);
}

TEST_CASE_FIXTURE(PoweredShard,
                  "unverified keys stay protected if they move to the primary's address") {
  shard().replicas.clear();
  boot(kB, 20, 5);
  shard().unverified = {kB};
  boot(kA, 10, 9);
  REQUIRE(shard().primary.backend == kB);
  CHECK_FALSE(has_got<ReplicaOf>(kA));
}

TEST_CASE_FIXTURE(PoweredShard, "a second choice does not take the view of the first") {
  const uint32_t view = shard().view;
  shard().replicas.clear();
  shard().rollbacks = {
      {.from_view = view, .to_view = view, .sequence = cluster::kFirstSequence + 20}};
  SUBCASE("a new rollback") {}
  SUBCASE("a known rollback") { shard().rollbacks.push_back({.from_view = view}); }
  give_up(kB);
  boot(kA, 10, 9);
  REQUIRE(shard().primary == cluster::ShardServer{kA, "a2"});
  last_mark = with_mac({view + 1, view + 1, last_mark.origin}, map.generation, shard().mark_key);
  shard().find_managed(kB)->protected_above = cluster::ManagedServer::kNotProtected;  // a swap
  boot(kB, 20, 5);
  CHECK(is_protected(kB));
}

TEST_CASE_FIXTURE(PoweredShard,
                  "a pool that becomes none forgets no file while it has no primary") {
  pool().spec.is_becoming_none = true;
  shard().replicas.clear();
  boot(kB, 20, 5);
  CHECK(shard().find_managed(kB) != nullptr);
}

TEST_CASE_FIXTURE(PoweredShard,
                  "a file of the present term counts although a choice has protected it") {
  shard().rollbacks = {{.from_view = shard().view, .to_view = last_mark.view - 1}};
  boot(kB, 20, 5);
  boot(kA, 10, 9);
  CHECK(shard().primary.backend == kB);
}

TEST_CASE_FIXTURE(PoweredShard, "the sequence number orders copies that leave a stream together") {
  shard().replicas.clear();
  misses.clear();
  a.is_replica = true;
  a.former_replid = std::exchange(a.replid, "of a again");
  a.former_end = a.offset++;
  ++a.sequence;
  b.is_linked = false;
  pass(3s);
  CHECK(shard().primary.backend == kA);
}

TEST_CASE_FIXTURE(PoweredShard, "a named primary that skips a command protects the others") {
  misses.clear();
  refusals[kB] = Detach{};
  cluster::Shard next = shard();
  next.primary = {kB};
  next.replicas.clear();
  next.since = ++next.view;
  done(map, cluster::SetShard{pool().serial, next});
  b.apply_errors = 1;
  pass(1s);
  CHECK(shard().find_managed(kA)->protected_above == 0);
}

TEST_CASE_FIXTURE(PoweredShard, "a shard waits for the newest file while a Sentinel watches it") {
  boot(kB, 20, 5);
  b.has_sentinel = true;
  boot(kA, 10, 9);
  CHECK(shard().primary.run_id == "a");
  check_report(kB, "Sentinel");
}

TEST_CASE_FIXTURE(PoweredShard,
                  "a shard waits for a dropped replica only if its file may be newer") {
  const cluster::DataMark before_drop = last_mark;
  misses.erase(kA);
  pass(1s);
  REQUIRE(shard().replicas.empty());
  misses[kA] = Miss::kRefused;
  bool waits = true;
  SUBCASE("the primary's file is from before the drop") { last_mark = before_drop; }
  SUBCASE("or from afterwards") {
    last_mark = a.mark;
    waits = false;
  }
  boot(kA, 10, 9);
  CHECK(shard().primary.run_id == (waits ? "a" : "a2"));
}

TEST_CASE_FIXTURE(PoweredShard, "async does not wait for a stopped replica") {
  pool().spec.consistency = cluster::Consistency::kAsync;
  boot(kA, 10, 9);
  CHECK(shard().primary.run_id == "a2");
}

TEST_CASE_FIXTURE(PoweredShard, "a primary that is back in time ends a recovery") {
  b.is_linked = true;
  misses.clear();
  give_up(kB);
  CHECK(shard().given_up.empty());
}

TEST_CASE_FIXTURE(ScriptedShard, "the map shows beforehand that a replica could not be promoted") {
  open_with_replica();
  std::string words;
  SUBCASE("a Sentinel") {
    b.has_sentinel = true;
    words = "Sentinel";
  }
  SUBCASE("a right that was taken away") {
    b.capabilities = {.refusal = "refuses REPLICAOF", .denies_promotion = true};
    words = "REPLICAOF";
  }
  pass(1s);
  CHECK_FALSE(has_failover_target(map, shard()));
  CHECK(report_of(kB).warning.find(words) != std::string::npos);
  b.has_sentinel = false;
  b.capabilities = {};
  pass(1s);
  CHECK(has_failover_target(map, shard()));
}

}  // namespace
}  // namespace quorate::failover
