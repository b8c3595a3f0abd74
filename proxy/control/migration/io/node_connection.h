// NodeConnection: the blocking connection to one server that takes part in a migration, and what
// the copier and the survey both ask there. Failures are thrown as keys::Error.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backends/redis/events/keyspace_event.h"
#include "proxy/client/keys/dumps.h"
#include "proxy/control/migration/copy_limits.h"
#include "proxy/control/migration/migration_routes.h"
#include "proxy/control/orphans/orphans.h"

namespace quorate::control {

/// What a thread needs to know about the servers of a migration. It is made on the control thread.
struct MigrationSite {
  /// REQUIRES: `serving` was made from `map`, and has the pool.
  MigrationSite(const cluster::ClusterMap& map, const cluster::Pool& agreed,
                const OrphanFinder::Plan& serving,
                std::shared_ptr<const MigrationRoutes> all_routes, const config::Settings& settings,
                uint64_t memory);

  std::shared_ptr<const MigrationRoutes> routes;
  std::shared_ptr<const relay::PoolPlan> pool;
  /// For each node of the routes: its server, and the databases that the pool has there.
  std::vector<OrphanFinder> servers;
  /// For each node of the routes: its other servers, unless they are ejected.
  std::vector<std::vector<std::shared_ptr<const relay::BackendPlan>>> replicas;
  std::vector<ServerInUse> in_use;  ///< by any pool with this protocol
  std::string refusal;  ///< why no key may be copied or deleted; `servers` is then incomplete
  std::string client_command = "CLIENT";
  std::string config_command = "CONFIG";
  uint64_t max_memory;  ///< of this proxy, in bytes
  bool has_markers;     ///< each proxy of the cluster knows redis::EventMarker

  uint64_t max_key_bytes() const { return max_memory / 4; }
};

/// Returns an endpoint that connects only once.
keys::Endpoint endpoint_of_node(const relay::BackendPlan& server, base::Duration timeout);

/// Raises the pool's fence at a primary, also if the server's memory is full.
void raise_migration_fence(keys::Keyspace& server, const std::string& pool, uint64_t fence);

class NodeConnection {
 public:
  /// Connects, and throws if another backend has this server. `site` and `retry_policy` must
  /// outlive the object.
  NodeConnection(const MigrationSite& site, size_t node, keys::Endpoint endpoint,
                 keys::RetryPolicy& retry_policy);

  const MigrationRoutes::Node& node() const { return site_.routes->nodes()[node_]; }
  const relay::BackendPlan& server() const { return site_.servers[node_].server(); }
  const keys::Endpoint& endpoint() const { return endpoint_; }
  const std::string& run_id() const { return run_id_; }
  keys::Keyspace& keyspace() { return keyspace_; }

  /// Returns the pool's databases that have keys, each with their number.
  std::map<uint32_t, uint64_t> sizes();
  /// Passes the pool's keys to `visit`, in pages, until that returns false.
  void scan(const std::function<bool(uint32_t database, keys::Words&)>& visit);
  /// Returns the database at `other` that stands for `database` here. Throws if there is none.
  uint32_t database_at(const NodeConnection& other, uint32_t database) const;
  /// Throws unless the server is a primary, and its data is that of this node.
  void require_own_data();
  /// Throws if both connections reach the same keys.
  void require_other_than(const NodeConnection& other) const;
  /// See CopierStep::kWriteEpoch. The epoch is a member of the key of the fences, so it is copied,
  /// saved and hidden with that key.
  void write_epoch(uint64_t epoch);
  /// Returns 0 if the server's data has none.
  uint64_t written_epoch();
  /// Returns the server's notify-keyspace-events, or nullopt if it does not tell.
  const std::optional<std::string>& events() const { return events_; }
  /// Returns false if the server certainly makes no keyspace event.
  bool may_make_events() const { return !events_ || redis::makes_events(*events_); }
  /// Returns the server's refusal, or nullopt. Does nothing if no worker needs the marker.
  std::optional<std::string> publish(const redis::EventMarker& marker);
  /// From now on, scan() publishes a marker with this epoch before each page.
  void mark_scans(uint64_t epoch) { epoch_of_scans_ = epoch; }
  /// Returns that epoch, which is also in the names of the copier's connections.
  uint64_t epoch() const { return epoch_of_scans_; }
  /// Returns the bytes that the server can still take, or nullopt if it has no maxmemory.
  std::optional<uint64_t> room();
  /// Asks the server only once.
  const SizeLimits& limits();
  /// Throws if this key of `source` is a string that is too long for this server.
  void require_fit(NodeConnection& source, uint32_t database, const keys::KeyFacts& facts);
  /// Throws if the part has an element that is too long for this server.
  void require_fit(const keys::Record& part);

 private:
  const MigrationSite& site_;
  const size_t node_;
  keys::Endpoint endpoint_;
  keys::Keyspace keyspace_;
  std::string run_id_;
  std::optional<std::string> events_;
  std::optional<SizeLimits> limits_;
  uint64_t epoch_of_scans_ = 0;
};

}  // namespace quorate::control
