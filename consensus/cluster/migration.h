// Migration: a change of a pool's ring that takes the keys along. docs/internals/migration.md has
// the protocol.
//
//   BeginMigration ─► copying ◄─► paused ─ cutover ─► cleaning ───► EndMigration
//                        └──────────┴─ CancelMigration ─► cancelling ─┘
//
// A memcached pool has no pause, and cuts over from `copying`.
//
// A migration has two rings. Clients use the one that the pool's backends define. `other` is the
// new ring until the cutover, and the old ring afterwards.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "consensus/cluster/shard.h"
#include "consensus/ring/placement.h"

namespace quorate::cluster {

enum class SessionId : uint32_t;

enum class MigrationState : uint8_t {
  kCopying,     ///< clients use the old ring
  kPaused,      ///< the commands of clients wait
  kCleaning,    ///< clients use the new ring, and the sources delete the migrated keys
  kCancelling,  ///< clients use the old ring, and the targets delete the copies
};

/// What to do with keys that a target would receive, but has already.
enum class OrphanPolicy : uint8_t {
  kRefuse,  ///< the migration is cancelled
  kKeep,    ///< each becomes visible again, unless its owner has a key of that name
};

inline constexpr uint32_t kDefaultMaxPauseMs = 500;

struct MigrationNode {
  std::string name;  ///< hashed by the ring
  uint32_t weight = 1;
  /// The node of the pool whose servers have the keys. It is `name`, unless a server is replaced.
  std::string holder;

  bool operator==(const MigrationNode&) const = default;
};

struct MigrationRing {
  ring::PlacementSpec placement;
  std::vector<MigrationNode> nodes;

  bool operator==(const MigrationRing&) const = default;
};

/// What the runner has reported last. Only some waits and the incident `migration` depend on it.
struct MigrationProgress {
  uint64_t keys_to_scan = 0;  ///< on the servers that the present attempt reads
  uint64_t keys_scanned = 0;
  uint64_t keys_copied = 0;   ///< in all attempts; a key that changes counts again
  uint64_t keys_deleted = 0;  ///< after the cutover or the cancellation
  uint32_t round_ms = 0;      ///< the last copy of the changed keys
  uint32_t pause_ms = 0;      ///< the last pause
  uint32_t attempts = 0;
  uint32_t pauses = 0;
  std::string problem{};  ///< why the migration does not advance; empty if it does
  std::string saving{};   ///< the address of the target whose save the runner waits for, or empty
  std::string client_data{};  ///< belongs to `problem`; see base::Problem

  bool operator==(const MigrationProgress&) const = default;
};

/// A source or a target as the runner has last seen it before the cutover.
struct MigrationServer {
  ShardServer server;
  uint32_t view = 0;  ///< of its shard; 0 if it has none

  bool operator==(const MigrationServer&) const = default;
};

struct Migration {
  uint64_t id = 0;  ///< the first `epoch`
  /// Grows with each change of the state or the runner, and with each attempt.
  uint64_t epoch = 0;
  MigrationState state = MigrationState::kCopying;
  SessionId runner{};  ///< 0 until a voter takes the migration over
  uint32_t max_pause_ms = kDefaultMaxPauseMs;
  OrphanPolicy orphans = OrphanPolicy::kRefuse;
  /// True once the targets may have copies. From then on, every migrating key there is a copy.
  bool has_copies = false;
  MigrationRing other;
  /// The nodes that only `other` has. They leave the pool at EndMigration.
  std::vector<std::string> off_ring;
  /// From the cutover on: the sources and targets, and their awaited replicas.
  std::vector<MigrationServer> servers{};
  std::string cancel_reason{};  ///< empty if an operator has cancelled
  MigrationProgress progress{};
  /// The epoch of the pause that has ended with the cutover; 0 until then, and in version 3. The
  /// runner has written it into the targets' data, behind the last copy.
  uint64_t cutover_epoch = 0;
  bool skips_saves = false;  ///< by an operator's command, the runner waits for no disk
  bool is_forced = false;    ///< a target may persist less than a source
  /// The targets for which a Loss is recorded.
  std::vector<std::string> lost_nodes{};
  /// The proxy that made the plan had a `db` in its file. The runner's file may lack it.
  bool has_one_database = false;

  bool is_before_cutover() const {
    return state == MigrationState::kCopying || state == MigrationState::kPaused;
  }
  bool operator==(const Migration&) const = default;
};

struct EndedMigration {
  uint64_t id = 0;               ///< 0 if the pool has had no migration
  bool is_done = false;          ///< false if it was cancelled
  MigrationProgress progress{};  ///< `problem` says why it has ended early, or what it has left

  bool operator==(const EndedMigration&) const = default;
};

/// What is known about keys on servers that do not own them.
struct Orphans {
  /// The pool's epoch after the last change that left keys behind. 0 if none are left.
  uint64_t since = 0;
  uint64_t count = 0;  ///< as last counted; 0 until then

  bool operator==(const Orphans&) const = default;
};

const char* to_string(MigrationState state);

/// Returns why the keys of the pool cannot migrate, as words that continue "because", or nullopt.
/// The files of the proxies can give further reasons.
std::optional<std::string> why_no_migration(const ClusterMap& map, const Pool& pool);
/// Returns the ring that clients use.
MigrationRing ring_of(const ClusterMap& map, const Pool& pool);
/// Returns the backend that serves a node: a shard's primary, or the backend of that name.
const Backend* server_of_node(const ClusterMap& map, const Pool& pool, const std::string& node);
/// Returns the name of the pool in the fences of migrations. No other pool of any cluster has it.
std::string fence_name_of(const ClusterMap& map, const Pool& pool);
/// Changes the map as a successful migration would. For plans. REQUIRES: pool has a migration.
void complete_migration(ClusterMap& map, PoolSerial pool);

}  // namespace quorate::cluster
