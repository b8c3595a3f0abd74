// Decides whether a shard of `all` has kept every acknowledged write, although it has gone on from
// the files of a server. There are two proofs (RestartProof):
//
//  - The primary has synced each write, all servers are back, and no proxy knows better.
//  - Each proxy that may have written says that the data has its last acknowledged write.
//
// A proxy says that with NoteOwnWrites. The leader's LossTracker then makes the record harmless.
// Pure.
#pragma once

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {

/// Returns true if the record is not harmless, but may still be proved so.
bool may_be_proved(const Loss& loss);
/// Returns true if the record is harmless by a synced log. A proxy that was away may know better.
bool may_be_disproved(const Loss& loss);
/// Returns true if no acknowledged write is missing, by all that the map knows.
bool is_proved_harmless(const ClusterMap& map, const Loss& loss);
/// Returns true while the leader should wait for the proxies' notes before it judges the record.
bool awaits_proof(const ClusterMap& map, const Loss& loss, base::Duration waited);

}  // namespace quorate::cluster
