#include "proxy/drill/canary/archive.h"

#include <algorithm>

namespace quorate::canary {

namespace {

constexpr base::Duration kCheckAgainAfter = std::chrono::milliseconds(250);
constexpr uint32_t kChecksInFlight = 32;
constexpr uint32_t kDeletionTries = 3;

}  // namespace

void Archive::add(BookedKey key, uint32_t lane, base::Instant now) {
  const uint64_t number = key.key.number;
  const base::Instant last_from = is_finishing_ ? now : key.created + rules_.watch_for;
  entries_.emplace(number, Entry{std::move(key), lane, now, last_from});
  queues_[lane].due.emplace(now, number);
  make_room();
}

void Archive::make_room() {
  // The rate is chosen so that this bound is met only if nearly every key is suspect or unreadable.
  if (entries_.size() <= kMostKeys) return;
  Entry& oldest = entries_.begin()->second;
  if (!oldest.is_judged) judge(oldest, false);
  const uint64_t number = entries_.begin()->first;
  std::erase_if(queues_[oldest.lane].due, [&](const auto& due) { return due.second == number; });
  entries_.erase(number);
}

void Archive::finish(base::Instant now) {
  is_finishing_ = true;
  last_progress_ = now;
  for (auto& [number, entry] : entries_) entry.last_from = now;
  for (Queue& queue : queues_) {
    for (const auto& [due, number] : std::exchange(queue.due, {})) queue.due.emplace(now, number);
  }
}

std::optional<Order> Archive::next(base::Instant now) {
  // At the end no lane runs, so the checks may use all connections.
  if (!is_finishing_ && in_flight_ >= kChecksInFlight) return std::nullopt;
  for (size_t tried = 0; tried < queues_.size(); ++tried) {
    Queue& queue = queues_[next_queue_++ % queues_.size()];
    if (queue.in_flight != 0 || queue.due.empty() || queue.due.begin()->first > now) continue;
    const Entry& entry = entries_.at(queue.due.begin()->second);
    queue.due.erase(queue.due.begin());
    ++queue.in_flight;
    ++in_flight_;
    return Order{.key = entry.booked.key,
                 .action = entry.is_judged ? Action::kDelete : Action::kRead,
                 .lane = entry.lane,
                 .began = now,
                 .is_check = true};
  }
  return std::nullopt;
}

void Archive::on_reply(const Order& order, const Reply& reply, base::Instant now) {
  Queue& queue = queues_[order.lane];
  --queue.in_flight;
  --in_flight_;
  const auto found = entries_.find(order.key.number);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  const bool has_succeeded = reply.known == Known::kSucceeded;
  if (has_succeeded) last_progress_ = now;
  if (order.action == Action::kRead) {
    queue.due.emplace(on_read(entry, order, reply, now), order.key.number);
  } else if (has_succeeded || ++entry.failed_deletions == kDeletionTries) {
    entries_.erase(found);
  } else {
    queue.due.emplace(now + kCheckAgainAfter, order.key.number);
  }
}

base::Instant Archive::on_read(Entry& entry, const Order& order, const Reply& reply,
                               base::Instant now) {
  KeyBook& book = entry.booked.book;
  if (rules_.may_have_expired(entry.booked.created, now)) {
    judge(entry, false);
    return now;
  }
  if (reply.known != Known::kSucceeded) return now + kCheckAgainAfter;
  book.on_reply(order, reply, now);
  if (!std::exchange(entry.is_searched, true)) judged_.search(entry.booked, rules_);
  book.forget_reads();
  // A key that keeps changing must not keep the run from ending.
  const bool is_overdue = now > entry.last_from + 10 * kProofTime;
  if (book.in_doubt() != 0 && !is_overdue) return now + kProofTime;
  if (order.began >= entry.last_from) {
    judge(entry, book.in_doubt() == 0);
    return now;
  }
  return std::min(now + std::max(kProofTime, 3 * (now - entry.closed)), entry.last_from);
}

void Archive::judge(Entry& entry, bool is_checked) {
  if (!std::exchange(entry.is_searched, true)) judged_.search(entry.booked, rules_);
  judged_.add(entry.booked, is_checked, rules_, tally_);
  entry.is_judged = true;
}

Verdicts Archive::verdicts(bool is_over) const {
  Verdicts all = judged_;
  for (const auto& [number, entry] : entries_) {
    if (entry.is_judged) continue;
    if (is_over && !entry.is_searched) all.search(entry.booked, rules_);
    all.add(entry.booked, !is_over, rules_, tally_);
  }
  return all;
}

}  // namespace quorate::canary
