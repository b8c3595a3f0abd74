#include "proxy/control/api/where.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/shard_name.h"
#include "proxy/common/json_fields.h"

namespace quorate::control {

namespace {

/// A larger ring is not built for a question, because the control loop would stand still.
constexpr uint64_t kMaxPointsToBuild = 250'000;

/// What happens to a key when one of its servers dies.
struct KeyFate {
  /// The outcome is unknown if the servers decide.
  enum Outcome : uint8_t { kServed, kMoves, kFails, kUnknown };

  Outcome outcome;
  std::string text;
  std::string to{};

  JSON_FIELDS(outcome, text, omit_empty(to))
};
JSON_NAMES(KeyFate::Outcome, "served", "moves", "fails", "unknown")

struct KeyHolder {
  std::string address;
  std::string name;
  std::string zone;
  std::string state;
  std::string place;
  std::string role;
  KeyFate if_dead;

  JSON_FIELDS(address, name, zone, state, place, role, if_dead)
};

struct WhereReply {
  std::string pool;
  std::string key;
  std::optional<std::string> prefix{};
  std::string by_rule_of{};
  std::vector<KeyHolder> holders{};
  std::string consistency{};
  std::optional<std::string> hashed{};
  std::optional<uint64_t> epoch{};
  std::optional<uint16_t> slot{};
  std::optional<std::string> owner{};
  std::string shard{};
  std::string remark{};

  JSON_FIELDS(pool, key, omit_empty(prefix), omit_empty(by_rule_of), holders,
              omit_empty(consistency), omit_empty(hashed), omit_empty(epoch), omit_empty(slot),
              omit_empty(owner), omit_empty(shard), omit_empty(remark))
};

/// Describes one key in the pool that has the key.
class KeyPlace {
 public:
  KeyPlace(const relay::ServingPlan& plan, const cluster::ClusterMap& map, const Failing& failing,
           const relay::PoolPlan& pool, std::string_view key)
      : plan_(plan), map_(map), failing_(failing), pool_(pool), key_(key) {}

  void describe(WhereReply& reply) const {
    const ring::Explanation how = pool_.placement.explain(key_);
    if (pool_.placement.spec().is_sharded(key_)) {
      reply.hashed = how.hashed;
    } else {
      reply.remark = "The key is outside sharded_prefixes, so the default shard has it.";
    }
    reply.epoch = pool_.epoch;
    if (pool_.replica_table != nullptr) return describe_slot(reply);
    if (!how.node) {
      reply.remark = "The distribution is random: each command goes to any backend.";
      return;
    }
    if (pool_.by_slot) reply.slot = ring::redis_cluster_slot(key_);
    if (backend(pool_.nodes[*how.node]).is_placeholder()) {
      reply.remark = "No backend serves this key now.";
    } else if (pool_.follows_servers) {
      describe_discovered(*how.node, reply);
    } else if (!pool_.shards.empty()) {
      describe_shard(*how.node, reply);
    } else {
      describe_single(*how.node, reply);
    }
  }

 private:
  const relay::BackendPlan& backend(cluster::BackendId id) const { return *plan_.backends[id]; }
  const cluster::Backend& agreed(cluster::BackendId id) const {
    return map_.backends.at(backend(id).serial);
  }

  bool is_gone(const cluster::Backend& server) const {
    return server.state == cluster::BackendState::kEjected || failing_.contains(server.serial);
  }

  KeyHolder holder(const cluster::Backend& server, const std::string& place, const char* role,
                   KeyFate if_dead) const {
    const bool fails = server.state == cluster::BackendState::kUp && is_gone(server);
    return {.address = server.spec.address,
            .name = server.spec.name,
            .zone = server.spec.zone,
            .state = fails ? "failing" : to_string(server.state),
            .place = place,
            .role = role,
            .if_dead = std::move(if_dead)};
  }

  void describe_single(uint32_t member, WhereReply& reply) const {
    const cluster::Backend& server = agreed(pool_.nodes[member]);
    const auto replaced = map_.backends.find(server.stands_in_for);
    const bool is_spare = replaced != map_.backends.end();
    reply.holders.push_back(holder(server, (is_spare ? replaced->second : server).spec.name,
                                   is_spare ? "spare" : "only copy", without_copy(server)));
  }

  void describe_shard(uint32_t member, WhereReply& reply) const {
    const cluster::Backend& primary = agreed(pool_.nodes[member]);
    const cluster::Shard& shard = *shard_of(map_, primary);
    reply.shard = cluster::shown_shard_name(map_.pools.at(primary.pool), shard.name);
    reply.consistency = pool_.holds_reply_for(key_)  ? "all"
                        : pool_.has_shard_replicas() ? "async"
                                                     : "none";
    reply.holders.push_back(holder(primary, reply.shard, "primary", without(shard, primary)));
    for (const cluster::ShardReplica& replica : shard.replicas) {
      const bool counts = replica.stage == cluster::ReplicaStage::kInSync;
      reply.holders.push_back(
          holder(map_.backends.at(replica.server.backend), reply.shard,
                 counts ? "replica" : "joining replica",
                 !is_gone(primary) ? KeyFate{KeyFate::kServed, "The key stays on the primary."}
                                   : KeyFate{KeyFate::kUnknown, "The primary is gone, too."}));
    }
  }

  /// Returns what happens to the key when the primary of its shard dies.
  KeyFate without(const cluster::Shard& shard, const cluster::Backend& primary) const {
    std::vector<std::string> candidates;
    for (const cluster::ShardReplica& replica : shard.replicas) {
      const cluster::Backend& server = map_.backends.at(replica.server.backend);
      if (replica.stage == cluster::ReplicaStage::kInSync && !is_gone(server)) {
        candidates.push_back(server.spec.address);
      }
    }
    if (candidates.empty() || !pool_.has_shard_replicas()) return without_copy(primary);
    return {KeyFate::kServed,
            fmt::format("{} is promoted. {}", fmt::join(candidates, " or "),
                        pool_.holds_reply_for(key_) ? "No acknowledged write is lost."
                                                    : "The last writes may be lost."),
            candidates.size() == 1 ? candidates.front() : ""};
  }

  /// Returns what happens to the key when the server of its only copy dies.
  KeyFate without_copy(const cluster::Backend& server) const {
    constexpr std::string_view kFails = "Commands for the key fail until the server is back";
    if (server.state == cluster::BackendState::kEjected) {
      return {KeyFate::kFails, fmt::format("The server is ejected. {}.", kFails)};
    }
    if (map_.pools.at(server.pool).spec.on_eject == cluster::OnEject::kKeep) {
      return {KeyFate::kFails, fmt::format("{} (on_eject = \"keep\").", kFails)};
    }
    cluster::ClusterMap after = map_;
    const auto ejected =
        cluster::apply(after, after.index + 1,
                       cluster::EjectBackend{
                           server.serial, cluster::Cause::kEvidence, false, {raft::MemberId{1}}});
    if (!ejected.ok()) {
      return {KeyFate::kFails,
              fmt::format("{}. The server is not ejected: {}.", kFails, ejected.error().text)};
    }
    return place_in(view_of(after, after.pools.at(server.pool)), kFails);
  }

  KeyFate place_in(const cluster::PoolView& view, std::string_view fails) const {
    std::vector<ring::RingNode> nodes;
    uint64_t points = 0;
    for (const cluster::BackendView& one : view.nodes) {
      nodes.push_back(one.node);
      points += uint64_t{one.node.weight} * view.spec.points;
    }
    if (view.spec.distribution == ring::Distribution::kRing && points > kMaxPointsToBuild) {
      return {KeyFate::kUnknown, "The ring has too many points to work this out in passing."};
    }
    const ring::Placement placement = ring::Placement::build(view.spec, nodes);
    const auto member = placement.explain(key_).node;
    if (!member || view.nodes[*member].refuses) {
      return {KeyFate::kFails, fmt::format("{}: no other server is free to take the key.", fails)};
    }
    const cluster::BackendView& next = view.nodes[*member];
    const bool is_spare = next.server != next.serial;
    return {KeyFate::kMoves,
            fmt::format("The key goes to {}{}, without its value.", is_spare ? "the spare " : "",
                        next.address),
            next.address};
  }

  void describe_discovered(uint32_t member, WhereReply& reply) const {
    const relay::BackendPlan& primary = backend(pool_.nodes[member]);
    const auto add = [&](const relay::BackendPlan& server, const char* role, KeyFate if_dead) {
      cluster::Backend found;
      found.serial = server.serial;
      found.spec.name = found.spec.address = server.label;
      reply.holders.push_back(holder(found, primary.name, role, std::move(if_dead)));
    };
    add(primary, "primary",
        {KeyFate::kUnknown,
         fmt::format("{} decides whether a replica takes over. The proxy uses the new primary.",
                     pool_.by_slot ? "Redis Cluster" : "Sentinel")});
    for (const cluster::BackendId replica : pool_.replicas[member]) {
      add(backend(replica), "replica", {KeyFate::kServed, "The key stays on the primary."});
    }
  }

  void describe_slot(WhereReply& reply) const {
    const cluster::ReplicaTable& table = *pool_.replica_table;
    const uint16_t number = table.slot_of(key_);
    const cluster::SlotView& slot = table.slot(number);
    reply.slot = number;
    if (const auto* owner = table.find_session(slot.owner)) reply.owner = owner->name;
    std::vector<cluster::BackendIndex> listed;
    for (const cluster::ReplicaList* replica_set : {&slot.replica_set, &slot.next}) {
      for (const cluster::ReplicaList::Place& place : replica_set->all()) {
        if (place.backend == cluster::kNobody || std::ranges::contains(listed, place.backend)) {
          continue;
        }
        listed.push_back(place.backend);
        const cluster::Backend& server = map_.backends.at(table.backends()[place.backend].serial);
        reply.holders.push_back(holder(server, server.spec.name,
                                       replica_set == &slot.replica_set ? "copy" : "arriving copy",
                                       without(slot, place.backend)));
      }
    }
    if (listed.empty()) reply.remark = "No backend holds the slot of this key now.";
  }

  /// Returns what happens to the key when one replica of its slot dies.
  KeyFate without(const cluster::SlotView& slot, cluster::BackendIndex dead) const {
    const auto left_of = [&](const cluster::ReplicaList& replica_set) {
      return static_cast<uint32_t>(std::ranges::count_if(replica_set.all(), [&](const auto& place) {
        if (place.backend == cluster::kNobody || place.backend == dead) return false;
        const cluster::ReplicaBackend& server = pool_.replica_table->backends()[place.backend];
        return server.admitted() && !is_gone(map_.backends.at(server.serial));
      }));
    };
    const uint32_t left = left_of(slot.replica_set);
    const std::string copies = fmt::format("{} of {} copies {} left", left, slot.replica_set.count,
                                           left == 1 ? "is" : "are");
    if (left < slot.replica_set.majority()) {
      return {KeyFate::kFails,
              copies + ", which is no majority: commands for the key are refused."};
    }
    if (slot.next.count > 0 && left_of(slot.next) < slot.next.majority()) {
      return {KeyFate::kUnknown, copies +
                                     ", but the slot is moving, and its new servers would have "
                                     "no majority."};
    }
    return {KeyFate::kServed, copies + ". The key stays where it is, and no write is lost."};
  }

  const relay::ServingPlan& plan_;
  const cluster::ClusterMap& map_;
  const Failing& failing_;
  const relay::PoolPlan& pool_;
  std::string_view key_;
};

}  // namespace

std::string where_json(const relay::ServingPlan& plan, const cluster::ClusterMap& map,
                       const Failing& failing, const relay::PoolPlan& asked, std::string_view key) {
  const relay::PrefixPlan* rule = cluster::rule_for(asked.prefixes, key);
  const bool is_sent_on = rule != nullptr && !rule->pool.empty();
  WhereReply reply{.pool = is_sent_on ? rule->pool : asked.name, .key = std::string(key)};
  if (rule != nullptr) reply.prefix = rule->prefix;
  if (is_sent_on) reply.by_rule_of = asked.name;
  if (is_sent_on && rule->refuser) {
    reply.remark = "This proxy does not serve that pool, so commands for the key fail.";
  } else {
    const relay::PoolPlan& pool = is_sent_on ? *plan.pools[rule->target_pool] : asked;
    reply.consistency = to_string(pool.consistency);
    KeyPlace(plan, map, failing, pool, key).describe(reply);
  }
  return common::write_json(reply, 2) + "\n";
}

}  // namespace quorate::control
