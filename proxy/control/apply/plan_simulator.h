// PlanSimulator: collects the steps of `quorate apply`. It tries each command on a copy of the map,
// and then changes that copy as the cluster would: servers join, replicas get in sync, primaries
// switch over. After the first refusal it takes no more steps. Pure. Called by plan_apply().
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "proxy/control/apply/apply_plan.h"

namespace quorate::control {

class PlanSimulator {
 public:
  /// `steps` are those that change no map. The references must outlive this object.
  PlanSimulator(const cluster::ClusterMap& map, const ApplyContext& context,
                std::vector<ApplyStep> steps);

  const cluster::ClusterMap& first_map() const { return first_map_; }
  /// Returns the map that the steps so far leave.
  const cluster::ClusterMap& map() const { return map_; }
  /// Returns true if the last step hides keys.
  bool has_hidden_keys() const { return !steps_.empty() && steps_.back().hides_keys; }
  bool has_refused() const { return !refusal_.empty(); }

  /// The step waits for `needs`, and for all servers that await() has named in its pool.
  void add(OperatorRequest request, std::set<std::string> needs);
  /// Notes a pool that the reload creates.
  void create(cluster::DefinePool seed);
  /// Notes the encryption keys that the reload gives this proxy.
  void load_keys(const config::PoolSettings& pool);
  /// Makes the later steps of the pool, and the end of the plan, wait for this server.
  void await(const std::string& pool, const std::string& address);
  void refuse(const std::string& why);

  OrMessage<ApplyPlan> finish();

 private:
  void add_rewrite(OperatorRequest request);

  const cluster::ClusterMap& first_map_;
  const ApplyContext& context_;
  cluster::ClusterMap map_;
  std::vector<ApplyStep> steps_;
  std::map<std::string, std::set<std::string>> awaited_;  ///< by pool
  std::string refusal_;
};

}  // namespace quorate::control
