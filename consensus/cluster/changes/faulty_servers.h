// Faulty servers: what the cluster does with the evidence against a server of a byzantine pool.
//
//   a proxy ── NoteEvidence ──► faulty ── DrainFaultyBackend, by the leader ──► its slots move
//                                 └────── ReadyBackend, by an operator ───────► not faulty
//
// The evidence belongs to the backend, so a restart of the server does not end it. A faulty server
// stays a replica of each slot until another server has that slot: a quorum never shrinks, because
// the evidence may name the wrong server. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {

/// Returns the pool's backends with evidence, ascending, without the removed ones.
std::vector<const Backend*> faulty_backends(const ClusterMap& map, PoolSerial pool);

/// Returns true if the backend drains, and its slots have all moved.
bool has_given_up_slots(const ClusterMap& map, const Backend& backend);

/// Returns true if the backend is admitted, up or joining, and not faulty.
bool can_take_slots(const Backend& backend);

/// Returns true for a backend of a byzantine pool that is faulty or drains. The run_id that it
/// reports must not keep another server out, such as its own replacement.
bool is_run_id_in_doubt(const ClusterMap& map, const Backend& backend);

/// Returns the faulty backend that was removed from `address`, or nullptr.
const Backend* removed_as_faulty(const ClusterMap& map, std::string_view address);

}  // namespace quorate::cluster
