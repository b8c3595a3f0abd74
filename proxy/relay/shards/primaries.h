// Primaries: the primary of each Redis shard, and whether commands wait for the next one.
//
// A command waits (Wait::kPrimary) during a switchover, and while its primary cannot be reached and
// has a failover target. The command is not consumed, so a waiting client holds no more memory than
// a client that waits for a slow server, and its commands keep their order.
//
// The deadline belongs to the shard, not to a command: after the pool's wait limit all commands go
// on, to the primary or to their error. HeldRequests keeps the requests that had left already, and
// LinkRecovery closes the links of a former primary.
//
// Commands wait in the same way for a backend that a migration has paused, also without a shard.
// After the deadline they fail.
//
// While a shard has fewer copies than its min_copies, only its writes wait. They are refused once
// that has lasted for two seconds.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "proxy/relay/backends/backends.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

/// The error for a write that was not sent because of min_copies, without its "-".
inline constexpr std::string_view kTooFewCopies =
    "NOREPLICAS Not enough good replicas to write: the shard has fewer copies than min_copies";

class Primaries {
 public:
  Primaries(Turn& turn, Backends& backends, Clients& clients)
      : turn_(turn), backends_(backends), clients_(clients) {}

  /// The differences between two plans that concern open links.
  struct Changes {
    struct Move {
      cluster::BackendId former;
      bool is_planned;  ///< this worker has seen the switchover, and the former primary is alive
    };
    std::vector<Move> moves;
    std::vector<cluster::BackendId> dropped;  ///< replicas that may no longer serve reads
  };
  /// Adds to `changes`. `before` is nullptr for a new pool.
  void adopt(const PoolPlan* before, const PoolPlan& plan, Changes& changes);
  /// Forgets the shard of a backend whose pool is gone.
  void forget(link::Backend& backend) {
    set_lacks_copies(backend, false);
    if (backend.number() < servers_.size()) servers_[backend.number()] = {};
  }

  /// Returns true if the backend is or was a server of a Redis shard.
  bool is_in_shard(const link::Backend& backend) const {
    return backend.number() < servers_.size() && servers_[backend.number()].primary.has_value();
  }
  /// Returns the primary of the backend's shard, or the backend itself if it has no shard.
  link::Backend& primary_of(const link::Backend& backend) const {
    return backends_[is_in_shard(backend) ? *servers_[backend.number()].primary : backend.number()];
  }
  /// Returns true if another server is the primary of the backend's shard.
  bool has_other_primary(const link::Backend& backend) const {
    return &primary_of(backend) != &backend;
  }
  /// Returns true if another server is the shard's primary, or would be promoted after a failure.
  bool has_failover_target(const link::Backend& backend) const {
    return is_in_shard(backend) &&
           (has_other_primary(backend) || servers_[backend.number()].has_failover_target);
  }

  /// Returns true if a new command for the backend must return Wait::kPrimary.
  bool holds_commands(const link::Backend& backend) {
    if (backend.is_switching_over() || backend.is_paused()) return wait(backend);
    if (backend.available()) return false;
    const bool is_cache_with_replica =
        backend.number() < servers_.size() && servers_[backend.number()].is_cache_with_replica;
    return is_cache_with_replica ? wait(backend) : waits_after_failure(backend);
  }
  /// Returns true if a command that cannot reach the backend must return Wait::kPrimary, not an
  /// error.
  bool waits_after_failure(const link::Backend& backend);
  /// Returns true if any primary of any pool lacks_copies().
  bool any_lacks_copies() const { return lacking_ != 0; }
  /// Decides by min_copies about a write that has not been sent. After a pause, the sessions with
  /// Wait::kPrimary are resumed.
  SendDecision admit_write(const link::Backend& backend);
  /// Resumes the sessions with Wait::kPrimary soon, and not after `latest`.
  void resume_soon(base::Instant latest = base::kNever);
  /// Like resume_soon(), for a session whose command has several steps.
  void schedule_soon(const Session& session);

  /// The backend has refused this worker, but may accept it after the next plan. Its commands wait.
  void expect_plan(const link::Backend& backend) {
    if (!is_in_shard(backend)) return;
    servers_[backend.number()].new_until = turn_.now() + backend.limits().wait_limit();
  }
  /// Sets Backend::is_paused() from the pool's plan and from Backend::newer_fence.
  void update_pause(link::Backend& backend, const MigrationPlan& migration);
  /// The server has fenced a connection out. The commands that this event wakes are tried again.
  void on_fenced_out(const link::Backend& backend) {
    servers_[backend.number()].fenced_at = turn_.now();
  }

  /// A link to the backend has finished its handshake.
  void on_ready(const link::Backend& backend);
  void on_time();
  /// Dispatches all waiting commands again.
  void resume_all();

 private:
  struct Server {
    std::optional<cluster::BackendId> primary;
    bool has_failover_target = false;
    /// A memcached primary with a failover target. New commands wait, but no request moves.
    bool is_cache_with_replica = false;
    base::Instant new_until{};  ///< this worker may still have to connect to a new primary
    base::Instant deadline{};   ///< the end of the current wait
    base::Instant last_asked{};
    base::Instant fenced_at = base::kNever;
    base::Instant refuses_from{};  ///< while it lacks_copies(): the end of the writes' wait
  };

  void adopt_cache(const PoolPlan* before, const PoolPlan& plan);
  void move(const ShardPlan& before, cluster::BackendId new_primary, Changes& changes);
  void adopt_copies(const PoolPlan* before, const PoolPlan& plan);
  void set_lacks_copies(link::Backend& backend, bool lacks);
  /// Returns false if the shard's deadline has passed.
  bool wait(const link::Backend& backend);

  Turn& turn_;
  Backends& backends_;
  Clients& clients_;
  std::vector<Server> servers_;  // by BackendId
  std::vector<base::SlabId> stepping_;
  base::Instant resume_at_ = base::kNever;
  uint32_t lacking_ = 0;  // the backends that lacks_copies()
};

}  // namespace quorate::relay
