#include "proxy/drill/record/io/report_service.h"

#include "proxy/common/clock.h"

namespace quorate::drill {

void ReportService::update(const std::optional<control::RunningDrill>& running) {
  const base::Instant now = common::monotonic_now();
  recorder_.update(running);
  collector_.update(running.has_value(), now);
  reports_.update(running, now);
}

void ReportService::on_message(const member::DrillMessage& message) {
  collector_.on_message(message);
  reports_.on_message(message, common::monotonic_now());
}

std::optional<std::string> ReportService::keep(std::string report) {
  return reports_.publish(std::move(report), common::monotonic_now());
}

}  // namespace quorate::drill
