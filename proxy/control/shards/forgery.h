// The forgeries that the failover of shards does not repair. Either would keep all workers from a
// Redis server:
//
//   a foreign mark in a pool without replicas       is deleted, if it has appeared in data that had
//                                                   none, and its cluster has not claimed the
//                                                   server
//   a fence above Pool::migration_fence             is set back, unless a newer generation of the
//                                                   cluster has claimed the server
//   a fence that is no whole number in a sorted set is replaced
//
// A client's script can write both keys. If the claim cannot be read, a key that may be true stays,
// and the operator is told. Pure; ForgeryWatch does the I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/redis/pipeline.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

/// What a server shows of the cluster's keys.
struct OwnKeys {
  std::string data;  ///< as Backend::unmarked_data; empty for a replica, or after an error
  std::optional<cluster::DataMark> mark{};
  std::string fence{};          ///< the score as the server prints it; empty if there is none
  bool has_wrong_type = false;  ///< the key of the fences is no sorted set
  bool has_just_started_empty = false;
  std::optional<cluster::Claim> claim{};  ///< nullopt if it was not asked for, or is not shown
  std::string value{};                    ///< of the mark's key, whether it is a mark or not
  bool hides_mark = false;                ///< the server refuses to read that key
  bool refuses_id =
      false;  ///< it hides the mark or its run_id, is a replica, or in a Redis Cluster
};

/// Returns the commands of a look. Reading the claim needs more rights.
redis::Pipeline ask_for_own_keys(const std::string& fence_name, bool asks_for_claim,
                                 const redis::CommandNames& names);
/// The replies may be hostile. REQUIRES: there is one for each command.
OwnKeys read_own_keys(std::span<const std::string> replies);

/// Returns true if the map should note that this data has no foreign mark.
bool is_newly_unmarked(const cluster::ClusterMap& map, const cluster::Backend& backend,
                       const OwnKeys& seen);
/// Returns true if the server should get this cluster's claim, which keeps an older generation from
/// setting the fence back.
bool needs_claim(const cluster::ClusterMap& map, const cluster::Backend& backend,
                 const OwnKeys& seen);
/// Returns true if a key is forged, unless the claim shows otherwise.
bool is_suspicious(const cluster::ClusterMap& map, const cluster::Backend& backend,
                   const OwnKeys& seen);
/// Returns the script that undoes what is forged, or no commands. It answers with the number of
/// keys that it has repaired, and leaves a key that has changed since the look. It may be sent only
/// if `map` has a change that this leader has committed since the look.
redis::Pipeline repair_of(const cluster::ClusterMap& map, const cluster::Backend& backend,
                          const OwnKeys& seen);

/// A suspicious key that the leader leaves to the operator.
struct Unrepaired {
  std::string warning{};      ///< continues the server's name, as ErrorKind::kUnrepaired; or empty
  cluster::Origin ignored{};  ///< see JoinRefusal
};
/// `error` is the server's reply to the repair, or empty if the claim could not be read.
Unrepaired unrepaired_of(const cluster::ClusterMap& map, const cluster::Backend& backend,
                         const OwnKeys& seen, std::string_view error);

/// The steps from a look at one server to its repair:
///
///   look ─► suspicious: look again, and read the claim ─► commit ─► repair
///
/// The commit shows that the leader's map is the newest.
class ForgeryCheck {
 public:
  enum class Next : uint8_t {
    kRest,
    kReadClaim,  ///< look again, and ask for the claim
    kCommit,     ///< commit any change; on_commit() or end() follows
  };
  struct Step {
    Next next = Next::kRest;
    bool writes_claim = false;  ///< first give the server this cluster's claim
  };

  /// A new connection may lead to another process, which has another claim.
  void on_connection() { has_read_claim_ = false; }
  Step on_look(const cluster::ClusterMap& map, const cluster::Backend& backend, const OwnKeys& seen,
               bool has_asked_for_claim);
  void on_commit(cluster::Index index) { committed_ = index; }
  /// Returns the look to pass to repair_of(), if `map` is new enough for that.
  std::optional<OwnKeys> due_repair(const cluster::ClusterMap& map) const;
  /// Forgets the look that waits for its repair.
  void end() { suspicious_.reset(); }

  Unrepaired unrepaired{};

 private:
  bool has_read_claim_ = false;
  std::optional<OwnKeys> suspicious_{};  // the look that waits for a commit
  cluster::Index committed_ = 0;         // the index of that commit
};

}  // namespace quorate::control
