// ShardService: the control thread's work for pools with shards. It runs the failover of Redis
// shards and of memcached shards, and the watch that reports on both. A component of Process.
#pragma once

#include <uv.h>

#include <functional>
#include <optional>

#include "proxy/control/health/backend_tracker.h"
#include "proxy/control/io/component.h"
#include "proxy/control/quorum/replica_admission.h"
#include "proxy/control/shards/io/cache_failover_driver.h"
#include "proxy/control/shards/io/failover_driver.h"
#include "proxy/control/shards/io/forgery_watch.h"
#include "proxy/control/shards/io/shard_watch.h"

namespace quorate::control {

/// The references must outlive the ShardService.
struct ShardServiceDependencies {
  uv_loop_t* loop_;
  io::ReadBuffer& buffer_;
  const config::Settings& settings_;
  const Topology& topology_;
  const ReplicaAdmission& admission_;
  const BackendTracker& backends_;
  const std::function<bool()> has_caught_up_;  ///< see ShardWatch::on_tick()
};

class ShardService final : public Component, ShardServiceDependencies {
 public:
  ShardService(const ShardServiceDependencies& dependencies, relay::ProcessFacts& facts);

  void set_membership(member::Membership& membership) override;
  /// Makes the failover take a step soon. Called for each map of the membership.
  void wake();
  void on_plan() override;
  void on_tick(const Tick& tick) override;
  void close() override;

  const ShardWatch& watch() const { return watch_; }

 private:
  failover::ServerReport report_of(cluster::BackendSerial server) const;

  ShardWatch watch_;
  std::optional<FailoverDriver> redis_;    ///< set with the membership
  std::optional<ForgeryWatch> forgeries_;  ///< likewise
  CacheFailoverDriver memcached_;
};

}  // namespace quorate::control
