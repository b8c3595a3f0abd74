#include "proxy/admin/request_scheduler.h"

#include <algorithm>
#include <utility>

namespace quorate::admin {

void RequestScheduler::add(uint64_t connection, std::string path) {
  waiting_.push_back({connection, std::move(path)});
}

void RequestScheduler::remove(uint64_t connection) {
  std::erase_if(waiting_, [&](const Waiting& one) { return one.connection == connection; });
}

std::optional<uint64_t> RequestScheduler::begin(base::Instant now) {
  if (now < rests_until_) return std::nullopt;
  std::erase_if(holds_, [&](const auto& entry) { return entry.second.until <= now; });
  const auto first = std::ranges::find_if(
      waiting_, [&](const Waiting& one) { return !holds_.contains(one.path); });
  if (first == waiting_.end()) return std::nullopt;
  const Waiting chosen = std::move(*first);
  waiting_.erase(first);
  std::stable_partition(waiting_.begin(), waiting_.end(),
                        [&](const Waiting& one) { return one.path != chosen.path; });
  holds_[chosen.path] = {chosen.connection, now + kLongestHold};
  return chosen.connection;
}

void RequestScheduler::end(uint64_t connection, base::Duration cost, base::Instant now) {
  std::erase_if(holds_, [&](const auto& entry) { return entry.second.connection == connection; });
  rests_until_ = std::max(rests_until_, now + std::min<base::Duration>(cost, kLongestHold));
}

base::Instant RequestScheduler::next_deadline() const {
  base::Instant first = base::kNever;
  for (const Waiting& one : waiting_) {
    const auto hold = holds_.find(one.path);
    first = std::min(first, hold == holds_.end() ? rests_until_ : hold->second.until);
  }
  return std::max(first, rests_until_);
}

}  // namespace quorate::admin
