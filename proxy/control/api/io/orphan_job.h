// OrphanJob: POST /api/v1/orphans. Runs one sweep for orphans at a time, as a Job.
//
//   {"pool":"cache","delete":false}     starts a sweep; the reply has the sweep's "id"
//   {"change":{"do":"backend add",…}} starts a sweep that previews this change without making it,
//                                     and counts at most a million keys
//   {"id":7}                          polls: returns "done", and then the counts of the "servers"
//   {"id":7,"cancel":true}            also asks the sweep to end
//
// A sweep ends early if its pool's ring changes, or if no poll arrives for 10 s. A sweep of
// the present ring is done when the map has its count, so that the next status agrees with it.
// Called on the control thread only.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "proxy/control/io/job.h"
#include "proxy/control/orphans/io/orphan_sweep.h"
#include "proxy/control/plan/plan_builder.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class OrphanJob {
 public:
  /// The state of the process; `builder` has made `plan` from `settings` and `map`.
  struct Context {
    const config::Settings& settings;
    const cluster::ClusterMap& map;
    const PlanBuilder& builder;
    OrphanFinder::Plan plan;
    member::Membership& membership;
    bool has_leader;  ///< false if the group is unreachable, so that the ring may be outdated
  };
  using Answer = std::pair<int, std::string>;  ///< HTTP status and JSON

  Answer answer(const std::string& text, const Context& context);
  /// Ends the sweep if its pool's ring has changed. REQUIRES: no worker has `plan` yet.
  void on_plan(const relay::ServingPlan& plan);
  bool is_sweeping() const { return job_.is_running(); }

 private:
  void begin(const Context& context, const relay::PoolPlan& pool, std::vector<OrphanFinder> finders,
             std::vector<ServerInUse> others, bool is_for_plan);
  /// Returns true while the count of a sweep that has ended is on its way into the map.
  bool is_recording(const Context& context);
  Answer progress(const Context& context);

  cluster::PoolId pool_ = 0;
  std::string pool_name_;
  uint64_t epoch_ = 0;
  bool deletes_ = false;
  bool must_record_ = false;
  uint64_t recorded_at_ = 0;  ///< the log index of the count; UINT64_MAX until the group answers
  std::vector<SweptServer> servers_;   // belongs to the job while it runs
  Job job_{std::chrono::seconds(10)};  // declared last, so that its thread ends first
};

}  // namespace quorate::control
