// BusyScriptTracker: passes the workers' records of busy scripts (relay/shared/busy_script_list.h)
// to the cluster, and the cluster's records to the workers. Runs on the control loop. Called by
// Process.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "proxy/control/io/component.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/member/membership.h"
#include "proxy/relay/shared/busy_script_list.h"

namespace quorate::control {

class BusyScriptTracker final : public Component {
 public:
  BusyScriptTracker(const Topology& topology, relay::BusyScriptList& list)
      : topology_(topology), list_(list) {}

  void on_map() override { list_.set_agreed(topology_.map().busy_scripts); }
  void on_tick(const Tick& tick) override {
    if (tick.is_serving) share(tick.membership, tick.now);
  }
  /// Proposes the local records that the cluster lacks, and forgets the others.
  void share(member::Membership& membership, base::Instant now);
  /// Returns true if `request` is `script allow` for a script that only this proxy has refused. The
  /// script is then allowed. Otherwise the request is the cluster's matter.
  bool allows_locally(const std::string& request);

 private:
  struct Proposal {
    cluster::BusyScripts record;
    base::Instant retry_at = base::kNever;  ///< kNever until the proposal has failed
    cluster::Index done_at = 0;             ///< its place in the log, once it is committed
  };

  const Topology& topology_;
  relay::BusyScriptList& list_;
  std::map<uint64_t, Proposal> proposals_;  // by the record's id
  bool may_propose_ = true;                 // false for an observer that may change nothing
};

}  // namespace quorate::control
