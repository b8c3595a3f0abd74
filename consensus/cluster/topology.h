// The agreed placement of one pool, from which rings are built: the backends, their presence on the
// ring, and their stand-ins.
//
// A PoolView is derived from the committed ClusterMap, published whole after each change, and never
// edited. Views of the same pool with the same epoch are equal on all proxies.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/ring/placement.h"

namespace quorate::cluster {

struct ClusterMap;
struct Pool;

/// 128 random bits. Zero means unset.
struct Nonce {
  uint64_t high = 0;
  uint64_t low = 0;

  explicit operator bool() const { return high != 0 || low != 0; }
  auto operator<=>(const Nonce&) const = default;  // NOLINT(modernize-use-nullptr)
};

/// Dense, process-wide number of a backend; never reused for another address.
using BackendId = uint32_t;
/// Dense, process-wide number of a pool; never reused for another pool.
using PoolId = uint32_t;

/// The cluster-wide number of a backend; never reused.
enum class BackendSerial : uint32_t {};  // 0: none
/// The cluster-wide number of a pool; never reused, even for a pool of the same name.
enum class PoolSerial : uint32_t {};  // 0: none

constexpr uint32_t number(BackendSerial serial) { return static_cast<uint32_t>(serial); }
constexpr uint32_t number(PoolSerial serial) { return static_cast<uint32_t>(serial); }

enum class Protocol : uint8_t { kRedis, kMemcached };

enum class BackendState : uint8_t {
  kUp,
  kEjected,   ///< commands fail or go elsewhere (OnEject); only a hint in a quorum pool
  kJoining,   ///< not on the ring yet: must pass health checks or be admitted
  kDraining,  ///< leaving: off the ring, but its data may still be read
  kRemoved,   ///< out of the pool, but still listed until a second RemoveBackend
};

/// One backend of a pool, as its ring sees it. A shard appears as its primary, under its own name.
struct BackendView {
  BackendSerial serial{};  ///< the backend whose name and weight the ring hashes
  BackendSerial server{};  ///< the backend that serves the keys: `serial` or its stand-in
  std::string address;     ///< the address of `server`
  Nonce incarnation;       ///< the incarnation of `server`
  BackendState state{};
  ring::RingNode node;  ///< name, weight, zone, and whether it is on the ring
  /// True if commands fail immediately: the backend is ejected, on the ring, and has no stand-in.
  bool refuses = false;

  bool operator==(const BackendView&) const = default;
};

struct PoolView {
  PoolSerial serial{};
  std::string name;
  uint64_t epoch = 0;  ///< identifies the fields below, and grows whenever they change
  ring::PlacementSpec spec;
  /// One for each of Pool::shards. Else ascending by serial, without spares and removed backends.
  std::vector<BackendView> nodes;

  bool operator==(const PoolView&) const = default;
};

/// REQUIRES: `pool` belongs to `map`.
PoolView view_of(const ClusterMap& map, const Pool& pool);

}  // namespace quorate::cluster
