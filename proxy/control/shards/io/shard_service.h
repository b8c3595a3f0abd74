// ShardService: the control thread's work for pools with shards. A component of Process.
//
//   every proxy   ProgressWatch         polls the servers, for the lag and for estimates
//                 shard_log.h           logs what changes in the map
//                 ShardFacts            go to the workers, for QUORATE STATUS
//   the leader    FailoverDriver        runs the failover of Redis shards
//                 CacheFailoverDriver   runs that of memcached shards
//                 ForgeryWatch          repairs forged keys of the cluster
//                 LossTracker           finds out what each failover has lost
//                 join refusals         go into the map when they change, so all proxies show them
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "proxy/control/health/backend_tracker.h"
#include "proxy/control/io/component.h"
#include "proxy/control/quorum/replica_admission.h"
#include "proxy/control/shards/io/cache_failover_driver.h"
#include "proxy/control/shards/io/failover_driver.h"
#include "proxy/control/shards/io/forgery_watch.h"
#include "proxy/control/shards/io/loss_tracker.h"
#include "proxy/control/shards/io/progress_watch.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::control {

/// The references must outlive the ShardService.
struct ShardServiceDependencies {
  uv_loop_t* loop_;
  io::ReadBuffer& buffer_;
  const config::Settings& settings_;
  const Topology& topology_;
  const ReplicaAdmission& admission_;
  const BackendTracker& backends_;
  const std::function<bool()> has_caught_up_;  ///< false while the map is history
};

class ShardService final : public Component, ShardServiceDependencies {
 public:
  ShardService(const ShardServiceDependencies& dependencies, relay::ProcessFacts& facts)
      : ShardServiceDependencies(dependencies), facts_(facts) {}

  void set_membership(member::Membership& membership) override;
  /// Makes the failover take a step soon. Called for each map of the membership.
  void wake();
  void on_plan() override;
  void on_tick(const Tick& tick) override;
  void close() override;

  const ProgressTable& progress() const { return progress_.table(); }
  const LossTracker& losses() const { return losses_; }

 private:
  void publish_facts(base::Instant now);
  /// Returns what the leader knows about a server.
  failover::ServerReport report_of(cluster::BackendSerial server) const;
  void note_join_refusals(member::Membership& membership, base::Instant now, uint64_t unix_seconds);

  relay::ProcessFacts& facts_;
  ProgressWatch progress_{loop_, buffer_};
  LossTracker losses_{settings_, topology_, progress_.table(), progress_.history()};
  std::optional<FailoverDriver> redis_;    ///< set with the membership
  std::optional<ForgeryWatch> forgeries_;  ///< likewise
  CacheFailoverDriver memcached_{loop_, buffer_, topology_};
  std::shared_ptr<const cluster::ClusterMap> logged_map_;
  cluster::Index facts_index_ = 0;
  base::Instant next_facts_{};
  base::Instant not_leading_at_{};
  base::Instant next_refusals_{};
  /// The earliest time of a server's next NoteJoinRefusal. Times in the past are dropped.
  std::map<cluster::BackendSerial, base::Instant> next_notes_;
};

}  // namespace quorate::control
