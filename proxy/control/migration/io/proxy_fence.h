// ProxyFence: the copier's steps that keep old connections away from the servers of a migration,
// and that wait for the replicas. They block. Failures are thrown as keys::Error.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "proxy/control/migration/copier_task.h"
#include "proxy/control/migration/io/node_connection.h"

namespace quorate::control {

using NodeConnections = std::map<size_t, NodeConnection>;

/// Ends the server's connections of this kind (connection_names.h) and pool with an older epoch.
/// Logs a warning for those of workers, because their clients may get errors.
void kill_older(keys::Keyspace& server, std::string_view kind, std::string_view pool,
                uint64_t epoch);

class ProxyFence {
 public:
  using EndpointOf = std::function<keys::Endpoint(cluster::BackendSerial)>;

  /// `idle` is called while a step waits. The references must outlive the object.
  ProxyFence(std::string pool, NodeConnections& nodes, keys::RetryPolicy& retry_policy,
             std::function<void()> idle)
      : pool_(std::move(pool)),
        nodes_(nodes),
        retry_policy_(retry_policy),
        idle_(std::move(idle)) {}

  void raise(uint64_t epoch);
  CopierResult await_proxies(const CopierTask& task);
  /// Calls kill_older() for each node.
  void kill(std::string_view kind, uint64_t epoch);
  CopierResult await_replicas(const CopierTask& task, const EndpointOf& endpoint_of);
  void kill_at_replicas(uint64_t epoch);
  /// Returns the connection that await_replicas() has made. Throws if there is none.
  keys::Keyspace& replica(cluster::BackendSerial serial);

 private:
  /// Sleeps between two polls, for at least a millisecond.
  void sleep(base::Duration length) const;
  /// Calls `is_done` until it returns true, or `deadline` has passed. Returns its last result.
  bool poll(base::Instant deadline, const std::function<bool()>& is_done) const;

  const std::string pool_;
  NodeConnections& nodes_;
  keys::RetryPolicy& retry_policy_;
  const std::function<void()> idle_;
  std::map<cluster::BackendSerial, keys::Keyspace> replicas_;
};

}  // namespace quorate::control
