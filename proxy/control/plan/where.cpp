#include "proxy/control/plan/where.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/shard_name.h"

namespace quorate::control {

namespace {

using Json = nlohmann::ordered_json;

/// A larger ring is not built for a question, because the control loop would stand still.
constexpr uint64_t kMaxPointsToBuild = 250'000;

/// `outcome`: "served", "moves", "fails", or "unknown" if the servers decide.
Json fate(const char* outcome, std::string text, const std::string& to = {}) {
  Json json = {{"outcome", outcome}, {"text", std::move(text)}};
  if (!to.empty()) json["to"] = to;
  return json;
}

/// Describes one key in the pool that has the key.
class KeyPlace {
 public:
  KeyPlace(const relay::ServingPlan& plan, const cluster::ClusterMap& map, const Failing& failing,
           const relay::PoolPlan& pool, std::string_view key)
      : plan_(plan), map_(map), failing_(failing), pool_(pool), key_(key) {}

  void describe(Json& json) const {
    const ring::Explanation how = pool_.placement.explain(key_);
    json["hashed"] = how.hashed;
    json["epoch"] = pool_.epoch;
    if (pool_.replica_table != nullptr) return describe_slot(json);
    if (!how.node) {
      json["remark"] = "The distribution is random: each command goes to any backend.";
      return;
    }
    if (pool_.by_slot) json["slot"] = ring::redis_cluster_slot(key_);
    if (backend(pool_.nodes[*how.node]).is_placeholder()) {
      json["remark"] = "No backend serves this key now.";
    } else if (pool_.follows_servers) {
      describe_discovered(*how.node, json);
    } else if (!pool_.shards.empty()) {
      describe_shard(*how.node, json);
    } else {
      describe_single(*how.node, json);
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

  Json holder(const cluster::Backend& server, const std::string& place, const char* role,
              Json if_dead) const {
    const bool fails = server.state == cluster::BackendState::kUp && is_gone(server);
    return {{"address", server.spec.address},
            {"name", server.spec.name},
            {"zone", server.spec.zone},
            {"state", fails ? "failing" : to_string(server.state)},
            {"place", place},
            {"role", role},
            {"if_dead", std::move(if_dead)}};
  }

  void describe_single(uint32_t member, Json& json) const {
    const cluster::Backend& server = agreed(pool_.nodes[member]);
    const auto replaced = map_.backends.find(server.stands_in_for);
    const bool is_spare = replaced != map_.backends.end();
    json["holders"].push_back(holder(server, (is_spare ? replaced->second : server).spec.name,
                                     is_spare ? "spare" : "only copy", without_copy(server)));
  }

  void describe_shard(uint32_t member, Json& json) const {
    const cluster::Backend& primary = agreed(pool_.nodes[member]);
    const cluster::Shard& shard = *shard_of(map_, primary);
    json["shard"] = cluster::shown_shard_name(shard.name);
    json["consistency"] = pool_.holds_reply_for(key_)  ? "all"
                          : pool_.has_shard_replicas() ? "async"
                                                       : "none";
    json["holders"].push_back(
        holder(primary, cluster::shown_shard_name(shard.name), "primary", without(shard, primary)));
    for (const cluster::ShardReplica& replica : shard.replicas) {
      const bool counts = replica.stage == cluster::ReplicaStage::kInSync;
      json["holders"].push_back(
          holder(map_.backends.at(replica.server.backend), cluster::shown_shard_name(shard.name),
                 counts ? "replica" : "joining replica",
                 !is_gone(primary) ? fate("served", "The key stays on the primary.")
                                   : fate("unknown", "The primary is gone, too.")));
    }
  }

  /// Returns what happens to the key when the primary of its shard dies.
  Json without(const cluster::Shard& shard, const cluster::Backend& primary) const {
    std::vector<std::string> candidates;
    for (const cluster::ShardReplica& replica : shard.replicas) {
      const cluster::Backend& server = map_.backends.at(replica.server.backend);
      if (replica.stage == cluster::ReplicaStage::kInSync && !is_gone(server)) {
        candidates.push_back(server.spec.address);
      }
    }
    if (candidates.empty() || !pool_.has_shard_replicas()) return without_copy(primary);
    return fate("served",
                fmt::format("{} is promoted. {}", fmt::join(candidates, " or "),
                            pool_.holds_reply_for(key_) ? "No acknowledged write is lost."
                                                        : "The last writes may be lost."),
                candidates.size() == 1 ? candidates.front() : "");
  }

  /// Returns what happens to the key when the server of its only copy dies.
  Json without_copy(const cluster::Backend& server) const {
    constexpr std::string_view kFails = "Commands for the key fail until the server is back";
    if (server.state == cluster::BackendState::kEjected) {
      return fate("fails", fmt::format("The server is ejected. {}.", kFails));
    }
    if (map_.pools.at(server.pool).spec.on_eject == cluster::OnEject::kKeep) {
      return fate("fails", fmt::format("{} (on_eject = \"keep\").", kFails));
    }
    cluster::ClusterMap after = map_;
    const auto ejected =
        cluster::apply(after, after.index + 1,
                       cluster::EjectBackend{
                           server.serial, cluster::Cause::kEvidence, false, {raft::MemberId{1}}});
    if (!ejected.ok()) {
      return fate("fails",
                  fmt::format("{}. The server is not ejected: {}.", kFails, ejected.error().text));
    }
    return place_in(view_of(after, after.pools.at(server.pool)), kFails);
  }

  Json place_in(const cluster::PoolView& view, std::string_view fails) const {
    std::vector<ring::RingNode> nodes;
    uint64_t points = 0;
    for (const cluster::BackendView& one : view.nodes) {
      nodes.push_back(one.node);
      points += uint64_t{one.node.weight} * view.spec.points;
    }
    if (view.spec.distribution == ring::Distribution::kRing && points > kMaxPointsToBuild) {
      return fate("unknown", "The ring has too many points to work this out in passing.");
    }
    const ring::Placement placement = ring::Placement::build(view.spec, nodes);
    const auto member = placement.explain(key_).node;
    if (!member || view.nodes[*member].refuses) {
      return fate("fails", fmt::format("{}: no other server is free to take the key.", fails));
    }
    const cluster::BackendView& next = view.nodes[*member];
    const bool is_spare = next.server != next.serial;
    return fate("moves",
                fmt::format("The key goes to {}{}, without its value.",
                            is_spare ? "the spare " : "", next.address),
                next.address);
  }

  void describe_discovered(uint32_t member, Json& json) const {
    const relay::BackendPlan& primary = backend(pool_.nodes[member]);
    const auto add = [&](const relay::BackendPlan& server, const char* role, Json if_dead) {
      cluster::Backend found;
      found.serial = server.serial;
      found.spec.name = found.spec.address = server.label;
      json["holders"].push_back(holder(found, primary.name, role, std::move(if_dead)));
    };
    add(primary, "primary",
        fate("unknown",
             fmt::format("{} decides whether a replica takes over. The proxy uses the new primary.",
                         pool_.by_slot ? "Redis Cluster" : "Sentinel")));
    for (const cluster::BackendId replica : pool_.replicas[member]) {
      add(backend(replica), "replica", fate("served", "The key stays on the primary."));
    }
  }

  void describe_slot(Json& json) const {
    const cluster::ReplicaTable& table = *pool_.replica_table;
    const uint16_t number = table.slot_of(key_);
    const cluster::SlotView& slot = table.slot(number);
    json["slot"] = number;
    if (const auto* owner = table.find_session(slot.owner)) json["owner"] = owner->name;
    std::vector<cluster::BackendIndex> listed;
    for (const cluster::ReplicaList* replica_set : {&slot.replica_set, &slot.next}) {
      for (const cluster::ReplicaList::Place& place : replica_set->all()) {
        if (place.backend == cluster::kNobody || std::ranges::count(listed, place.backend) > 0) {
          continue;
        }
        listed.push_back(place.backend);
        const cluster::Backend& server = map_.backends.at(table.backends()[place.backend].serial);
        json["holders"].push_back(holder(
            server, server.spec.name, replica_set == &slot.replica_set ? "copy" : "arriving copy",
            without(slot, place.backend)));
      }
    }
    if (listed.empty()) json["remark"] = "No backend holds the slot of this key now.";
  }

  /// Returns what happens to the key when one replica of its slot dies.
  Json without(const cluster::SlotView& slot, cluster::BackendIndex dead) const {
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
      return fate("fails", copies + ", which is no majority: commands for the key are refused.");
    }
    if (slot.next.count > 0 && left_of(slot.next) < slot.next.majority()) {
      return fate("unknown", copies +
                                 ", but the slot is moving, and its new servers would have "
                                 "no majority.");
    }
    return fate("served", copies + ". The key stays where it is, and no write is lost.");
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
  Json json = {{"pool", is_sent_on ? rule->pool : asked.name}, {"key", key}};
  if (rule != nullptr) json["prefix"] = rule->prefix;
  if (is_sent_on) json["by_rule_of"] = asked.name;
  json["holders"] = Json::array();
  if (is_sent_on && rule->refuser) {
    json["remark"] = "This proxy does not serve that pool, so commands for the key fail.";
  } else {
    const relay::PoolPlan& pool = is_sent_on ? *plan.pools[rule->target_pool] : asked;
    json["consistency"] = to_string(pool.consistency);
    KeyPlace(plan, map, failing, pool, key).describe(json);
  }
  return json.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace quorate::control
