// Health reports: the leader requests them, voters send them, and the Jury evaluates them (jury.h).
//
//   leader: Pulse(stamp of its clock) ──► voter: Report(that stamp, its age, probe results)
//   voter, when a result changes or a session is new: Report at once, with the last stamp
#include <algorithm>

#include "consensus/group/mutation.h"
#include "consensus/group/state.h"

namespace quorate::group {
namespace {

int64_t stamp_of(Instant when) { return when.time_since_epoch().count(); }

}  // namespace

void Group::State::begin_to_lead() {
  began_to_lead_ = now_;
  inherited_ = raft_.log().last_index();
  next_pulse_ = now_;
  jury_.begin(map_, now_);
  census_.begin();
  placement_ = {};
  next_rules_note_ = now_ + options_.rules_delay;
}

void Group::State::pulse() {
  next_pulse_ = now_ + options_.report_interval;
  for (const MemberId id : raft_.configuration().members()) {
    if (id != self_) send(id, Pulse{term_, stamp_of(now_)});
  }
  handle(self_, make_roster(stamp_of(now_)));
  if (outdated_) hand_over();
  report_wanted_ = true;
}

void Group::State::handle(MemberId from, const Pulse& message) {
  // The first Pulse of a term arrives before the leader's first Raft message.
  if (leader_.value_or(from) != from || message.term != term_) return;
  // Ignore a Pulse that a newer Pulse has overtaken, but only for one interval. Otherwise a single
  // stamp far in the future would silence this voter for the rest of the term.
  const bool late = last_pulse_ && last_pulse_->from == from && last_pulse_->term == message.term &&
                    message.stamp < last_pulse_->stamp &&
                    now_ - last_pulse_->arrived < options_.report_interval;
  if (late) return;
  last_pulse_ = {from, message.term, message.stamp, now_};
  if (!census_.program_of(from)->is_first() || mutated(Mutation::kRosterToFirstRelease)) {
    send(from, make_roster(message.stamp));
  }
  report_wanted_ = true;
}

Report Group::State::make_report() const {
  Report report;
  report.term = term_;
  report.sights = detector_.sights(now_);
  report.sessions = feed_.sessions(now_);
  if (session_ != SessionId{}) report.sessions.push_back({session_, Duration(0), map_.index});
  return report;
}

void Group::State::report() {
  if (outdated_) return;  // the backends in an old map may have other addresses by now
  if (leads_) {
    jury_.on_report(self_, make_report(), now_, now_);
    deliberate_wanted_ = true;
    return;
  }
  const bool asked = last_pulse_ && leader_ == last_pulse_->from && term_ == last_pulse_->term;
  if (!asked) return;
  Report report = make_report();
  report.stamp = last_pulse_->stamp;
  report.held = now_ - last_pulse_->arrived;
  send(last_pulse_->from, std::move(report));
}

/// Returns true for a stamp from this leader's current term.
bool Group::State::answers_own_pulse(raft::Term term, int64_t stamp) const {
  return leads_ && term == term_ && stamp <= stamp_of(now_) && stamp >= stamp_of(began_to_lead_);
}

void Group::State::handle(MemberId from, const Report& message) {
  if (!answers_own_pulse(message.term, message.stamp)) return;
  jury_.on_report(from, message, Instant(Duration(message.stamp)), now_);
  deliberate_wanted_ = true;
}

void Group::State::deliberate() {
  deliberate_wanted_ = false;
  for (Jury::Proposal& proposal : jury_.deliberate(map_, raft_.configuration(), now_)) {
    start(proposal.about, std::move(proposal.change));
  }
  for (Event& event : jury_.take_held()) events_.push_back(std::move(event));
}

}  // namespace quorate::group
