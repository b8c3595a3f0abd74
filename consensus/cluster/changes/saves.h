// Saves: the one gate of the steps that make stored data unreachable or unreadable, other than
// migrations. docs/internals/saves.md lists these steps.
//
//   a step ── RequestSave ──► the leader makes the servers save ── NoteSave ──► the step goes on
//
// Each request has a number, which is an epoch. A server has *finished* a request when its files
// have all that was in its memory at that request. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_change.h"

namespace quorate::cluster {

/// Returns what the server is known to keep on disk at least, or kUnknown.
Persistence least_persistence(const ClusterMap& map, const Backend& server);
/// Returns true if the server is known to keep less on disk than `level` does.
bool persists_less(const ClusterMap& map, const Backend& server, Persistence level);

/// Returns the request for each server whose data the pool uses now, unless the server is known to
/// have no files. Its `servers` may be empty.
RequestSave save_of_pool(const ClusterMap& map, const Pool& pool);
/// Returns the request for each server with files whose shard has another server with files.
RequestSave save_before_none(const ClusterMap& map, const Pool& pool);
/// Returns the servers that must save now, ascending.
std::vector<const Backend*> pending_saves(const ClusterMap& map, const Pool& pool);
/// Returns a sentence that says which save the pool waits for, or nullopt.
std::optional<std::string> save_waits_for(const ClusterMap& map, const Pool& pool);

/// What a step needs before it may be taken.
struct SaveGate {
  bool is_open = true;
  std::optional<RequestSave> request{};  ///< set if waiting alone would not open the gate
};

/// The gate before the files of `server` are given up: it leaves its shard, or a quorum pool
/// empties it. The other servers with its data must have saved.
SaveGate gate_of_files(const ClusterMap& map, const Backend& server);
/// The gate before the move of `run` ends. If a server with files leaves, the new replicas must
/// have finished `number`: a request that was made after the copy, or 0. REQUIRES: kJoint.
SaveGate gate_of_move(const ClusterMap& map, const Pool& pool, const SlotRun& run, uint64_t number);
/// Returns true if no other server of its shard would keep as much on disk as `server` does.
bool persists_most(const ClusterMap& map, const Backend& server);

}  // namespace quorate::cluster
