// The changes that a proxy proposes about the faulty servers of byzantine pools. See
// consensus/cluster/changes/faulty_servers.h. Pure. Called by QuorumController.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/reconfiguration.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::control {

/// Returns a NoteEvidence for each server that a worker has newly found faulty. `map` must be no
/// newer than the workers' plan, or evidence that an operator has cleared would return.
std::vector<cluster::Change> new_evidence(const std::vector<relay::WorkerReport>& reports,
                                          const cluster::ClusterMap& map, const std::string& proxy,
                                          uint64_t unix_seconds);

/// Returns a DrainFaultyBackend for each faulty server whose slots can move now.
std::vector<cluster::Change> due_drains(const cluster::ClusterMap& map,
                                        const cluster::Reconfiguration::Answers& answers);

/// Returns what the server did, to which key, and who saw it when.
std::string evidence_text(const cluster::FaultEvidence& evidence);
/// Returns the client data for the key of a damage or of evidence, which may be empty.
std::string damaged_key_text(const std::string& key);

/// Returns quorate_backend_faulty.
std::string render_faulty_metrics(const cluster::ClusterMap& map, bool is_compact);

}  // namespace quorate::control
