// What the map says about the rollout of a pool's key policies (docs/internals/rollout.md). Pure.
#pragma once

#include <optional>
#include <string>

#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {

inline constexpr const char* kNoRewriteOfByzantine =
    "quorate pool reencrypt is not available in a pool whose consistency is \"byzantine\"; add a "
    "pool with the new settings, and copy the keys with quorate backup and quorate restore";

/// Returns true if a proxy must still send NotePolicies for the rollout.
bool has_lagging_proxies(const ClusterMap& map, const Pool& pool);
/// Returns true if only the pools in Session::keys wait for the session. That is so for a named
/// observer credential, whose voter takes all other pools out of its notes.
bool is_confined(const ClusterMap& map, const Session& session);
/// Returns the names of the first proxies that the pool awaits and that have not noted `epoch` by
/// NotePolicies, or "".
std::string proxies_before(const ClusterMap& map, const Pool& pool, uint64_t epoch);
/// Returns the epoch that each proxy must note for the pool's rollout or migration, or 0.
uint64_t awaited_epoch(const Pool& pool);
/// Returns nullptr unless the session has named the pool among those that it serves.
const PoolKeys* keys_of(const Session& session, PoolSerial pool);
/// Returns a sentence that says what the rollout waits for, or nullopt if it is complete.
std::optional<std::string> rollout_waits_for(const ClusterMap& map, const Pool& pool);
/// Makes the rollout complete.
void end_rollout(Rollout& rollout);
/// Returns true if the step is safe only after `pool reencrypt` has run under `from`.
bool needs_rewrite(const KeyPolicies& from, const KeyPolicies& to);

}  // namespace quorate::cluster
