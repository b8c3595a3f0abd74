#include "consensus/ring/placement.h"

#include <algorithm>
#include <array>
#include <bit>
#include <limits>
#include <unordered_map>
#include <unordered_set>

#include "consensus/base/assert.h"
#include "consensus/base/bytes.h"
#include "consensus/ring/hash_tag.h"
#include "consensus/ring/ketama.h"

namespace quorate::ring {
namespace {

constexpr std::array<std::string_view, kDistributions> kDistributionNames = {
    "ring", "ketama", "modula", "random", "libmemcached-ketama", "libmemcached-consistent"};

using NodeSpan = std::span<const RingNode>;

/// Returns true if the distribution hashes an empty key to 0, as twemproxy does.
bool hashes_nothing_to_zero(Distribution distribution) {
  return distribution == Distribution::kKetama || distribution == Distribution::kModula;
}

std::vector<uint32_t> on_ring(NodeSpan nodes) {
  std::vector<uint32_t> chosen;
  for (uint32_t i = 0; i < nodes.size(); ++i) {
    if (nodes[i].on_ring) chosen.push_back(i);
  }
  return chosen;
}

/// Twemproxy orders its servers by name, short ones first.
std::vector<uint32_t> in_twemproxy_order(NodeSpan nodes) {
  std::vector<uint32_t> order = on_ring(nodes);
  std::ranges::sort(order, [nodes](uint32_t a, uint32_t b) {
    const std::string& left = nodes[a].name;
    const std::string& right = nodes[b].name;
    return left.size() != right.size() ? left.size() < right.size() : left < right;
  });
  return order;
}

/// Returns the sorted points of all nodes. A point is XXH3 of the node's name and the point's
/// number (four bytes), so adding or removing a node moves only that node's keys.
std::vector<RingPoint> virtual_nodes(NodeSpan nodes, uint32_t points_per_weight) {
  std::vector<RingPoint> points;
  std::string hashed;
  for (const uint32_t node : on_ring(nodes)) {
    hashed.assign(nodes[node].name).append(sizeof(uint32_t), '\0');
    char* number = hashed.data() + nodes[node].name.size();
    for (uint32_t i = 0; i < points_per_weight * nodes[node].weight; ++i) {
      base::store_u32(number, i);
      points.push_back({.token = hash_of(HashKind::kXxh3, hashed), .node = node});
    }
  }
  // The smaller name wins a tie, so the order of the nodes does not matter.
  std::ranges::sort(points, [nodes](const RingPoint& a, const RingPoint& b) {
    return a.token != b.token ? a.token < b.token : nodes[a.node].name < nodes[b.node].name;
  });
  return points;
}

std::vector<KetamaServer> servers_of(NodeSpan nodes, const std::vector<uint32_t>& order) {
  std::vector<KetamaServer> servers;
  servers.reserve(order.size());
  for (const uint32_t node : order) {
    servers.push_back({nodes[node].name, nodes[node].weight, node});
  }
  return servers;
}

std::vector<uint32_t> number_zones(NodeSpan nodes) {
  std::unordered_map<std::string_view, uint32_t> numbers;
  std::vector<uint32_t> zones;
  for (const RingNode& node : nodes) {
    zones.push_back(
        numbers.try_emplace(node.zone, static_cast<uint32_t>(numbers.size())).first->second);
  }
  return zones;
}

uint32_t count_members(std::span<const RingPoint> points) {
  std::unordered_set<uint32_t> nodes;
  for (const RingPoint& point : points) nodes.insert(point.node);
  return static_cast<uint32_t>(nodes.size());
}

std::string quoted_name(std::string_view name) { return '"' + std::string(name) + '"'; }

std::optional<std::string> problem_with(const PlacementSpec& spec, const RingNode& node) {
  if (node.name.empty()) return "a node has no name";
  const uint32_t limit = max_weight(spec.distribution);
  if (node.weight < 1 || node.weight > limit) {
    return "the weight of " + quoted_name(node.name) + " is not in 1.." + std::to_string(limit);
  }
  return std::nullopt;
}

}  // namespace

std::string_view name_of(Distribution distribution) {
  return kDistributionNames[static_cast<size_t>(distribution)];
}

std::optional<Distribution> distribution_named(std::string_view name) {
  for (size_t i = 0; i < kDistributionNames.size(); ++i) {
    if (kDistributionNames[i] == name) return static_cast<Distribution>(i);
  }
  return std::nullopt;
}

bool PlacementSpec::is_sharded(std::string_view key) const {
  const auto covers = [key](std::string_view prefix) { return key.starts_with(prefix); };
  return std::ranges::any_of(sharded_prefixes, covers) || covers(kAlwaysShardedPrefix);
}

bool PlacementSpec::may_shard(std::string_view prefix) const {
  return std::ranges::any_of(sharded_prefixes, [prefix](std::string_view listed) {
    return prefix.starts_with(listed) || listed.starts_with(prefix);
  });
}

std::string PlacementSpec::sample_key(size_t number) const {
  std::string key;
  if (!sharded_prefixes.empty()) key = sharded_prefixes[number % sharded_prefixes.size()];
  return key.append("key:").append(std::to_string(number));
}

std::vector<std::string> shortest_prefixes(std::vector<std::string> prefixes) {
  std::ranges::sort(prefixes);
  std::vector<std::string> kept;
  for (std::string& prefix : prefixes) {
    if (kept.empty() || !prefix.starts_with(kept.back())) kept.push_back(std::move(prefix));
  }
  return kept;
}

std::optional<uint32_t> default_node_of(const PlacementSpec& spec, NodeSpan nodes) {
  if (spec.shards_all_keys()) return std::nullopt;
  std::optional<uint32_t> smallest;
  for (const uint32_t node : on_ring(nodes)) {
    if (nodes[node].name == spec.default_shard) return node;
    if (!smallest || nodes[node].name < nodes[*smallest].name) smallest = node;
  }
  return smallest;
}

std::optional<std::string> problem_with(const PlacementSpec& spec, NodeSpan nodes) {
  if (!spec.hash_tag.empty() && spec.hash_tag.size() != 2) {
    return "a hash tag must be two characters, or empty";
  }
  const bool ring = spec.distribution == Distribution::kRing;
  if (!ring && !spec.shards_all_keys()) return R"(sharded_prefixes needs distribution "ring")";
  if (ring && (spec.points < 1 || spec.points > kMaxPointsPerWeight)) {
    return "the number of points is not in 1.." + std::to_string(kMaxPointsPerWeight);
  }
  std::unordered_set<std::string_view> names;
  uint64_t total_weight = 0;
  for (const RingNode& node : nodes) {
    if (auto problem = problem_with(spec, node)) return problem;
    if (!names.insert(node.name).second) return "two nodes are named " + quoted_name(node.name);
    total_weight += node.weight;
  }
  if (ring && total_weight * spec.points > Ring::kMaxPoints) {
    return "the weights times " + std::to_string(spec.points) + " points make more than " +
           std::to_string(Ring::kMaxPoints) + " points";
  }
  if (total_weight > std::numeric_limits<uint32_t>::max()) return "the weights add up to over 2^32";
  return std::nullopt;
}

uint16_t redis_cluster_slot(std::string_view key) {
  return static_cast<uint16_t>(hash_of(HashKind::kRedisCluster, hashed_part(key, '{', '}')));
}

Placement Placement::of_redis_cluster(std::span<const uint32_t> owners) {
  ASSERT(owners.size() == kRedisClusterSlots);
  Placement placement;
  placement.spec_ = {HashKind::kCrc16, Distribution::kModula, "{}", 1};
  placement.position_shift_ = 32;
  for (const uint32_t owner : owners) placement.slots_.add(owner, 1);
  return placement;
}

Placement Placement::build(const PlacementSpec& spec, NodeSpan nodes) {
  ASSERT(!problem_with(spec, nodes).has_value());
  Placement placement;
  placement.spec_ = spec;
  placement.default_node_ = default_node_of(spec, nodes);
  placement.position_shift_ = std::countr_zero(position_of(spec.hash, 1));
  placement.zones_ = number_zones(nodes);

  std::vector<RingPoint> points;
  switch (spec.distribution) {
    case Distribution::kRing: points = virtual_nodes(nodes, spec.points); break;
    case Distribution::kKetama:
      points = ketama_points(servers_of(nodes, in_twemproxy_order(nodes)));
      break;
    case Distribution::kLibmemcachedKetama:
      points = ketama_points(servers_of(nodes, on_ring(nodes)));
      break;
    case Distribution::kLibmemcachedConsistent:
      points = consistent_points(servers_of(nodes, on_ring(nodes)), spec.hash);
      break;
    case Distribution::kModula:
      for (const uint32_t i : in_twemproxy_order(nodes)) placement.slots_.add(i, nodes[i].weight);
      break;
    case Distribution::kRandom:
      for (const uint32_t i : in_twemproxy_order(nodes)) placement.slots_.add(i, 1);
      break;
  }
  placement.nodes_on_circle_ = count_members(points);
  placement.ring_ = Ring(points);
  return placement;
}

inline std::string_view Placement::part_to_hash(std::string_view key) const {
  if (spec_.hash_tag.empty()) return key;
  return hashed_part(key, spec_.hash_tag[0], spec_.hash_tag[1]);
}

[[gnu::always_inline]] inline uint64_t Placement::key_hash(std::string_view key) const {
  if (key.empty() && hashes_nothing_to_zero(spec_.distribution)) [[unlikely]]
    return 0;
  return hash_of(spec_.hash, part_to_hash(key));
}

bool Placement::keeps_with(std::string_view prefix, std::string_view key) const {
  if (!spec_.is_sharded(key)) return !spec_.may_shard(prefix);
  if (!spec_.is_sharded(prefix)) return false;
  const std::string_view tag = part_to_hash(prefix);
  return spec_.distribution != Distribution::kRandom && tag.size() < prefix.size() &&
         tag == part_to_hash(key);
}

uint64_t Placement::position(std::string_view key) const {
  return key_hash(key) << position_shift_;
}

[[gnu::noinline]] uint32_t Placement::owner_by_prefix(std::string_view key) const {
  return spec_.is_sharded(key) ? ring_.owner(position(key)) : *default_node_;
}

uint32_t Placement::owner(std::string_view key, base::Random& random) const {
  if (default_node_) [[unlikely]]
    return owner_by_prefix(key);
  if (!ring_.empty()) [[likely]]
    return ring_.owner(key_hash(key) << position_shift_);
  ASSERT(!slots_.empty());
  if (spec_.distribution == Distribution::kRandom) {
    return slots_.owner(static_cast<uint32_t>(random.below(slots_.count())));
  }
  return slots_.owner(slots_.slot(key_hash(key)));
}

Explanation Placement::explain(std::string_view key) const {
  if (!spec_.is_sharded(key)) return {.hashed = {}, .token = {}, .node = default_node_};
  Explanation told{.hashed = part_to_hash(key), .hash = key_hash(key), .token = {}, .node = {}};
  if (!ring_.empty()) {
    const size_t point = ring_.successor(told.hash << position_shift_);
    const bool narrow = spec_.distribution != Distribution::kRing;
    told.token = narrow ? ketama_token(ring_.token(point)) : ring_.token(point);
    told.node = ring_.node(point);
  } else if (spec_.distribution == Distribution::kModula && !slots_.empty()) {
    told.token = slots_.slot(told.hash);
    told.node = slots_.owner(slots_.slot(told.hash));
  }
  return told;
}

std::vector<uint32_t> Placement::preference_list(uint64_t position, size_t count) const {
  ASSERT(has_successors());
  struct Met {
    uint32_t node;
    uint32_t before;  // the number of earlier nodes in the same zone
  };
  std::vector<Met> met;
  std::vector<bool> seen(zones_.size(), false);
  std::vector<uint32_t> met_in_zone(zones_.size(), 0);
  size_t zones_met = 0;

  for (size_t point = ring_.successor(position); zones_met < count && met.size() < nodes_on_circle_;
       point = point + 1 < ring_.size() ? point + 1 : 0) {
    const uint32_t node = ring_.node(point);
    if (seen[node]) continue;
    seen[node] = true;
    const uint32_t before = met_in_zone[zones_[node]]++;
    if (before == 0) ++zones_met;
    met.push_back({node, before});
  }

  std::ranges::stable_sort(met, {}, &Met::before);
  met.resize(std::min(met.size(), count));
  std::vector<uint32_t> nodes;
  nodes.reserve(met.size());
  for (const Met& each : met) nodes.push_back(each.node);
  return nodes;
}

}  // namespace quorate::ring
