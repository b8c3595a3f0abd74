// Admission: which Redis servers may follow or lead in a shard. A join empties the server, so a
// server is admitted only if its data is known to be an old copy of the shard.
//
// An objection is words that continue the server's name, or an empty string.
#pragma once

#include <string>

#include "consensus/cluster/cluster_map.h"
#include "consensus/failover/sighting.h"

namespace quorate::failover {

/// Returns how far the server's data reaches in the stream that it came from, or 0 if that is
/// unknown, as after a start from an append-only file.
uint64_t offset_of_data(const Sighting& server);

/// Returns true if the server may have the only copy of writes that its primary has lost.
bool is_spared(const cluster::Shard& shard, cluster::BackendSerial backend, const Sighting& server);

/// Objects if something else than the group decides about the server's role.
std::string objection_to_role(const Sighting& server);

/// Objects if another backend names the same process under another address.
std::string objection_to_twin(const cluster::ClusterMap& map, cluster::BackendSerial backend,
                              const Sighting& server);

/// Returns true if `server` has the shard's mark, or is the process of `known` and was not
/// released.
bool has_data_of_shard(const cluster::Enlisted& known, const Sighting& server);

/// Returns true if the server has skipped a replicated command that it could not run. Redis then
/// advances the offset all the same. `known` may be nullptr.
bool has_apply_errors(const cluster::Enlisted* known, const Sighting& server);

/// Objects if the server could not apply every command that `primary` may send.
std::string objection_to_software(const Sighting& primary, const Sighting& server);

/// Objects if the server could not keep all keys of a primary with the settings `primary`.
std::string objection_to_memory(const Settings& primary, const Settings& server);

/// Objects if the server must not become a follower of `primary`. REQUIRES: it is not foreign.
std::string objection_to_join(const cluster::Shard& shard, const Sighting& primary,
                              cluster::BackendSerial backend, const Sighting& server);

}  // namespace quorate::failover
