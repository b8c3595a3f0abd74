// ReadinessTracker: gives control::ReadyProxies its facts, tells the other proxies whether this one
// is ready, and puts the list of ready proxies into the plan. It rests unless a pool lists the
// proxies.
//
// Runs on the control loop. A component of Process.
#pragma once

#include <functional>
#include <utility>

#include "proxy/control/incidents/io/incident_tracker.h"
#include "proxy/control/io/component.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/plan/ready_proxies.h"
#include "proxy/process/status/admin_pages.h"
#include "proxy/process/upgrade/upgrader.h"

namespace quorate::process {

class ReadinessTracker final : public control::Component {
 public:
  /// All must outlive the tracker.
  struct Sources {
    const control::Phase& phase;
    const config::Settings& settings;
    control::Topology& topology;
    control::IncidentTracker& incident_tracker;
    AdminPages& pages;
    const Upgrader& upgrader;
  };

  ReadinessTracker(const Sources& sources, std::function<void()> publish_plan)
      : from_(sources), publish_plan_(std::move(publish_plan)) {}

  void set_membership(member::Membership& membership) override { membership_ = &membership; }
  void on_tick(const control::Tick& tick) override;
  /// Does the work of the next tick now. Must not be called from within the membership.
  void update();
  control::ReadyProxies& proxies() { return proxies_; }

 private:
  bool is_needed() const;
  bool has_sentinel_port() const;

  const Sources from_;
  const std::function<void()> publish_plan_;
  member::Membership* membership_ = nullptr;
  control::ReadyProxies proxies_;
};

}  // namespace quorate::process
