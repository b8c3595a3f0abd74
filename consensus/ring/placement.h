// Placement: maps a key to the node of a pool that owns it.
//
//   key -> hash tag -> hash -> place -> node    owner(), or explain() to see each step
//                              place -> nodes   preference_list(), for quorum pools
//
// A key that lacks all of `sharded_prefixes` skips these steps, and belongs to the default shard.
//
// A Placement is immutable: each change of the pool builds a new one, and workers read it without a
// lock. A node is only an index into the list given to build(), with no address or state. Equal
// spec and nodes (for kRing, in any order) give the same placement in every process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/ring/hash.h"
#include "consensus/ring/ring.h"
#include "consensus/ring/slots.h"

namespace quorate::ring {

enum class Distribution : uint8_t {
  kRing,                    ///< virtual nodes: `points` for each unit of weight
  kKetama,                  ///< twemproxy's, bit for bit
  kModula,                  ///< twemproxy's: hash modulo the sum of the weights
  kRandom,                  ///< twemproxy's: any node, whatever the key and the weights
  kLibmemcachedKetama,      ///< MEMCACHED_BEHAVIOR_KETAMA_WEIGHTED, bit for bit
  kLibmemcachedConsistent,  ///< MEMCACHED_BEHAVIOR_KETAMA, bit for bit
};

inline constexpr uint8_t kDistributions = 6;

constexpr bool is_libmemcached(Distribution distribution) {
  return distribution == Distribution::kLibmemcachedKetama ||
         distribution == Distribution::kLibmemcachedConsistent;
}

/// Returns the configuration's name: "ring", "ketama", "libmemcached-consistent" …
std::string_view name_of(Distribution distribution);
std::optional<Distribution> distribution_named(std::string_view name);

/// Returns the largest weight of a node. Only on kRing does each unit of weight cost memory.
constexpr uint32_t max_weight(Distribution distribution) {
  return distribution == Distribution::kRing ? 1000 : 1'000'000;
}

inline constexpr uint32_t kMaxPointsPerWeight = 10'000;

/// Returns CRC16 of the key or of its hash tag, modulo kRedisClusterSlots.
uint16_t redis_cluster_slot(std::string_view key);

/// The keys of a drill must reach every node, whatever `sharded_prefixes` says.
inline constexpr std::string_view kAlwaysShardedPrefix = "~q:d:";
/// A key of the default shard, if the pool has one.
inline constexpr std::string_view kUnshardedKey{};

struct PlacementSpec {
  HashKind hash = HashKind::kXxh3;
  Distribution distribution = Distribution::kRing;
  std::string hash_tag;   ///< empty, or the opening and the closing character
  uint32_t points = 160;  ///< virtual nodes per unit of weight, 1..kMaxPointsPerWeight; kRing only
  /// The keys that are spread over the nodes. A result of shortest_prefixes().
  std::vector<std::string> sharded_prefixes = std::vector<std::string>(1);
  std::string default_shard{};  ///< the node of all other keys; empty if there are no such keys

  bool shards_all_keys() const { return !sharded_prefixes.empty() && sharded_prefixes[0].empty(); }
  bool is_sharded(std::string_view key) const;
  /// Returns true if some key of a client that begins with `prefix` is sharded.
  bool may_shard(std::string_view prefix) const;
  /// Returns one of many different keys, to estimate the nodes' shares of the sharded keys.
  std::string sample_key(size_t number) const;
  bool operator==(const PlacementSpec&) const = default;
};

/// Returns the prefixes in ascending order, without those that another one covers.
std::vector<std::string> shortest_prefixes(std::vector<std::string> prefixes);

struct RingNode {
  std::string name;     ///< hashed by the ring; unique
  uint32_t weight = 1;  ///< 1..max_weight(distribution)
  bool on_ring = true;  ///< false if other nodes take this node's keys
  std::string zone;     ///< the failure domain; used only by preference_list()

  bool operator==(const RingNode&) const = default;
};

/// Returns an error text for the operator if the spec cannot place these nodes.
std::optional<std::string> problem_with(const PlacementSpec& spec, std::span<const RingNode> nodes);

/// Returns the index of the default shard. If that is not on the ring, the node with the smallest
/// name takes all its keys. Returns nullopt if all keys are sharded, or the ring is empty.
std::optional<uint32_t> default_node_of(const PlacementSpec& spec, std::span<const RingNode> nodes);

/// The steps from a key to its owner.
struct Explanation {
  std::string_view hashed;  ///< a view of the hash tag's contents, or of the whole key
  uint64_t hash{};          ///< the hash of `hashed`; 32 bits unless XXH3
  /// The owner's point (kRing: 64 bits, ketama: 32 bits), the slot (kModula) or nullopt (kRandom,
  /// and a key that is not sharded).
  std::optional<uint64_t> token;
  std::optional<uint32_t> node;  ///< nullopt for kRandom and for an empty ring
};

class Placement {
 public:
  /// Makes an empty placement.
  Placement() = default;

  /// REQUIRES: !problem_with(spec, nodes). The ring may be empty.
  static Placement build(const PlacementSpec& spec, std::span<const RingNode> nodes);

  /// Returns a Redis Cluster's placement, in which slot i belongs to node owners[i]. The Redis
  /// Cluster itself reports the owners, so the proxies need no shared spec.
  /// REQUIRES: owners.size() == kRedisClusterSlots.
  static Placement of_redis_cluster(std::span<const uint32_t> owners);

  const PlacementSpec& spec() const { return spec_; }
  /// Returns true if no node is on the ring.
  bool empty() const { return ring_.empty() && slots_.empty(); }

  /// Returns the node index of the owner of `key`. Only kRandom uses `random`.
  /// REQUIRES: !empty().
  uint32_t owner(std::string_view key, base::Random& random) const;

  /// See default_node_of().
  std::optional<uint32_t> default_node() const { return default_node_; }

  Explanation explain(std::string_view key) const;

  /// Returns true if every key with this prefix is where `key` is, whatever the nodes are: by a
  /// whole hash tag in `prefix`, or because none of these keys is sharded.
  bool keeps_with(std::string_view prefix, std::string_view key) const;

  /// Returns the key's position on the ring, for preference_list().
  uint64_t position(std::string_view key) const;

  /// Returns true if the nodes form a ring, which they do not with kModula and kRandom.
  bool has_successors() const { return !ring_.empty(); }

  /// Returns up to `count` distinct nodes clockwise from `position`, starting with the owner. The
  /// first node of each zone comes before the second node of any zone, and so on. Without zones
  /// the order is the ring's. REQUIRES: has_successors().
  std::vector<uint32_t> preference_list(uint64_t position, size_t count) const;

 private:
  std::string_view part_to_hash(std::string_view key) const;
  uint64_t key_hash(std::string_view key) const;
  uint32_t owner_by_prefix(std::string_view key) const;

  PlacementSpec spec_;
  std::optional<uint32_t> default_node_;
  int position_shift_ = 0;        // the bits that a hash has less than 64
  Ring ring_;                     // empty for kModula and kRandom
  Slots slots_;                   // empty for the other distributions
  std::vector<uint32_t> zones_;   // dense number of each node's zone
  uint32_t nodes_on_circle_ = 0;  // nodes with at least one point
};

}  // namespace quorate::ring
