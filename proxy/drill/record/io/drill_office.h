// DrillOffice: this proxy's share in the reports of drills. It joins the witness, the hearings and
// the kept reports, and serves their routes of the admin port. Runs on the control loop.
#pragma once

#include <uv.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "proxy/admin/drill_routes.h"
#include "proxy/drill/record/io/hearings.h"
#include "proxy/drill/record/io/witness.h"
#include "proxy/drill/report/io/reports.h"
#include "proxy/drill/report/report_page.h"

namespace quorate::drill {

class DrillOffice final : public admin::Drills {
 public:
  /// The arguments must outlive this object.
  DrillOffice(uv_loop_t* loop, const config::Settings& settings, const control::Topology& topology,
              const control::Timeline& timeline, const control::FaultKeeper& faults,
              control::WorkerQueries& queries, member::Membership& membership)
      : witness_(loop, topology, timeline, faults, queries),
        hearings_(topology, faults, witness_, membership),
        reports_(loop, settings.cluster, membership) {}

  /// Called when a drill begins or ends, and ten times a second. REQUIRES: the workers run.
  void update(const std::optional<control::RunningDrill>& running);
  void on_note(const member::DrillNote& note);
  uint64_t highest_number() const { return reports_.highest_number(); }
  /// The loop must keep running until the handles are closed.
  void close() { witness_.close(); }

  void testimony(uint64_t number, bool is_brief, Answer answer) override {
    hearings_.hear(number, is_brief, std::move(answer));
  }
  std::string keep(std::string report) override;
  std::string list() const override { return reports_.shelf().list(); }
  const std::string* find(uint64_t number) const override { return reports_.shelf().find(number); }
  std::string html_of(std::string_view report) const override { return report_page(report); }

 private:
  Witness witness_;
  Hearings hearings_;
  Reports reports_;
};

}  // namespace quorate::drill
