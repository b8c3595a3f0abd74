// The forgeries that the failover of shards does not repair. Either would keep all workers from a
// Redis server:
//
//   a foreign mark in a pool that writes no marks   is deleted, if it has appeared in data that had
//                                                   none, and its cluster has not claimed the
//                                                   server
//   a fence above Pool::migration_fence             is set back, unless a newer generation of the
//                                                   cluster has claimed the server
//
// A client's script can write both keys. Pure; ForgeryWatch does the I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "backends/redis/pipeline.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

/// What a server shows of the cluster's keys.
struct OwnKeys {
  std::string data;  ///< as Backend::unmarked_data; empty for a replica, or after an error
  std::optional<cluster::DataMark> mark{};
  uint64_t fence = 0;
  /// Only after a conditional look, at a server that has accepted WATCH and MULTI.
  bool is_watched = false;
  cluster::Claim claim{};
};

/// Returns the commands of a look. A repair may follow a conditional one, which needs more rights.
redis::Pipeline ask_for_own_keys(const std::string& fence_name, bool is_conditional);
/// The replies may be hostile. REQUIRES: there is one for each command.
OwnKeys read_own_keys(std::span<const std::string> replies, bool is_conditional);

/// Returns true if the map should note that this data has no foreign mark.
bool is_newly_unmarked(const cluster::ClusterMap& map, const cluster::Backend& backend,
                       const OwnKeys& seen);
/// Returns true if the server should get this cluster's claim, which keeps an older generation from
/// setting the fence back.
bool needs_claim(const cluster::ClusterMap& map, const cluster::Backend& backend,
                 const OwnKeys& seen);
/// Returns the transaction that undoes what is forged, or no commands. It may be sent only after a
/// conditional look, and if `map` has a change that this leader has committed since.
redis::Pipeline repair_of(const cluster::ClusterMap& map, const cluster::Backend& backend,
                          const OwnKeys& seen);

}  // namespace quorate::control
