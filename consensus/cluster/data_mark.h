// DataMark: the key by which a server's data says whose it is. Addresses change hands, so an
// address never proves that a server has the data that the map expects there.
//
//   ~q:view = "VIEW FENCE LAYOUT CLUSTER POOL-SERIAL POOL PART"
//
// The leader writes the mark, and replication and snapshots carry it with the data. A server with
// another origin is *foreign*: it is never served, promoted, emptied or reconfigured. A mark can be
// evicted or flushed, so a server without one is not foreign.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/topology.h"

namespace quorate::cluster {

struct Backend;
struct ClusterMap;

/// The key of the mark, in database 0 of a Redis server.
inline constexpr std::string_view kViewKey = "~q:view";
/// No mark is longer. A client's script can store any value, so readers ask for no more than this.
inline constexpr size_t kMaxMarkBytes = 512;

/// The place in a cluster that some data belongs to.
struct Origin {
  Nonce cluster{};
  PoolSerial serial{};  ///< 0 if there is no origin
  std::string pool{};
  std::string part{};  ///< the name of the shard; of the backend, if the pool has no shards

  explicit operator bool() const { return serial != PoolSerial{}; }
  bool operator==(const Origin&) const = default;
};

struct DataMark {
  uint32_t view = 0;  ///< Shard::view; 0 for a server that is not in a shard of Redis servers
  /// A proxy that knows only an older view must not use the server. In a quorum pool: the highest
  /// configuration of a slot.
  uint32_t fence = 0;
  Origin origin{};
  uint64_t layout = 0;  ///< only in a quorum pool: a hash of the slots' members (adoption.h)

  bool operator==(const DataMark&) const = default;
};

std::string to_text(const DataMark& mark);
/// Returns nullopt if `text` is not a mark. `text` may be hostile.
std::optional<DataMark> parse_mark(std::string_view text);

/// Returns the origin that the data of `backend` should have.
Origin origin_of(const ClusterMap& map, const Backend& backend);
/// Returns the backends, without removed ones, whose data should have `origin`.
std::vector<const Backend*> backends_of(const ClusterMap& map, const Origin& origin);
/// Returns true if data with the origin `found` and `keys` keys must not be used at `backend`.
bool is_foreign(const ClusterMap& map, const Backend& backend, const Origin& found, uint64_t keys);

/// Returns "PART of pool POOL", and names the cluster unless it is `own`.
std::string to_string(const Origin& origin, const Nonce& own);
/// Returns whose data a foreign server has, and what to do. The words continue the server's name.
/// `run_id` names its process, and may be empty.
std::string refusal_of_foreign(const ClusterMap& map, const Backend& backend, const DataMark& mark,
                               uint64_t keys, std::string_view run_id);
/// Returns the advice to empty a server, with the number of keys that this deletes.
std::string advice_to_flush(uint64_t keys, Protocol protocol = Protocol::kRedis);

}  // namespace quorate::cluster
