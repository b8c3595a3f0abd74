// The decisions without a state that keep quorate from emptying, overwriting or fencing the wrong
// server. Each case tries all situations of a small model. tests/mutations/control plants faults.
#include <doctest/doctest.h>

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "backends/redis/placement_guard.h"
#include "backends/redis/quorum/acceptor.h"
#include "consensus/cluster/changes/adoption.h"
#include "proxy/control/apply/reload_lines.h"
#include "proxy/control/inspection/hidden_keys.h"
#include "proxy/control/inspection/server_facts.h"
#include "proxy/control/migration/copier_task.h"
#include "proxy/control/orphans/orphans.h"
#include "proxy/control/quorum/replica_admission.h"
#include "proxy/control/release/release_plan.h"
#include "proxy/control/shards/cache_command.h"
#include "proxy/control/shards/forgery.h"
#include "proxy/control/shards/progress_table.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::control::server_safety {
namespace {

/// Calls `test` with each combination of `Count` truth values.
template <size_t Count, class Test, class... Chosen>
void for_all(const Test& test, Chosen... chosen) {
  if constexpr (Count == 0) {
    std::string situation;
    ((situation += chosen ? '1' : '0'), ...);
    CAPTURE(situation);
    test(chosen...);
  } else {
    for (const bool value : {false, true}) for_all<Count - 1>(test, chosen..., value);
  }
}

const cluster::Origin kForeign{{9, 9}, cluster::PoolSerial{1}, "cache", "a"};

cluster::ClusterMap cache_map() {
  cluster::ClusterMap map = cluster::map_with_pool(cluster::OnEject::kKeep);
  map.cluster = {7, 7};
  map.cluster_version = cluster::kNewestClusterVersion;
  return map;
}

TEST_CASE("a repair deletes a foreign mark only if that is certainly forged") {
  for_all<4>([](bool was_unmarked, bool shows_claim, bool is_claimed, bool has_newer_generation) {
    cluster::ClusterMap map = cache_map();
    cluster::Backend& backend = map.backends.begin()->second;
    backend.unmarked_data = was_unmarked ? "data" : "other data";
    OwnKeys seen{.data = "data", .mark = cluster::DataMark{.origin = kForeign}};
    if (shows_claim) {
      seen.claim = is_claimed             ? cluster::Claim{kForeign.cluster.high, 1}
                   : has_newer_generation ? cluster::Claim{map.cluster.high, map.generation + 1}
                                          : cluster::Claim();
    }
    const bool is_forged = was_unmarked && shows_claim && !is_claimed && !has_newer_generation;
    CHECK(repair_of(map, backend, seen).count() == (is_forged ? 1 : 0));
  });
}

TEST_CASE("unmarked data at two backends' addresses is admitted for neither, whichever is first") {
  cluster::ClusterMap map = cache_map();
  map.pools.begin()->second.spec.consistency = cluster::Consistency::kQuorum;
  cluster::Backend& lower = map.backends.begin()->second;
  cluster::Backend& higher = map.backends.rbegin()->second;
  const auto check = [&](const cluster::Backend& backend) {
    ReplicaAdmission admission([] { return cluster::Nonce{1, 1}; });
    return admission.on_result(
        {map, true, [](cluster::BackendSerial) { return true; }},
        {.backend = backend.serial,
         .who = {.run_id = "new", .process = "new", .keys = 9, .all_keys = 9},
         .marker = "of a former incarnation"});
  };
  lower.run_id = "old";
  higher.run_id = "new";
  const auto noted = check(lower).proposal;
  CHECK((noted && std::holds_alternative<cluster::NoteIdentity>(*noted)));

  lower.run_id = "new";
  for (const cluster::Backend* backend : {&lower, &higher}) {
    const ReplicaAdmission::Output output = check(*backend);
    CHECK((!output.task && !output.proposal));
    CHECK(output.new_refusal.starts_with("is the same server as"));
  }
}

TEST_CASE("data that stays keeps its marker, and a flushed server does not get that marker again") {
  cluster::ClusterMap map{.cluster = {7, 7}, .cluster_version = cluster::kNewestClusterVersion};
  cluster::done(map, cluster::pool_of(3));
  cluster::Backend& backend = map.backends.begin()->second;
  backend.run_id = "run";
  const cluster::Nonce marker{5, 5};
  AdmitResult found{.backend = backend.serial,
                    .who = {.run_id = "run", .process = "run", .keys = 1, .all_keys = 1},
                    .marker = redis::acceptor::to_text(marker)};
  ReplicaAdmission admission([] { return cluster::Nonce{1, 1}; });
  const ReplicaAdmission::Input input{map, true, [](cluster::BackendSerial) { return true; }};
  REQUIRE(admission.on_result(input, found).task);  // the trial of the commands
  const auto task = admission.on_result(input, found).task;
  REQUIRE(task);
  CHECK((task->action == AdmitTask::Action::kAdmit && task->keeps && task->next == marker));
  CHECK_FALSE(change_since_check(*task, found));
  AdmitResult restarted = found;
  restarted.who.run_id = restarted.who.process = "new";
  CHECK(change_since_check(*task, restarted));
  found.marker.clear();
  CHECK(change_since_check(*task, found));
}

TEST_CASE("a server that returns with data from before a forced recovery is not emptied") {
  for_all<1>([](bool is_from_before) {
    cluster::ClusterMap map = cluster::with_admitted(
        {.cluster = {7, 7}, .cluster_version = cluster::kNewestClusterVersion},
        cluster::pool_of(3));
    cluster::Backend& backend = map.backends.begin()->second;
    backend.run_id = "returned";
    const cluster::DataMark before = quorum_mark(map, backend);
    cluster::done(map, cluster::Recover{.generation = 2, .raise_configurations_by = 1'000});
    ReplicaAdmission admission([] { return cluster::Nonce{1, 1}; });
    // The other replicas count as intact, because no check was begun at a later time.
    const ReplicaAdmission::Input input{map, true, [](cluster::BackendSerial) { return true; }};
    for (auto& [serial, other] : map.backends) {
      if (serial == backend.serial) continue;
      other.run_id = "of " + other.spec.name;
      (void)admission.on_result(input, {.backend = serial,
                                        .who = {.run_id = other.run_id, .process = other.run_id},
                                        .marker = redis::acceptor::to_text(other.incarnation)});
    }
    const ReplicaAdmission::Output output = admission.on_result(
        input, {.backend = backend.serial,
                .who = {.run_id = "returned", .process = "returned", .keys = 9, .all_keys = 9},
                .marker = redis::acceptor::to_text(cluster::Nonce{55, 55}),
                .mark = is_from_before ? before : quorum_mark(map, backend)});
    CHECK(output.new_refusal.starts_with("may have the only copy") == is_from_before);
    CHECK_FALSE(output.proposal.has_value());
  });
}

TEST_CASE("a server with a newer map's mark gets no task, and one faulty server stops nothing") {
  for_all<1>([](bool is_byzantine) {
    cluster::ClusterMap map = cache_map();
    cluster::Pool& pool = map.pools.begin()->second;
    pool.spec.consistency =
        is_byzantine ? cluster::Consistency::kByzantine : cluster::Consistency::kQuorum;
    pool.spec.replicas = 3;
    pool.slots = {{.count = cluster::kSlots, .configuration = 5}};
    pool.replica_sets.resize(1);
    ReplicaAdmission admission([] { return cluster::Nonce{1, 1}; });
    const auto check = [&](const cluster::Backend& backend) {
      const ReplicaAdmission::Output output =
          admission.on_result({map, true, [](cluster::BackendSerial) { return true; }},
                              {.backend = backend.serial,
                               .who = {.run_id = "new", .process = "new"},
                               .mark = {.fence = 6, .origin = origin_of(map, backend)}});
      CHECK(!output.task);
      return output.proposal;
    };
    CHECK_FALSE(check(map.backends.begin()->second).has_value());
    const cluster::Change change = check(map.backends.rbegin()->second).value();
    CHECK(std::holds_alternative<cluster::NoteSuperseded>(change));
    CHECK(!validate(map, change));
    // A leader's map may only have been behind.
    pool.slots.front().configuration = 6;
    CHECK(validate(map, change));
  });
}

TEST_CASE(
    "a memcached with the data of another backend gets no command, and a flush renews the mark") {
  const cluster::ClusterMap map = cache_map();
  const cluster::Backend& backend = map.backends.begin()->second;
  const cluster::Origin own = origin_of(map, backend);
  const cluster::Origin neighbour = origin_of(map, map.backends.rbegin()->second);
  for (const cluster::Origin& origin : {cluster::Origin(), own, neighbour, kForeign}) {
    for_all<2>([&](bool has_items, bool flushes) {
      const auto command = command_for(map, backend, {{.origin = origin}, has_items ? 1U : 0U},
                                       {.flushes = flushes});
      REQUIRE(command.ok() == (!origin || origin == own));
      if (command.ok()) CHECK(command.value().mark.empty() == (origin == own && !flushes));
    });
  }
}

TEST_CASE("a read-back reads only the former primary with its old data") {
  cluster::Loss loss;
  loss.former.run_id = "former";
  loss.view = 5;
  for (const uint32_t view : {0, 4, 5, 6}) {
    for_all<2>([&](bool has_restarted, bool is_primary) {
      redis::ServerProgress seen;
      seen.run_id = has_restarted ? "new" : "former";
      seen.is_primary = is_primary;
      const auto mark = view != 0 ? std::optional(cluster::DataMark{view}) : std::nullopt;
      CHECK(!refusal_to_read_back(loss, seen, mark) == (!has_restarted && is_primary && view < 5));
    });
  }
}

TEST_CASE("a start notices another db, also where several backends share a server") {
  const auto with = [](const std::map<std::string, uint32_t>& databases) {
    config::Settings settings;
    config::PoolSettings& pool = settings.pools.emplace_back();
    pool.protocol = config::Protocol::kRedis;
    for (const auto& [name, db] : databases)
      pool.backends.push_back({.address = {.host = "h", .port = 1}, .name = name, .db = db});
    return settings;
  };
  const std::string former = databases_of(with({{"a", 0}, {"b", 1}}));
  CHECK_FALSE(changed_database(former, with({{"a", 0}, {"b", 1}, {"added", 2}})));
  CHECK_FALSE(changed_database(former, with({{"a", 0}})));
  CHECK_FALSE(changed_database(former, with({{"renamed", 1}})));
  CHECK(changed_database(former, with({{"a", 1}, {"b", 0}})));
  CHECK(changed_database(former, with({{"a", 0}, {"renamed", 2}})));
}

TEST_CASE("db = 0 hides only the databases that no other backend has") {
  config::Settings settings;
  for (const uint32_t db : {0, 2})
    settings.pools.emplace_back().backends.push_back(
        {.address = {.host = "h", .port = 1}, .db = db});
  CHECK(servers_with_db_zero(settings, settings.pools[1]).empty());
  std::vector<KeySample> samples = servers_with_db_zero(settings, settings.pools[0]);
  KeySample& sample = samples.at(0);
  sample.databases = {{0, 5}, {2, 5}};
  sample.has_run_select = true;
  CHECK_FALSE(judge_db_zero(samples));
  sample.databases[1] = 5;
  CHECK(judge_db_zero(samples).value_or(DbZeroVerdict{}).has_keys);
  for (const bool is_replica : {false, true}) {
    sample = {.is_replica = is_replica, .has_run_select = true};
    CHECK(judge_db_zero(samples).has_value() == !is_replica);
  }
}

TEST_CASE("a release overwrites a replica only if its primary has all of its data") {
  const ReleasedShard shard{.servers = {{}}, .primary_run_id = "primary", .view = 5};
  for (const uint32_t view : {0, 4, 5, 6}) {
    for_all<4>(
        [&](bool has_keys, bool is_replica, bool has_same_stream, bool has_primary_restarted) {
          const failover::ServerState primary{.run_id = has_primary_restarted ? "new" : "primary",
                                              .replid = "stream"};
          failover::ServerState replica{.keys = has_keys ? 1U : 0U,
                                        .is_replica = is_replica,
                                        .replid = has_same_stream ? "stream" : "other"};
          if (view != 0) replica.mark = {.view = view, .origin = kForeign};
          const bool may_have_more = has_primary_restarted || view == 0 || view == 6;
          const bool loses_keys = has_keys && may_have_more && !(is_replica && has_same_stream);
          CHECK(refusal_to_link(shard, replica, {primary}).has_value() == loses_keys);
          CHECK(refusal_to_link(shard, replica, {.seen = primary, .has_problem = true}));
          CHECK(refusal_to_link(shard, replica, {.seen = primary, .may_replicate = false}));
        });
  }
}

TEST_CASE("a release leaves a server alone that is foreign, loads, or has lost its role") {
  const cluster::Origin own{{7, 7}, cluster::PoolSerial{1}, "cache", "a"};
  for (const cluster::Origin& origin : {cluster::Origin(), own, kForeign}) {
    for_all<5>(
        [&](bool has_shards, bool is_primary, bool is_loading, bool is_replica, bool switches) {
          const failover::ServerState seen{.is_loading = is_loading,
                                           .mark = {.origin = origin},
                                           .is_replica = is_replica,
                                           .is_switching_over = switches};
          const bool has_lost_role = has_shards && (switches || (is_primary && is_replica));
          CHECK(refusal_to_release({.has_shards = has_shards}, {.origins = {own}}, is_primary, seen)
                    .has_value() == (origin == kForeign || is_loading || has_lost_role));
        });
  }
}

TEST_CASE("a release leaves a server of a shard alone that has refused a part of its poll") {
  failover::ServerState seen;
  seen.first_error = "GETRANGE";
  CHECK(refusal_to_release({.has_shards = true}, {}, false, seen) == "refuses GETRANGE");
}

TEST_CASE("a release needs plain values and settled shards, and spares the other pools' keys") {
  for_all<4>([](bool compresses, bool is_in_sync, bool force, bool is_shared) {
    cluster::ClusterMap map = cache_map();
    cluster::DefinePool store;
    store.spec.name = "store";
    store.spec.consistency = cluster::Consistency::kAll;
    store.backends = {{.name = "x", .address = "x:1", .shard = "x"},
                      {.name = "y", .address = "y:1", .shard = "x"}};
    done(map, store);
    if (is_shared) map.backends.begin()->second.spec.address = "x:1";
    if (is_in_sync) {
      map.pools.rbegin()->second.shards.front().replicas = {
          {{map.backends.rbegin()->first}, cluster::ReplicaStage::kInSync}};
    }
    config::Settings settings;
    settings.cluster.member = "one";
    config::PoolSettings& file = settings.pools.emplace_back();
    file.name = "store";
    file.backends.emplace_back().db = 3;
    if (compresses) file.compress_prefixes = {"text:"};
    OperatorRequest request;
    request.pool = "store";
    request.force = force;

    const auto plan = plan_release(request, map, settings);
    REQUIRE(plan.ok() == (!compresses && (is_in_sync || force)));
    if (!plan.ok()) return;
    REQUIRE(plan.value().shards.size() == 1);
    CHECK((plan.value().shards[0].servers[0].only_database == 3U) == is_shared);
  });
}

TEST_CASE("a release begins and ends only if --force has excused each server that fails") {
  const ReleaseReport::Problem first{"a:1", "a:1 is loading its data"};
  for_all<4>([&](bool force, bool fails_check, bool other_fails_later, bool is_late) {
    ReleaseReport check;
    if (fails_check) check.problems.push_back(first);
    CHECK(refusal_to_begin({.force = force}, check).has_value() == (fails_check && !force));
    ReleaseReport change{.problems = check.problems, .is_late = is_late};
    if (other_fails_later) change.problems.push_back({"b:1", "b:1 is still syncing"});
    CHECK(refusal_to_finish(check, change).has_value() == (other_fails_later || is_late));
  });
  CHECK(refusal_to_begin({}, {.problems = {first, {"b:1", "b:1 fails"}}}) ==
        "nothing was changed, because a:1 is loading its data; and b:1 fails; --force leaves such "
        "a server as it is");
}

TEST_CASE("a sweep begins only on a ring that owns its keys, and deletes only with a leader") {
  for_all<5>([](bool is_random, bool migrates, bool is_busy, bool deletes, bool has_leader) {
    cluster::ClusterMap map = cache_map();
    cluster::Pool& pool = map.pools.begin()->second;
    if (is_random) pool.spec.placement.distribution = ring::Distribution::kRandom;
    if (migrates) pool.migration.emplace();
    const auto served = std::make_shared<relay::PoolPlan>();
    served->name = pool.spec.name;
    relay::ServingPlan plan;
    plan.pools = {nullptr, served};
    const SweepSituation situation{deletes, has_leader, is_busy};
    const bool may_begin = !is_random && !migrates && !is_busy && (has_leader || !deletes);
    CHECK(pool_to_sweep(pool.spec.name, plan, map, situation).ok() == may_begin);
    CHECK(pool_to_sweep("", plan, map, situation).ok() == may_begin);
    CHECK_FALSE(pool_to_sweep("other", plan, map, situation).ok());
  });
}

TEST_CASE("a server is accepted only in the role that its INFO shows") {
  using enum RedisRole;
  const auto refusal = [](std::string_view info, RedisRole role) {
    return refusal_for(facts_in(redis::Info(info)), role);
  };
  for (const RedisRole role : {kPrimary, kReplica, kClusterNode, kSentinel, kShardServer}) {
    const bool is_plain = role != kClusterNode && role != kSentinel;
    CHECK(!refusal("role:master", role) == is_plain);
    CHECK(!refusal("role:slave", role) == (is_plain && role != kPrimary));
    CHECK(!refusal("min_slaves_good_slaves:0", role) == (is_plain && role != kPrimary));
    CHECK(!refusal("cluster_enabled:1", role) == (role == kClusterNode));
    CHECK(!refusal("sentinel_masters:0", role) == (role == kSentinel));
  }
}

TEST_CASE("a sweep deletes nothing on a server that may also be in use under another address") {
  for_all<5>(
      [](bool is_same_server, bool answers, bool other_answers, bool is_served, bool is_redis) {
        relay::BackendPlan server;
        server.host = "one";
        const auto other = std::make_shared<relay::BackendPlan>();
        other->host = "two";
        const std::string its = is_same_server ? "first" : "second";
        const auto identify = [&](const relay::BackendPlan& one) -> std::string {
          if (&one == &server) return answers ? "first" : "";
          return other_answers ? its : "";
        };
        // The map has no identity of a memcached.
        const ServerInUse use = is_served ? ServerInUse{.server = other, .has_keys = true}
                                          : ServerInUse{.run_id = is_redis ? its : ""};
        const auto protocol = is_redis ? cluster::Protocol::kRedis : cluster::Protocol::kMemcached;
        const bool are_both_known = answers && (is_served ? other_answers : is_redis);
        CHECK(!refusal_by_alias(server, {use}, protocol, identify) ==
              (are_both_known && !is_same_server));
      });
}

TEST_CASE("the hint for a server of another cluster tells if that cluster has fenced it") {
  const cluster::ClusterMap map = cache_map();
  const cluster::MarkCheck check = mark_check_of(map, map.backends.begin()->second);
  for (const uint32_t fence : {5U, 6U}) {
    uint32_t known_fence = 0;
    const std::string hint =
        check.judge(cluster::DataMark{5, fence, kForeign}, known_fence).refusal;
    CHECK(hint.ends_with("delete its key ~q:view"));
    CHECK((hint.find("its keys may be old") != std::string::npos) == (fence == 6));
  }
}

TEST_CASE("a sweep deletes nothing on a server that has the mark or only the keys of another") {
  const cluster::ClusterMap map = cache_map();
  const cluster::MarkCheck check = mark_check_of(map, map.backends.begin()->second);
  for_all<2>([&](bool is_checked, bool is_marked) {
    const auto mark =
        is_marked ? std::optional(cluster::DataMark{.origin = kForeign}) : std::nullopt;
    CHECK(refusal_by_mark(is_checked ? check : cluster::MarkCheck(), mark).has_value() ==
          is_marked);
  });
  for_all<3>([](bool has_many_keys, bool has_own_key, bool is_on_ring) {
    const uint64_t keys = has_many_keys ? 20 : 19;
    CHECK(refusal_by_sample({keys, keys - (has_own_key ? 1 : 0)}, is_on_ring).has_value() ==
          (has_many_keys && !has_own_key && is_on_ring));
  });
}

/// Server a:1 of pool "cache", whose ring gives all keys to server b:1, and one server of pool
/// "other". A test changes these before it asks for the finder of a:1.
struct SweptPool {
  SweptPool() {
    pool.name = "cache";
    pool.nodes = {1};
    pool.placement = ring::Placement::build({}, std::vector<ring::RingNode>{{"b", 1}});
    for (size_t i = 0; i < servers.size(); ++i) {
      servers[i].id = static_cast<cluster::BackendId>(i);
      servers[i].serial = cluster::BackendSerial{servers[i].id + 1};
      servers[i].host = servers[i].run_id = std::string(1, "abc"[i]);
      servers[i].port = 1;
    }
    servers[2].pool = 1;
  }

  OrphanFinder finder() const {
    const auto plan = std::make_shared<relay::ServingPlan>();
    plan->pools = {std::make_shared<relay::PoolPlan>(pool), std::make_shared<relay::PoolPlan>()};
    for (const relay::BackendPlan& server : servers)
      plan->backends.push_back(std::make_shared<relay::BackendPlan>(server));
    const std::vector<OrphanFinder> finders = OrphanFinder::of_pool(0, plan, plan, map, true);
    return finders.at(pool.shards.empty() ? 0 : 1);  // a replica follows its primary
  }

  cluster::ClusterMap map = cache_map();
  relay::PoolPlan pool;
  std::array<relay::BackendPlan, 3> servers{};
};

TEST_CASE("a sweep deletes nothing that another backend may use, or that has no owner") {
  for_all<5>([](bool has_same_address, bool has_same_database, bool has_same_run_id,
                bool is_in_unserved_pool, bool is_ring_empty) {
    SweptPool scene;
    relay::BackendPlan& other = scene.servers[2];
    if (has_same_address) other.host = "a";
    if (!has_same_database) other.database = 5;
    if (has_same_run_id) other.run_id = "a";
    if (is_in_unserved_pool)
      scene.map.backends[cluster::BackendSerial{9}] = scene.map.backends.begin()->second;
    if (is_ring_empty) scene.servers[1].serial = {};
    const OrphanFinder finder = scene.finder();
    const bool is_shared = has_same_address ? has_same_database : has_same_run_id;
    CHECK(finder.refusal("a").has_value() == (is_shared || is_in_unserved_pool || is_ring_empty));
    CHECK(finder.covers(5) == (!has_same_address || has_same_database));
  });
}

TEST_CASE("neither the keys of the cluster nor the copies on a replica are orphans") {
  SweptPool scene;
  OrphanCount counts;
  CHECK(scene.finder().count("key", counts));
  CHECK_FALSE(scene.finder().count(cluster::kViewKey, counts));
  CHECK_FALSE(scene.finder().count("~q:lease:key", counts));

  scene.pool.protocol = cluster::Protocol::kMemcached;
  scene.pool.shards = {{.primary = 1, .replicas = {0}}};
  CHECK_FALSE(scene.finder().count("key", counts));
}

TEST_CASE("the removal of a guard keeps the last library that a client has loaded") {
  const auto plain = [](int version) {
    return "#!lua name=l\nredis.call('GET','k" + std::to_string(version) + "')";
  };
  const auto guarded = [&](int version) {
    return redis::guarded_library({.hash_tag = "{}"}, plain(version));
  };
  REQUIRE(guarded(0) != plain(0));
  // Before each of the first three exchanges, a client may load or delete the library.
  for_all<4>([&](bool first, bool second, bool third, bool deletes) {
    const std::vector<bool> acts = {first, second, third};
    std::string stored = guarded(0);
    std::string wanted = plain(0);
    int exchanges = 0;
    renew_guard(stored, nullptr, [&](const std::string& code) {
      if (++exchanges <= 3 && acts[exchanges - 1]) {
        const bool is_deleted = deletes && exchanges == 1;
        stored = is_deleted ? "" : guarded(exchanges);
        wanted = is_deleted ? "" : plain(exchanges);
      }
      return std::exchange(stored, code);
    });
    CHECK(stored == wanted);
  });
}

}  // namespace
}  // namespace quorate::control::server_safety
