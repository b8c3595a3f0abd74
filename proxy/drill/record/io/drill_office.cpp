#include "proxy/drill/record/io/drill_office.h"

#include "proxy/common/clock.h"

namespace quorate::drill {

void DrillOffice::update(const std::optional<control::RunningDrill>& running) {
  const base::Instant now = common::monotonic_now();
  witness_.update(running);
  hearings_.update(running.has_value(), now);
  reports_.update(running, now);
}

void DrillOffice::on_note(const member::DrillNote& note) {
  hearings_.on_note(note);
  reports_.on_note(note, common::monotonic_now());
}

std::string DrillOffice::keep(std::string report) {
  return reports_.publish(std::move(report), common::monotonic_now());
}

}  // namespace quorate::drill
