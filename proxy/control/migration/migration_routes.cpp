#include "proxy/control/migration/migration_routes.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>

#include "backends/redis/connection_names.h"
#include "backends/redis/lease_script.h"
#include "consensus/base/assert.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/cluster/migration_mutation.h"
#include "consensus/ring/hash_tag.h"

namespace quorate::control {

namespace {

/// How the two rings differ for one holder.
struct Weights {
  uint32_t used = 0;
  uint32_t other = 0;
};

bool has_same_places(const cluster::MigrationRing& one, const cluster::MigrationRing& other) {
  return one.placement == other.placement &&
         std::ranges::equal(one.nodes, other.nodes, [](const auto& a, const auto& b) {
           return a.name == b.name && a.weight == b.weight;
         });
}

}  // namespace

MigrationRoutes::MigrationRoutes(const cluster::ClusterMap& map, const cluster::Pool& pool)
    : reserves_prefix_(!pool.shards.empty() ||
                       pool.spec.protocol == cluster::Protocol::kMemcached) {
  const cluster::MigrationRing used = cluster::ring_of(map, pool);
  const cluster::MigrationRing& other = pool.migration->other;
  std::map<std::string, Weights> holders;
  for (const cluster::MigrationNode& node : used.nodes) holders[node.holder].used = node.weight;
  for (const cluster::MigrationNode& node : other.nodes) holders[node.holder].other = node.weight;
  const auto count = [&](auto compare) {
    return std::ranges::count_if(
        holders, [&](const auto& entry) { return compare(entry.second.other, entry.second.used); });
  };
  const auto growing = count(std::greater());
  const auto shrinking = count(std::less());
  // On a ring of virtual nodes, a key moves only to a node that grows, or from one that shrinks.
  const bool is_consistent =
      used.placement == other.placement &&
      used.placement.distribution == ring::Distribution::kRing &&
      std::ranges::all_of(other.nodes, [](const auto& one) { return one.name == one.holder; });
  const bool only_replaces = has_same_places(used, other);
  for (const auto& [name, weights] : holders) {
    const bool grows = weights.other > weights.used;
    const bool shrinks = weights.other < weights.used;
    const bool may_lose = !only_replaces && (!is_consistent || growing > (grows ? 1 : 0));
    const bool may_gain = !only_replaces && (!is_consistent || shrinking > (shrinks ? 1 : 0));
    const Node node{.name = name,
                    .is_owner = weights.used != 0 && (shrinks || may_lose),
                    .gets_copies = weights.other != 0 && (grows || may_gain),
                    .is_off_ring = weights.used == 0};
    if (node.is_owner || node.gets_copies) nodes_.push_back(node);
  }
  used_ = place(used);
  other_ = place(other);
}

MigrationRoutes::Ring MigrationRoutes::place(const cluster::MigrationRing& ring) const {
  Ring placed;
  std::vector<ring::RingNode> nodes;
  for (const cluster::MigrationNode& node : ring.nodes) {
    nodes.push_back({.name = node.name, .weight = node.weight});
    const auto found = std::ranges::find(nodes_, node.holder, &Node::name);
    placed.nodes.push_back(found == nodes_.end() ? kNoPart
                                                 : static_cast<size_t>(found - nodes_.begin()));
  }
  placed.placement = ring::Placement::build(ring.placement, nodes);
  return placed;
}

std::optional<MigrationRoutes::Route> MigrationRoutes::route_of(std::string_view key) const {
  if (redis::is_lease_sum_key(key)) return std::nullopt;
  key = redis::placing_key(key);
  // Only in a pool with shards or of memcached are clients kept from all other keys with the
  // prefix.
  const bool is_own = reserves_prefix_ ? key.starts_with(cluster::kReservedKeyPrefix) &&
                                             !key.starts_with(cluster::kCanaryPrefix)
                                       : key == cluster::kViewKey || key == cluster::kSequenceKey ||
                                             key == redis::kMigrationFenceKey;
  if (is_own) return std::nullopt;
  const auto owner = used_.placement.explain(key).node;
  const auto copy = other_.placement.explain(key).node;
  if (!owner || !copy) return std::nullopt;
  const Route route{used_.nodes[*owner], other_.nodes[*copy]};
  if (route.owner == route.copy) return std::nullopt;
  ASSERT(route.owner != kNoPart && route.copy != kNoPart);
  return route;
}

bool MigrationRoutes::changes_guards() const {
  const ring::PlacementSpec& other = other_.placement.spec();
  return uses_one_node() || other_.nodes.size() == 1 || other.hash_tag != used_spec().hash_tag ||
         other.sharded_prefixes != used_spec().sharded_prefixes;
}

std::optional<std::string_view> MigrationRoutes::separable_tag_of(std::string_view key) const {
  const ring::PlacementSpec& next = other_.placement.spec();
  if (next.shards_all_keys() || next.hash_tag.empty() || other_.nodes.size() == 1 ||
      !changes_guards() || key.starts_with(cluster::kReservedKeyPrefix)) {
    return std::nullopt;
  }
  const std::string_view tag = ring::hashed_part(key, next.hash_tag[0], next.hash_tag[1]);
  return tag.size() < key.size() ? std::optional(tag) : std::nullopt;
}

bool MigrationRoutes::is_original_at(std::string_view key, size_t node) const {
  const auto route = route_of(key);
  return route && route->owner == node;
}

bool MigrationRoutes::is_copy_at(std::string_view key, size_t node) const {
  const auto route = route_of(key);
  if (!route) return cluster::mutated(cluster::MigrationMutation::kDeleteStayingKeys);
  return route->copy == node;
}

std::optional<std::string> loss_of_persistence(const MigrationRoutes& routes,
                                               std::span<const NodePersistence> nodes,
                                               bool is_after_cutover) {
  const auto text_of = [](const NodePersistence& node) {
    constexpr auto kWords =
        std::to_array({"unknown", "no persistence", "snapshots", "a log that is not synced",
                       "appendfsync everysec", "appendfsync always"});
    return node.address + " (" + kWords.at(static_cast<size_t>(node.persistence)) + ")";
  };
  // After the cutover, the routes point backwards.
  using Node = MigrationRoutes::Node;
  const auto is_source = is_after_cutover ? &Node::gets_copies : &Node::is_owner;
  const auto is_target = is_after_cutover ? &Node::is_owner : &Node::gets_copies;
  const NodePersistence* most = nullptr;  // of the sources
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (routes.nodes()[i].*is_source &&
        (most == nullptr || nodes[i].persistence > most->persistence))
      most = &nodes[i];
  }
  for (size_t i = 0; most != nullptr && i < nodes.size(); ++i) {
    const cluster::Persistence own = nodes[i].of_savers.value_or(nodes[i].persistence);
    if (routes.nodes()[i].*is_target && own != cluster::Persistence::kUnknown &&
        own < most->persistence) {
      return "the target " + text_of({nodes[i].address, own}) + " persists less than the source " +
             text_of(*most);
    }
  }
  return std::nullopt;
}

}  // namespace quorate::control
