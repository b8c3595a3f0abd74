#include "proxy/control/health/outage.h"

#include <algorithm>
#include <chrono>

namespace quorate::control {

void Outage::on_answer() {
  *this = {};
  has_answered_ = true;
}

void Outage::on_progress(base::Instant now) {
  if (!is_overdue_) since_ = now;
}

void Outage::on_own_pause(base::Duration pause, base::Instant began, base::Instant now) {
  since_ = std::min((since_ == base::kNever ? began : since_) + pause, now);
}

bool Outage::on_symptom(Symptom symptom, base::Instant began, base::Instant now,
                        OutageLimits limits) {
  if (since_ == base::kNever) since_ = began;
  has_been_busy_ = has_been_busy_ || symptom == Symptom::kBusy;
  const base::Duration limit =
      has_been_busy_ ? limits.busy_timeout : limits.busy_threshold.value_or(limits.busy_timeout);
  const bool is_late = length(now) >= limit;
  // The first probe after busy_timeout does not count, because its connection alone may be stuck.
  // The next probe uses a new connection.
  bool counts = failures_ > 0 || (is_overdue_ && is_late);
  is_overdue_ = is_late;
  switch (symptom) {
    case Symptom::kSilent:
    case Symptom::kBusy: break;
    case Symptom::kUnreachable: counts = counts || length(now) >= limits.grace; break;
    case Symptom::kRefused:
      refused_since_ = std::min(refused_since_, now);
      counts = counts || !has_answered_ || now - refused_since_ >= limits.grace;
      break;
  }
  if (counts) ++failures_;
  return counts;
}

bool Outage::is_kill_due(base::Instant now, const OutageLimits& limits) const {
  // The kill must come before the workers give up their connections. After that, only a failover
  // can settle the commands behind the script.
  const base::Duration due = limits.busy_timeout - std::chrono::seconds(1);
  return limits.busy_threshold && *limits.busy_threshold < due && length(now) >= due &&
         !is_overdue_;
}

}  // namespace quorate::control
