// CacheAttempt: the Attempt of a memcached pool. docs/internals/migration-memcached.md says why
// this order is safe. Pure.
//
//   copying     connect · claim · check the servers · fence the proxies · delete the old copies ·
//               copy all · stop the copies · look for doubts · cut over
//   cleaning    connect · claim · fence the proxies · delete · end
//               until the deletion, a report makes the targets flush
//   cancelling  connect · claim · stop the copies · delete · end
//
// To fence: await the proxies that have a session · raise the fence · wait for the leases.
#pragma once

#include <chrono>
#include <deque>
#include <variant>

#include "proxy/control/migration/attempt.h"

namespace quorate::control {

class CacheAttempt final : public Attempt {
 public:
  CacheAttempt(const cluster::ClusterMap& map, const cluster::Pool& pool,
               cluster::SessionId session, cluster::MigrationProgress& progress);

  Output advance(const cluster::ClusterMap& map, const cluster::Pool& pool,
                 base::Instant now) override;
  void on_result(const CopierResult& result, base::Instant now) override;
  void on_outcome(const group::Outcome& outcome, base::Instant now) override;
  base::Instant deadline() const override;

 private:
  /// Until each proxy with a session has noted Pool::migration_fence.
  struct AwaitProxies {};
  using Step = std::variant<CopierStep, Proposal, Wait, AwaitProxies>;

  void plan_fence();
  /// Returns true while the first step waits.
  bool waits(const cluster::ClusterMap& map, const cluster::Pool& pool, base::Instant now);
  CopierTask task_for(CopierStep step);

  std::deque<Step> steps_;
  uint64_t fence_ = 0;  // the proxies have noted it
  std::optional<base::Instant> waits_since_;
  base::Instant waits_until_ = base::kNever;
  base::Instant next_look_{};  // for reports, after the cutover
};

}  // namespace quorate::control
