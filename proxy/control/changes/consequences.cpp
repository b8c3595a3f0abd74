#include "proxy/control/changes/consequences.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "consensus/cluster/slot_targets.h"
#include "proxy/control/plan/agreed_settings.h"

namespace quorate::control {

namespace {

constexpr size_t kComparedKeys = 20'000;

/// What decides the owner of a key: its shard, or else its server.
struct Ownership {
  ring::PlacementSpec spec{};
  std::vector<ring::RingNode> nodes{};
  std::vector<std::string> owners{};  ///< one for each node

  bool operator==(const Ownership&) const = default;
};

Ownership ownership_of(const cluster::ClusterMap& map, cluster::PoolSerial serial) {
  const auto pool = map.pools.find(serial);
  if (pool == map.pools.end()) return {};
  const cluster::PoolView view = cluster::view_of(map, pool->second);
  Ownership ownership{view.spec};
  for (const cluster::BackendView& one : view.nodes) {
    ownership.nodes.push_back(one.node);
    ownership.owners.push_back(pool->second.shards.empty() ? map.backends.at(one.server).spec.name
                                                           : one.node.name);
  }
  return ownership;
}

std::vector<std::string> sampled_owners(const Ownership& ownership) {
  if (ownership.nodes.empty()) return {};
  const auto placement = ring::Placement::build(ownership.spec, ownership.nodes);
  if (placement.empty()) return {};
  std::vector<std::string> owners;
  for (size_t i = 0; i < kComparedKeys; ++i) {
    const auto node = placement.explain(ownership.spec.sample_key(i)).node;
    if (!node) return {};
    owners.push_back(ownership.owners[*node]);
  }
  return owners;
}

/// Returns the share of the pool's keys that get another server, from 0 to 1.
double moved_share(const cluster::ClusterMap& before, const cluster::ClusterMap& after,
                   cluster::PoolSerial pool) {
  const Ownership former = ownership_of(before, pool);
  const Ownership next = ownership_of(after, pool);
  // Only the servers know how many keys each prefix has.
  if (former == next || former.spec.sharded_prefixes != next.spec.sharded_prefixes) return 0;
  const auto was = sampled_owners(former);
  const auto is = sampled_owners(next);
  if (was.empty() || is.empty()) return was.size() == is.size() ? 0 : 1;
  size_t moved = 0;
  for (size_t i = 0; i < was.size(); ++i) moved += was[i] != is[i] ? 1 : 0;
  return static_cast<double>(moved) / static_cast<double>(was.size());
}

/// Numbers of recovered slots, by the replicas that are left.
struct RecoveredSlots {
  uint32_t with_majority = 0;
  uint32_t with_minority = 0;
  uint32_t empty = 0;
};

RecoveredSlots count_recovered(const cluster::Pool& before, const cluster::Pool& after) {
  RecoveredSlots slots;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const cluster::SlotRun& was = cluster::run_of(before, slot);
    const cluster::SlotRun& is = cluster::run_of(after, slot);
    if (is.configuration == was.configuration) continue;
    bool has_majority = true;
    bool is_any_left = false;
    for (const uint16_t set : {was.replica_set, was.next}) {
      if (set == cluster::SlotRun::kNowhere) continue;
      const cluster::SlotReplicas& replica_set = before.replica_sets[set];
      const auto left = std::ranges::count_if(replica_set.all(), [&](const auto& place) {
        const auto holder =
            place.backend != cluster::BackendSerial{} ? place.backend : place.former;
        const bool is_move_target =
            is.next != cluster::SlotRun::kNowhere && after.replica_sets[is.next].contains(holder);
        return holder != cluster::BackendSerial{} &&
               (after.replica_sets[is.replica_set].contains(holder) || is_move_target);
      });
      is_any_left = is_any_left || left > 0;
      has_majority = has_majority && left > replica_set.count / 2;
    }
    ++(!is_any_left ? slots.empty : has_majority ? slots.with_majority : slots.with_minority);
  }
  return slots;
}

}  // namespace

std::optional<std::string> describe_moved_keys(const cluster::ClusterMap& before,
                                               const cluster::ClusterMap& after,
                                               cluster::PoolSerial pool) {
  const double share = moved_share(before, after, pool);
  if (share == 0) return std::nullopt;
  const cluster::PoolSpec& spec = before.pools.at(pool).spec;
  return fmt::format("moves {:.1f} % of the {}keys of pool {}", share * 100,
                     spec.placement.shards_all_keys() ? "" : "sharded ", spec.name);
}

std::optional<std::string> describe_copies(const cluster::ClusterMap& before,
                                           const cluster::ClusterMap& after,
                                           const cluster::Pool& pool) {
  const auto was = cluster::places_of_slots(before, pool);
  const auto is = cluster::places_of_slots(after, after.pools.at(pool.serial));
  if (was == is) return std::nullopt;
  size_t places = 0;
  size_t moved = 0;
  for (size_t slot = 0; slot < is.size(); ++slot) {
    places += is[slot].size();
    for (const cluster::BackendSerial one : is[slot]) {
      moved += std::ranges::binary_search(was[slot], one) ? 0 : 1;
    }
  }
  const double share = places == 0 ? 0 : static_cast<double>(moved) / static_cast<double>(places);
  return fmt::format("copies {:.1f} % of the data of pool {}", share * 100, pool.spec.name);
}

std::string describe_rule_changes(const cluster::PoolSpec& before, const cluster::PoolSpec& after) {
  std::string text;
  const auto compare = [&text](const std::string& key, const std::string& was,
                               const std::string& is) {
    if (was != is)
      text += fmt::format("{}{} from {} to {}", text.empty() ? "" : ", ", key, was, is);
  };
  compare("consistency", to_string(before.consistency), to_string(after.consistency));
  for (const AgreedSetting& setting : agreed_settings_by_position()) {
    compare(setting.api_name(), plain_text(setting.members.get(before)),
            plain_text(setting.members.get(after)));
  }
  return text;
}

bool has_replicas_to_release(const cluster::Pool& pool) {
  return pool.spec.protocol == cluster::Protocol::kRedis &&
         has_shard_replicas(pool.spec.consistency) &&
         std::ranges::any_of(pool.shards, &cluster::Shard::is_open);
}

std::vector<std::string> describe_consistency(const cluster::ClusterMap& map,
                                              const cluster::Pool& pool,
                                              cluster::Consistency next) {
  if (next == pool.spec.consistency) return {};
  if (!has_shard_replicas(next)) {
    std::vector<std::string> lines = {
        "the primaries keep their data and go on; no server replicates, and no shard fails over"};
    if (has_replicas_to_release(pool)) {
      lines.push_back(fmt::format(
          "the replicas are first fenced and released, and keep their keys; until then the pool "
          "stays \"{}\", with one copy",
          to_string(pool.spec.consistency)));
    }
    return lines;
  }
  std::vector<std::string> lines = {
      next == cluster::Consistency::kAll
          ? "replies wait until the replicas have the write; no key moves"
          : "replies do not wait for replicas, so a failover may lose the last writes; no key "
            "moves"};
  if (pool.spec.protocol == cluster::Protocol::kMemcached) {
    lines = {"the primaries keep their items; every other server of a shard is emptied"};
  } else if (!has_shard_replicas(pool.spec.consistency)) {
    lines.emplace_back(
        "stop each proxy that is cut off from the cluster: it keeps \"none\", and a server that "
        "restarts lets it write again");
  }
  std::map<std::string_view, size_t> servers;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || backend.state == cluster::BackendState::kRemoved) continue;
    ++servers[shard_name_of(backend.spec)];
  }
  const auto alone =
      std::ranges::count_if(servers, [](const auto& one) { return one.second == 1; });
  if (!has_shard_replicas(pool.spec.consistency) &&
      pool.spec.protocol == cluster::Protocol::kRedis && alone < std::ssize(servers) &&
      std::ranges::any_of(pool.shards, &cluster::Shard::is_open)) {
    lines.emplace_back(
        "a former replica that still has keys usually joins only after you have emptied it; "
        "quorate status names it");
  }
  if (alone > 0) {
    lines.push_back(fmt::format(
        "{} of {} shards have one server, and so one copy: add replicas with quorate backend add "
        "ADDRESS --shard PRIMARY",
        alone, servers.size()));
  }
  return lines;
}

std::vector<std::string> describe_adoption(const cluster::ClusterMap& before,
                                           const cluster::ClusterMap& after,
                                           cluster::PoolSerial pool) {
  std::vector<std::string> lines;
  bool is_of_other_cluster = false;
  for (const auto& [serial, is] : after.backends) {
    if (is.pool != pool) continue;
    const cluster::Backend& was = before.backends.at(serial);
    if (was.spec.address != is.spec.address) {
      lines.push_back(
          fmt::format("backend {} is at {} from now on", is.spec.name, is.spec.address));
    }
    if (was.adopted == is.adopted || !was.join_refusal.foreign.origin) continue;
    lines.push_back(fmt::format("{} serves the data of {}", is.spec.address,
                                to_string(is.adopted, after.cluster)));
    is_of_other_cluster = is_of_other_cluster || is.adopted.cluster != after.cluster;
  }
  if (is_of_other_cluster) {
    lines.emplace_back("no proxy of the other cluster may ever run again");
  }
  lines.emplace_back("quorate pool export then shows the backends for the configuration file");
  return lines;
}

RecoveryDescription describe_recovery(const cluster::Pool& before, const cluster::Pool& after) {
  const RecoveredSlots slots = count_recovered(before, after);
  RecoveryDescription description;
  description.text =
      fmt::format("recover {} slots of {} from the copies that are left",
                  slots.with_majority + slots.with_minority + slots.empty, before.spec.name);
  const auto add = [&description](uint32_t count, const char* loss) {
    if (count == 0) return;
    description.losses.push_back(fmt::format("{} of {} slots{}", count, cluster::kSlots, loss));
  };
  add(slots.with_majority,
      " have a majority again: only writes that their servers had not yet stored on disk are lost");
  add(slots.with_minority, ": acknowledged writes that no remaining copy has are lost for good");
  add(slots.empty, " begin empty: all their keys are lost");
  if (after.losses.count != before.losses.count) {
    description.losses.emplace_back("the pool reports a loss until you acknowledge it");
  }
  if (!trusts_servers(before.spec.consistency)) {
    description.losses.emplace_back(
        "the promise of consistency \"byzantine\" does not hold for these slots: a faulty server "
        "can bring back old values and deleted keys, or hide keys");
  }
  return description;
}

}  // namespace quorate::control
