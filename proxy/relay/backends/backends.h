// Backends: one worker's backends and their links. The class finds the backend of a key and opens
// links.
//
// A backend that the plan has removed stays in the table, because requests may still name it.
// Links (links.h) chooses the link for a request, and LinkCloser (link_closer.h) closes links.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "backends/link/backend.h"
#include "consensus/base/byte_chain.h"
#include "consensus/base/random.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class Backends {
 public:
  Backends(base::ChunkPool& chunks, base::Random& random, Turn& turn, Pools& pools)
      : chunks_(chunks), random_(random), turn_(turn), pools_(pools) {}
  ~Backends();
  Backends(const Backends&) = delete;
  Backends& operator=(const Backends&) = delete;

  /// REQUIRES: a plan has had this backend.
  link::Backend& operator[](cluster::BackendId id) const { return *table_[id]; }
  /// Returns nullptr if no plan has had this backend.
  link::Backend* find(cluster::BackendId id) const {
    return id < table_.size() ? table_[id].get() : nullptr;
  }
  bool is_observer() const { return pools_.plan().is_observer; }
  /// Returns a number above every id in the table.
  size_t size() const { return table_.size(); }
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const auto& backend : table_) {
      if (backend != nullptr) visit(*backend);
    }
  }
  link::Backend& of(const link::Link& link) const { return *table_[link.backend()]; }
  PoolRuntime& pool_of(const link::Link& link) { return pools_[of(link).pool()]; }
  const MigrationPlan& migration_of(const link::Backend& backend) const {
    return pools_[backend.pool()].plan->migration;
  }
  /// Returns the backend's entry in the last plan that had the backend.
  const BackendPlan& plan_of(cluster::BackendId id) const { return *plans_[id]; }
  /// Returns true if this plan ejects the backend. Adds the backend, or updates it from the plan.
  bool adopt(const std::shared_ptr<const BackendPlan>& plan);
  /// Replaces the backends of a pool that is gone with empty ones, whose ids other backends may
  /// take. REQUIRES: the io layer has closed their links.
  void clear_pool(cluster::PoolId pool);

  /// Divides `bytes` among the backends, as the bound for the queue of each shared link.
  void limit_queues(size_t bytes);

  /// Returns the backend that owns `key`.
  [[gnu::always_inline]] link::Backend& for_key(PoolRuntime& pool, std::string_view key) {
    const PoolPlan& plan = *pool.plan;
    return *table_[plan.nodes[plan.placement.owner(key, random_)]];
  }
  /// Returns the backend that owns a command's only key. A pool of one backend hashes nothing.
  [[gnu::always_inline]] link::Backend& for_only_key(PoolRuntime& pool, std::string_view key) {
    const auto& nodes = pool.plan->nodes;
    return nodes.size() == 1 ? *table_[nodes.front()] : for_key(pool, key);
  }
  /// Returns the backend that owns a key of this client, also if a rule puts it in another pool.
  [[gnu::always_inline]] link::Backend& for_client_key(const Session& session,
                                                       std::string_view key) {
    if (session.routes_keys || key.starts_with('~')) [[unlikely]]
      return by_rules(session, key);
    return for_only_key(pools_[session.pool], key);
  }
  /// Returns an available backend, if the pool has any. Sessions are spread over the backends.
  link::Backend& any(PoolRuntime& pool, const Session& session);
  /// Returns the pool's primary or replica at this address, or nullptr.
  link::Backend* at_address(const PoolPlan& plan, std::string_view host, uint16_t port);
  bool is_replica(const link::Backend& backend) const;
  /// The tracking link of a near cache differs from that of a quorum pool in two ways. It carries
  /// reads, so sync markers apply to it. And clients do not need it, so its failures are not the
  /// backend's.
  bool is_for_near_cache(const link::Link& link) const {
    return link.kind() == link::LinkKind::kTracking && !pools_[of(link).pool()].plan->is_quorum();
  }

  /// Returns true if the link's oldest request may have been routed before the pause of a
  /// migration, or if the backend is paused. Such a request must not be sent again as it is.
  bool is_outdated(const link::Link& link) const;

  /// Starts to connect a closed link.
  void open(link::Link& link);
  /// Resets an open link, and has its socket closed. REQUIRES: its requests have ended.
  void close(link::Link& link);
  /// Returns false if the link is closed and its backoff is not over. Opens a closed link.
  bool ensure_open(link::Link& link);
  /// Opens the pool's main links before a client needs them.
  void preconnect(PoolRuntime& pool);
  /// Starts a new connection attempt to a backend that is down.
  void reconnect(link::Backend& backend);
  /// Returns the link whose connection attempt has the number `opening`, or nullptr if that attempt
  /// was given up.
  link::Link* find_opening(cluster::BackendId server, uint64_t opening);
  /// Returns the number of the latest connection attempt.
  uint64_t last_opening() const { return openings_; }

  /// Schedules a link whose reading was paused, so that its buffered replies are delivered.
  void resume_later(link::Link& link) { resumable_.push_back(&link); }
  /// Returns nullptr if no link is scheduled.
  link::Link* take_resumable();

  /// Returns the time at which a request times out. A large reply extends the time as long as it
  /// makes progress, or as long as its own client is slow. The extension has a limit for the
  /// requests that wait behind the reply.
  base::Instant deadline_of(const link::Pending& pending, const link::Link& link) const;
  /// Reports an event to the control thread.
  void report(uint32_t backend, LinkEvent::Kind kind, LinkLoss loss);

 private:
  void limit_queue(link::Link& link) const;
  link::Backend& by_rules(const Session& session, std::string_view key);
  /// Returns the protocol for a link that no client has asked for. A memcached with a password
  /// accepts the login in only one protocol, so failed attempts alternate between the two.
  link::Flavor first_flavor(const link::Backend& backend) const;

  base::ChunkPool& chunks_;
  base::Random& random_;
  Turn& turn_;
  Pools& pools_;
  std::vector<std::unique_ptr<link::Backend>> table_;      // by BackendId
  std::vector<std::shared_ptr<const BackendPlan>> plans_;  // by BackendId
  std::set<cluster::BackendId> cleared_;
  std::vector<link::Link*> resumable_;
  uint64_t openings_ = 0;
  size_t queue_bytes_ = SIZE_MAX;
};

}  // namespace quorate::relay
