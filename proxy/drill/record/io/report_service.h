// ReportService: this proxy's part in the reports of drills. It joins the recorder, the collector
// and the kept reports, and serves their routes of the admin port. Runs on the control loop.
#pragma once

#include <uv.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "proxy/admin/drill_routes.h"
#include "proxy/common/clock.h"
#include "proxy/drill/record/io/collector.h"
#include "proxy/drill/record/io/recorder.h"
#include "proxy/drill/report/io/report_sync.h"
#include "proxy/drill/report/report.h"

namespace quorate::drill {

class ReportService final : public admin::Drills {
 public:
  /// The arguments must outlive this object.
  ReportService(uv_loop_t* loop, const config::Settings& settings,
                const control::Topology& topology, const control::Timeline& timeline,
                const control::FaultTracker& faults, control::WorkerQueries& queries,
                member::Membership& membership)
      : recorder_(loop, topology, timeline, faults, queries),
        collector_(topology, faults, recorder_, membership),
        reports_(loop, settings.cluster, membership) {}

  /// Called when a drill begins or ends, and ten times a second. REQUIRES: the workers run.
  void update(const std::optional<control::RunningDrill>& running) {
    const base::Instant now = common::monotonic_now();
    recorder_.update(running);
    collector_.update(running.has_value(), now);
    reports_.update(running, now);
  }

  void on_message(const member::DrillMessage& message) {
    collector_.on_message(message);
    reports_.on_message(message, common::monotonic_now());
  }

  uint64_t highest_number() const { return reports_.highest_number(); }
  /// The loop must keep running until the handles are closed.
  void close() { recorder_.close(); }

  void observations(uint64_t number, bool is_brief, Answer answer) override {
    collector_.collect(number, is_brief, std::move(answer));
  }
  std::optional<std::string> keep(std::string report) override {
    return reports_.publish(std::move(report), common::monotonic_now());
  }

  std::string list() const override { return reports_.store().list(); }
  const std::string* find(uint64_t number) const override { return reports_.store().find(number); }
  std::string html_of(std::string_view report) const override { return report_page(report); }

 private:
  Recorder recorder_;
  Collector collector_;
  ReportSync reports_;
};

}  // namespace quorate::drill
