// DrillService: this proxy's part in drills. It joins the agent, the API, the recorder, the
// collector and the kept reports. It admits canary keys while a drill runs. A component of Process.
#pragma once

#include <uv.h>

#include <functional>
#include <optional>

#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/drill/api/io/drill_agent.h"
#include "proxy/drill/api/io/drill_api.h"
#include "proxy/drill/record/io/collector.h"
#include "proxy/drill/report/io/report_sync.h"

namespace quorate::drill {

/// The references must outlive the service.
struct DrillServiceDependencies {
  uv_loop_t* loop_;
  const control::Phase& phase_;
  const config::Settings& settings_;
  control::Topology& topology_;
  control::FaultTracker& faults_;
  control::Timeline& timeline_;
  const control::Workers& workers_;
  control::WorkerQueries& queries_;
  const std::function<void()> publish_plan_;
};

class DrillService final : public control::Component, DrillServiceDependencies {
 public:
  explicit DrillService(const DrillServiceDependencies& dependencies)
      : DrillServiceDependencies(dependencies) {}

  void set_membership(member::Membership& membership) override;
  void on_map() override { update(); }
  void on_tick(const control::Tick&) override { update(); }
  void on_message(const member::DrillMessage& message);
  void close() override;

  DrillAgent& agent() { return agent_; }
  /// These three REQUIRE that set_membership() was called.
  DrillApi& api() { return *api_; }
  Collector& collector() { return *collector_; }
  ReportSync& reports() { return *reports_; }

 private:
  void update();

  DrillAgent agent_{topology_, faults_, timeline_};
  std::optional<DrillApi> api_;
  std::optional<Recorder> recorder_;
  std::optional<Collector> collector_;
  std::optional<ReportSync> reports_;
};

}  // namespace quorate::drill
