// DataMark: the key by which a server's data says whose it is. Addresses change hands, so an
// address never proves that a server has the data that the map expects there.
//
//   ~q:view = "VIEW FENCE LAYOUT CLUSTER POOL-SERIAL POOL PART"
//
// The leader writes the mark, and replication and snapshots carry it with the data. A server with
// another origin is *foreign*: it is never served, promoted, emptied or reconfigured. A mark can be
// evicted or flushed, so a server without one is not foreign.
//
// A client's script can write any key, so it can forge a mark. From cluster version 4 on, two
// things show which marks are true: the MAC in a shard's mark, and the Claim in the server's
// settings, which no script can change.
//
// A `none` pool may share its servers, so it writes only a *data id* into that key, one for each
// cluster. The map tells which id each backend must have. No release takes this value for a mark.
//
//   ~q:view = "ids CLUSTER=ID CLUSTER=ID"
//
// A shard of `all` whose servers keep files has the *sequence number* ~q:seq beside the mark. The
// leader sets it only together with a higher view, and a worker raises it behind each write that it
// acknowledges (docs/internals/shards.md). It tells which of two copies is newer.
#pragma once

#include <compare>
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

/// The key of the sequence number, in database 0 of a Redis server.
inline constexpr std::string_view kSequenceKey = "~q:seq";
/// INCR begins at 1 if the key was evicted or deleted. So a lower number than this tells nothing.
inline constexpr uint64_t kFirstSequence = 1'000'000'000'000'000;

/// A place in the history of one primary term. Data has every write up to its own position.
struct WritePosition {
  /// The value of `sequence` for a write that may be anywhere in its view.
  static constexpr uint64_t kAnywhere = UINT64_MAX;

  uint32_t view = 0;
  uint64_t sequence = 0;

  auto operator<=>(const WritePosition&) const = default;  // NOLINT(modernize-use-nullptr)
};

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
  /// In a quorum pool: a hash of the slots' members (adoption.h). In a shard: the generation and
  /// the MAC (with_mac), or 0. Release 0.3.0 ignores the number there.
  uint64_t layout = 0;

  bool operator==(const DataMark&) const = default;
};

std::string to_text(const DataMark& mark);
/// Returns nullopt if `text` is not a mark. `text` may be hostile.
std::optional<DataMark> parse_mark(std::string_view text);

/// `value` is that of kViewKey, and may be hostile.
inline bool has_data_ids(std::string_view value) { return value.starts_with("ids "); }
/// Returns the data id of `cluster`, or 0.
uint64_t data_id_in(std::string_view value, const Nonce& cluster);
/// Returns `value` with one more id. If that is too long for kMaxMarkBytes, the oldest ids go.
std::string with_data_id(std::string_view value, const Nonce& cluster, uint64_t id);

/// Returns the mark of a shard with `generation` and 32 bits of its MAC under `key`. That is
/// enough, because each guess takes a poll of the leader. Without a key, the mark gets neither.
DataMark with_mac(DataMark mark, uint32_t generation, const Nonce& key);
bool is_authentic(const DataMark& mark, const Nonce& key);
/// Returns the ClusterMap::generation that the mark of a shard names, or 0.
uint32_t generation_of(const DataMark& mark);

/// The setting of a Redis server that holds its Claim. It has no effect outside a Redis Cluster.
inline constexpr std::string_view kClaimSetting = "cluster-announce-ip";

/// Names the cluster that has last written a server's mark, or has made the server a replica. A
/// claim belongs to one process: replication and snapshots do not carry it.
struct Claim {
  uint64_t cluster = 0;     ///< the upper half of the cluster's id
  uint32_t generation = 0;  ///< 0 if there is no claim
  uint32_t view = 0;        ///< of the last mark that was written here; 0 at a replica

  explicit operator bool() const { return generation != 0; }
  bool operator==(const Claim&) const = default;
};

/// Returns "q-CLUSTER-GENERATION-VIEW", which a server accepts as a host name; "" for no claim.
std::string to_text(const Claim& claim);
/// Returns no claim if `text` is not one.
Claim parse_claim(std::string_view text);
/// Returns no claim before cluster version 4.
Claim claim_of(const ClusterMap& map, uint32_t view);
/// Returns true if the claim is of a later generation of this cluster (`member recover`).
bool is_of_newer_generation(const ClusterMap& map, const Claim& claim);
/// Returns true if the claim is of such a generation, or of another cluster.
bool is_of_others(const ClusterMap& map, const Claim& claim);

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
