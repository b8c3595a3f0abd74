// The records of failovers in the map.
#include "consensus/cluster/cluster_codec.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::cluster {
namespace {

/// A pool "cache" whose one shard has the primary a and the replica b, which is in sync.
struct Pair {
  explicit Pair(Consistency consistency, const std::vector<PrefixRule>& prefixes = {},
                ClusterVersion version = 3) {
    done(map, RaiseVersion{version});
    done(map, DefinePool{{.name = "cache", .consistency = consistency, .prefixes = prefixes},
                         {{.name = "a", .address = "a:1"},
                          {.name = "b", .address = "b:1", .shard = "a"}}});
    lead(server("a"), "b");
  }

  const Pool& pool() const { return map.pools.begin()->second; }
  const Losses& losses() const { return pool().losses; }
  ShardServer server(const std::string& name) const { return {named(map, name), "run-" + name}; }

  void lead(const ShardServer& primary, const std::string& replica = "",
            bool is_failover_target = false) {
    Shard next = pool().shards.front();
    ++next.view;
    if (!is_failover_target) next.since = next.view;
    next.primary = primary;
    next.replicas.clear();
    if (!replica.empty()) next.replicas.push_back({server(replica), ReplicaStage::kInSync});
    next.failover_target = is_failover_target ? named(map, replica) : BackendSerial{};
    done(map, SetShard{pool().serial, next});
  }
  void restart(const std::string& run_id) {
    lead({pool().shards.front().primary.backend, run_id});
    done(map, note(LossStage::kEstimated, 0));
  }
  uint64_t incident() const { return newest_unacknowledged_loss(map, pool()); }
  NoteLoss note(LossStage stage, uint64_t writes) const {
    return {pool().serial, losses().count, {.stage = stage, .unix_seconds = 1, .writes = writes}};
  }

  ClusterMap map;
};

TEST_CASE(
    "the change that promotes a replica also records the loss, and holds the former primary") {
  Pair pair(Consistency::kAsync);
  CHECK(pair.losses().count == 0);
  pair.lead(pair.server("b"));
  REQUIRE(pair.losses().records.size() == 1);
  CHECK(pair.losses().records[0].cause == LossCause::kTakeover);
  CHECK(pair.losses().records[0].former_address == "a:1");
  CHECK(has_unread_writes(pair.pool(), pair.server("a")));
  CHECK_FALSE(has_unread_writes(pair.pool(), {named(pair.map, "a"), "restarted"}));
  CHECK(decode_map(encode(pair.map)).value() == pair.map);
}

TEST_CASE("a count replaces the estimate, is added once, and ends the hold") {
  Pair pair(Consistency::kAsync);
  pair.lead(pair.server("b"));
  done(pair.map, pair.note(LossStage::kUnread, 90));
  CHECK(pair.losses().estimated_writes == 90);
  CHECK(has_unread_writes(pair.pool(), pair.server("a")));
  CHECK(refused(pair.map, pair.note(LossStage::kHarmless, 0)) == RefusalKind::kConflict);
  done(pair.map, pair.note(LossStage::kCounted, 100));
  for (const LossStage stage : {LossStage::kUnread, LossStage::kEstimated, LossStage::kCounted}) {
    CHECK(refused(pair.map, pair.note(stage, 100)) == RefusalKind::kConflict);
  }
  CHECK(pair.losses().estimated_writes == 0);
  CHECK(pair.losses().counted_writes == 100);
  CHECK_FALSE(has_unread_writes(pair.pool(), pair.server("a")));
}

TEST_CASE("a server that is primary again after it was a replica leaves a record without a size") {
  Pair pair(Consistency::kAll);
  pair.lead(pair.server("a"));
  REQUIRE(pair.losses().records.size() == 1);
  CHECK(pair.losses().records[0].cause == LossCause::kDemotion);
  CHECK_FALSE(pair.losses().records[0].findings.has_size);
}

TEST_CASE("all can lose writes at a server that is the primary again before it was fenced") {
  Pair pair(Consistency::kAll);
  Shard next = pair.pool().shards.front();
  next.managed = {{pair.server("a"), "a:1", {}}, {pair.server("b"), "b:1", {}}};
  done(pair.map, SetShard{pair.pool().serial, next});
  pair.lead(pair.server("b"));
  CHECK_FALSE(pair.pool().shards.front().is_fencing);
  pair.lead(pair.server("a"), "b");
  pair.lead(pair.server("b"));
  CHECK(pair.losses().records.back().findings.stage != LossStage::kHarmless);
}

TEST_CASE("a planned handover leaves no record") {
  Pair pair(Consistency::kAsync);
  pair.lead(pair.server("a"), "b", true);
  pair.lead(pair.server("b"), "a");
  CHECK(pair.losses().count == 0);
}

TEST_CASE("all loses nothing in a takeover, but can with a restart or a primary that is given up") {
  Pair pair(Consistency::kAll);
  pair.lead(pair.server("b"));
  CHECK(pair.losses().records.back().findings.stage == LossStage::kHarmless);
  CHECK_FALSE(has_unread_writes(pair.pool(), pair.server("a")));
  pair.lead({named(pair.map, "b"), "restarted"});
  CHECK(pair.losses().records.back().cause == LossCause::kRestart);
  CHECK(pair.losses().records.back().findings.stage == LossStage::kNew);
  pair.lead({named(pair.map, "a"), ""});
  pair.lead(pair.server("a"));
  CHECK(pair.losses().records.back().cause == LossCause::kGivenUp);
  CHECK(pair.losses().count == 3);
}

TEST_CASE("all can lose the writes of a prefix that is async") {
  Pair pair(Consistency::kAll, {{"tmp:", Consistency::kAsync}});
  pair.lead(pair.server("b"));
  CHECK(has_unread_writes(pair.pool(), pair.server("a")));
}

TEST_CASE("the records are bounded, and one that waits for its server goes last") {
  Pair pair(Consistency::kAsync);
  pair.lead(pair.server("b"));
  for (int restart = 0; restart < 40; ++restart) {
    pair.lead({named(pair.map, "b"), std::to_string(restart)});
    done(pair.map, pair.note(LossStage::kEstimated, 2));
  }
  CHECK(pair.losses().records.size() == kLossesKept);
  CHECK(pair.losses().count == 41);
  CHECK(pair.losses().estimated_writes == 80);
  CHECK(has_unread_writes(pair.pool(), pair.server("a")));
}

TEST_CASE("a takeover is no incident, and a shard that goes on from its files is one") {
  for (const Consistency mode : {Consistency::kAsync, Consistency::kAll}) {
    Pair pair(mode, {}, 4);
    pair.lead(pair.server("b"));
    CHECK(pair.incident() == 0);
    pair.lead({named(pair.map, "b"), "restarted"});
    CHECK(pair.incident() == 2);
  }
}

TEST_CASE(
    "a takeover before the fence is an incident for keys that wait, until it is counted as "
    "nothing") {
  Pair pair(Consistency::kAsync, {{"money:", Consistency::kAll}}, 4);
  Shard next = pair.pool().shards.front();
  next.is_fencing = true;
  done(pair.map, SetShard{pair.pool().serial, next});
  pair.lead(pair.server("b"));
  CHECK(pair.incident() == 1);
  done(pair.map, pair.note(LossStage::kCounted, 0));
  CHECK(pair.incident() == 0);
}

TEST_CASE("an acknowledgement ends no newer loss, and none that is still to come") {
  Pair pair(Consistency::kAll, {}, 4);
  pair.restart("1");
  pair.restart("2");
  CHECK(refused(pair.map, AcknowledgeLosses{pair.pool().serial, 3}) == RefusalKind::kNotFound);
  done(pair.map, AcknowledgeLosses{pair.pool().serial, 1});
  CHECK(pair.incident() == 2);
  done(pair.map, AcknowledgeLosses{pair.pool().serial, 2});
  done(pair.map, AcknowledgeLosses{pair.pool().serial, 1});
  CHECK(pair.incident() == 0);
}

TEST_CASE("an incident outlives its record") {
  Pair pair(Consistency::kAll, {}, 4);
  pair.restart("0");
  for (size_t turn = 1; turn <= kLossesKept; ++turn) {
    pair.lead({named(pair.map, "a"), std::to_string(turn)});
    done(pair.map, pair.note(LossStage::kCounted, 0));
  }
  CHECK(pair.losses().records.front().number == 2);
  CHECK(pair.incident() == 1);
  CHECK(decode_map(encode(pair.map)).value() == pair.map);
  done(pair.map, AcknowledgeLosses{pair.pool().serial, 1});
  CHECK(pair.incident() == 0);
}

TEST_CASE("losses before cluster version 4 are no incidents, also after the raise") {
  Pair pair(Consistency::kAll);
  for (size_t turn = 0; turn <= kLossesKept; ++turn) pair.restart(std::to_string(turn));
  CHECK(pair.incident() == 0);
  CHECK(decode_map(encode(pair.map)).value() == pair.map);
  done(pair.map, RaiseVersion{4});
  CHECK(pair.incident() == 0);
  pair.restart("later");
  CHECK(pair.incident() == kLossesKept + 2);
}

}  // namespace
}  // namespace quorate::cluster
