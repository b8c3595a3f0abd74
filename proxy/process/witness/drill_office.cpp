#include "proxy/process/witness/drill_office.h"

#include "proxy/io/clock.h"

namespace quorate::process {

void DrillOffice::update(const std::optional<drill::RunningDrill>& running) {
  const base::Instant now = io::monotonic_now();
  witness_.update(running);
  hearings_.update(running.has_value(), now);
  reports_.update(running, now);
}

void DrillOffice::on_note(const member::DrillNote& note) {
  hearings_.on_note(note);
  reports_.on_note(note, io::monotonic_now());
}

std::string DrillOffice::keep(std::string report) {
  return reports_.publish(std::move(report), io::monotonic_now());
}

}  // namespace quorate::process
