#include "proxy/control/health/outage.h"

#include <algorithm>

namespace quorate::control {

void Outage::on_answer() {
  *this = {};
  has_answered_ = true;
}

void Outage::on_progress(base::Instant now) {
  if (!is_overdue_) since_ = now;
}

bool Outage::on_symptom(Symptom symptom, base::Instant began, base::Instant now,
                        OutageLimits limits) {
  if (since_ == base::kNever) since_ = began;
  // The first probe after busy_timeout does not count, because its connection alone may be stuck.
  // The next probe uses a new connection.
  bool counts = failures_ > 0 || is_overdue_;
  is_overdue_ = is_overdue_ || length(now) >= limits.busy_timeout;
  switch (symptom) {
    case Symptom::kSilent: break;
    case Symptom::kUnreachable: counts = counts || length(now) >= limits.grace; break;
    case Symptom::kRefused:
      refused_since_ = std::min(refused_since_, now);
      counts = counts || !has_answered_ || now - refused_since_ >= limits.grace;
      break;
  }
  if (counts) ++failures_;
  return counts;
}

}  // namespace quorate::control
