#include "proxy/drill/api/io/drill_service.h"

#include "proxy/common/clock.h"

namespace quorate::drill {

void DrillService::set_membership(member::Membership& membership) {
  agent_.set_membership(membership);
  recorder_.emplace(loop_, topology_, timeline_, faults_, queries_);
  collector_.emplace(topology_, faults_, *recorder_, membership);
  reports_.emplace(loop_, settings_.cluster, membership);
  api_.emplace(settings_, topology_, agent_, membership,
               [this] { return reports_->highest_number() + 1; });
}

void DrillService::on_message(const member::DrillMessage& message) {
  agent_.on_message(message);
  api_->update();
  collector_->on_message(message);
  reports_->on_message(message, common::monotonic_now());
}

void DrillService::close() {
  if (recorder_) recorder_->close();
}

void DrillService::update() {
  if (phase_ == control::Phase::kStopping) return;
  if (topology_.renew_canary_pass(common::wall_now())) publish_plan_();
  if (!api_) return;
  agent_.update();
  if (!workers_.empty()) {
    const std::optional<control::RunningDrill>& running = agent_.drill_state().running();
    const base::Instant now = common::monotonic_now();
    recorder_->update(running);
    collector_->update(running.has_value(), now);
    reports_->update(running, now);
  }
  api_->update();
}

}  // namespace quorate::drill
