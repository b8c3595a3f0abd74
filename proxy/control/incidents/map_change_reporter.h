// MapChangeReporter: reports what a new map and a new plan have changed, for the log and the
// timeline: ejected and restarted backends, rings, primaries and lost writes. BackendTracker
// reports the rest. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/control/timeline/event_batch.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

class MapChangeReporter {
 public:
  /// Returns the keys that a failover has lost, if this member has read them back.
  using LostKeys = std::function<std::vector<std::string>(cluster::PoolSerial, uint64_t number)>;

  explicit MapChangeReporter(LostKeys lost_keys) : lost_keys_(std::move(lost_keys)) {}

  /// Notes who has seen the backend fail. Call it before the map with the ejection.
  void on_seen_by(cluster::BackendSerial backend, std::vector<cluster::MemberId> members);
  /// `plan` was built from `map`. Without `is_live`, both are history, and cause no events.
  void on_plan(std::shared_ptr<const cluster::ClusterMap> map, const relay::ServingPlan& plan,
               bool is_live, uint64_t now_ms, EventBatch& batch);

 private:
  void tell_backend(const cluster::ClusterMap& map, const cluster::Backend& before,
                    const cluster::Backend& backend, uint64_t now_ms, EventBatch& batch) const;
  void tell_losses(const cluster::Pool& before, const cluster::Pool& pool, uint64_t now_ms,
                   EventBatch& batch) const;

  LostKeys lost_keys_;
  std::shared_ptr<const cluster::ClusterMap> map_ = std::make_shared<const cluster::ClusterMap>();
  std::map<cluster::PoolId, uint64_t> epochs_;
  std::map<cluster::BackendSerial, std::vector<cluster::MemberId>> seen_by_;
};

}  // namespace quorate::control
