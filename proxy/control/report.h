// WorkerReport: a copy of one worker's counters, for the control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "backends/link/counters.h"
#include "consensus/cluster/topology.h"
#include "proxy/replicate/output.h"

namespace quorate::control {

struct WorkerReport {
  struct Pool {
    cluster::PoolId id;
    link::PoolCounters counters;
    replicate::Counters replication;  ///< only for a replicated pool
    replicate::Alarms alarms;
    uint32_t owned_slots = 0;
    replicate::SweepProgress sweep;
  };
  struct Backend {
    cluster::BackendId id;
    bool down;
    link::BackendCounters counters;
    std::string server_version;  ///< empty if unknown
    std::string last_refusal;    ///< why the last handshake was refused, or empty
  };

  uint32_t worker = 0;
  std::vector<Pool> pools;
  std::vector<Backend> backends;
  size_t buffered_bytes = 0;  ///< replies not yet sent, requests not yet answered
};

/// Returns the damage that a worker has found in the backend's data, or nullptr.
inline const replicate::ServerDamage* find_damage(const std::vector<WorkerReport>& reports,
                                                  cluster::BackendSerial backend) {
  for (const WorkerReport& report : reports) {
    for (const WorkerReport::Pool& pool : report.pools) {
      for (const replicate::ServerDamage& damage : pool.alarms.damage) {
        if (damage.backend == backend) return &damage;
      }
    }
  }
  return nullptr;
}

}  // namespace quorate::control
