// Admission: which Redis servers may follow or lead in a shard. A join empties the server, so a
// server is admitted only if its data is known to be an old copy of the shard.
//
// An objection is words that continue the server's name, or an empty string.
#pragma once

#include <string>

#include "consensus/cluster/cluster_map.h"
#include "consensus/cluster/succession/sighting.h"

namespace quorate::cluster {

/// Returns how far the server's data reaches in the stream that it came from, or 0 if that is
/// unknown, as after a start from an append-only file.
uint64_t offset_of_data(const Sighting& server);

/// Returns true if the server may have the only copy of writes that its primary has lost.
bool is_spared(const Enlisted& known, const Sighting& server);

/// Objects if something else than the group decides about the server's role.
std::string objection_to_role(const Sighting& server);

/// Objects if another backend names the same process under another address.
std::string objection_to_twin(const ClusterMap& map, BackendSerial backend, const Sighting& server);

/// Objects if the server must not become a follower of `primary`.
std::string objection_to_join(const Shard& shard, const Sighting& primary, BackendSerial backend,
                              const Sighting& server);

}  // namespace quorate::cluster
