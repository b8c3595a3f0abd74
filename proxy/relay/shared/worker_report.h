// WorkerReport: a copy of one worker's counters, for the control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "backends/link/counters.h"
#include "consensus/cluster/data_mark.h"
#include "consensus/cluster/topology.h"
#include "proxy/quorum/output.h"
#include "proxy/session/client_memory.h"

namespace quorate::relay {

struct WorkerReport {
  struct Pool {
    cluster::PoolId id;
    link::PoolCounters counters;
    quorum::Counters replication;  ///< only for a quorum pool
    quorum::Alarms alarms;
    uint32_t owned_slots = 0;
    quorum::SweepProgress sweep;
    session::ClientMemory client_memory{};  ///< of all clients together
    size_t largest_client = 0;              ///< the most bytes that one client holds
  };
  struct Backend {
    cluster::BackendId id;
    bool down;
    link::BackendCounters counters;
    std::string server_version;  ///< empty if unknown
    std::string last_refusal;    ///< why the last handshake was refused, or empty
  };
  struct Client {
    cluster::PoolId pool;
    uint64_t id;
    std::string address;
    std::string name;  ///< from CLIENT SETNAME, cut to a length that fits a table
    std::string user;
    session::ClientMemory client_memory;
  };
  /// The writes that the worker has acknowledged in one shard. See SequenceTracker.
  struct Writes {
    cluster::PoolId pool;
    std::string shard;
    cluster::WritePosition last;
    cluster::WritePosition before_term;
  };
  static constexpr size_t kLargestClients = 5;

  uint32_t worker = 0;
  bool has_old_policies = false;  ///< see Relay::has_old_policies()
  std::vector<Pool> pools;
  std::vector<Backend> backends;
  std::vector<Writes> writes;
  size_t buffered_bytes = 0;  ///< replies not yet sent, requests not yet answered
  /// The clients that hold most, the largest first. Only clients with more than one read count.
  std::vector<Client> largest_clients;

  /// Adds the session's holdings. REQUIRES: `pools` is filled.
  void add_client(const session::Session& session);
};

/// Returns the kLargestClients clients of all workers that hold most, the largest first.
std::vector<WorkerReport::Client> largest_clients(const std::vector<WorkerReport>& reports);

/// Returns the damage that a worker has found in the backend's data, or nullptr.
inline const quorum::ServerDamage* find_damage(const std::vector<WorkerReport>& reports,
                                               cluster::BackendSerial backend) {
  for (const WorkerReport& report : reports) {
    for (const WorkerReport::Pool& pool : report.pools) {
      for (const quorum::ServerDamage& damage : pool.alarms.damage) {
        if (damage.backend == backend) return &damage;
      }
    }
  }
  return nullptr;
}

}  // namespace quorate::relay
