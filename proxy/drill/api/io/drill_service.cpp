#include "proxy/drill/api/io/drill_service.h"

#include "proxy/common/clock.h"

namespace quorate::drill {

void DrillService::set_membership(member::Membership& membership) {
  agent_.set_membership(membership);
  reports_.emplace(loop_, settings_, topology_, timeline_, faults_, queries_, membership);
  api_.emplace(settings_, topology_, agent_, membership,
               DrillApi::Upcalls{[this] { return reports_->highest_number() + 1; }});
}

void DrillService::on_message(const member::DrillMessage& message) {
  agent_.on_message(message);
  api_->update();
  reports_->on_message(message);
}

void DrillService::close() {
  if (reports_) reports_->close();
}

void DrillService::update() {
  if (phase_ == control::Phase::kStopping) return;
  if (topology_.renew_canary_pass(common::wall_now())) publish_plan_();
  if (!api_) return;
  agent_.update();
  if (!workers_.empty()) reports_->update(agent_.drill_state().running());
  api_->update();
}

}  // namespace quorate::drill
