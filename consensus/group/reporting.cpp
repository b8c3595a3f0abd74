// Health reports: the leader requests them, voters send them, and the EjectionVote evaluates them
// (ejection_vote.h).
//
//   leader: ReportRequest(stamp of its clock) ──► voter: HealthReport(that stamp, its age, results)
//   voter, when a result changes or a session is new: HealthReport at once, with the last stamp

#include "consensus/group/group.h"

namespace quorate::group {
namespace {

int64_t stamp_of(Instant when) { return when.time_since_epoch().count(); }

}  // namespace

void Group::begin_to_lead() {
  began_to_lead_ = now_;
  inherited_ = raft_.log().last_index();
  next_report_request_ = now_;
  ejection_vote_.begin(map_, now_);
  versions_.begin();
  placement_ = {};
  next_version_note_ = now_ + options_.version_delay;
}

void Group::request_reports() {
  next_report_request_ = now_ + options_.report_interval;
  for (const MemberId id : raft_.configuration().members()) {
    if (id != self_) send(id, ReportRequest{term_, stamp_of(now_)});
  }
  handle(self_, make_version_report(stamp_of(now_)));
  if (outdated_) hand_over();
  report_wanted_ = true;
}

void Group::handle(MemberId from, const ReportRequest& message) {
  // The first ReportRequest of a term arrives before the leader's first Raft message.
  if (leader_.value_or(from) != from || message.term != term_) return;
  // Ignore a ReportRequest that a newer ReportRequest has overtaken, but only for one interval.
  // Otherwise a single stamp far in the future would silence this voter for the rest of the term.
  const bool late = last_report_request_ && last_report_request_->from == from &&
                    last_report_request_->term == message.term &&
                    message.stamp < last_report_request_->stamp &&
                    now_ - last_report_request_->arrived < options_.report_interval;
  if (late) return;
  last_report_request_ = {from, message.term, message.stamp, now_};
  send(from, make_version_report(message.stamp));
  report_wanted_ = true;
}

HealthReport Group::make_report() const {
  HealthReport report;
  report.term = term_;
  report.summaries = detector_.summaries(now_);
  report.sessions = feed_.sessions(now_);
  if (session_ != SessionId{}) report.sessions.push_back({session_, Duration(0), map_.index});
  return report;
}

void Group::report() {
  if (outdated_) return;  // the backends in an old map may have other addresses by now
  if (leads_) {
    ejection_vote_.on_report(self_, make_report(), now_, now_);
    decision_wanted_ = true;
    return;
  }
  const bool asked = last_report_request_ && leader_ == last_report_request_->from &&
                     term_ == last_report_request_->term;
  if (!asked) return;
  HealthReport report = make_report();
  report.stamp = last_report_request_->stamp;
  report.held = now_ - last_report_request_->arrived;
  send(last_report_request_->from, std::move(report));
}

/// Returns true for a stamp from this leader's current term.
bool Group::answers_own_report_request(raft::Term term, int64_t stamp) const {
  return leads_ && term == term_ && stamp <= stamp_of(now_) && stamp >= stamp_of(began_to_lead_);
}

void Group::handle(MemberId from, const HealthReport& message) {
  if (!answers_own_report_request(message.term, message.stamp)) return;
  ejection_vote_.on_report(from, message, Instant(Duration(message.stamp)), now_);
  decision_wanted_ = true;
}

void Group::decide() {
  decision_wanted_ = false;
  for (EjectionVote::Proposal& proposal :
       ejection_vote_.decide(map_, raft_.configuration(), now_)) {
    start(proposal.about, std::move(proposal.change));
  }
  for (Event& event : ejection_vote_.take_held()) events_.push_back(std::move(event));
}

}  // namespace quorate::group
