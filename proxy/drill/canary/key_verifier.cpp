#include "proxy/drill/canary/key_verifier.h"

#include <algorithm>

namespace quorate::canary {

namespace {

constexpr base::Duration kCheckAgainAfter = std::chrono::milliseconds(250);
constexpr uint32_t kChecksInFlight = 32;
constexpr uint32_t kDeletionTries = 3;

}  // namespace

void KeyVerifier::add(TrackedKey key, uint32_t client, base::Instant now) {
  const uint64_t number = key.key.number;
  const base::Instant last_from = is_finishing_ ? now : key.created + options_.watch_for;
  entries_.emplace(number, Entry{std::move(key), client, now, last_from});
  queues_[client].due.emplace(now, number);
  // At the bound, the oldest key is given up. The rate is chosen so that this happens only if
  // nearly every key is suspect or unreadable.
  if (entries_.size() <= kMaxKeys) return;
  Entry& oldest = entries_.begin()->second;
  if (!oldest.is_evaluated) evaluate(oldest, false);
  const uint64_t first = entries_.begin()->first;
  std::erase_if(queues_[oldest.client].due, [&](const auto& due) { return due.second == first; });
  entries_.erase(first);
}

void KeyVerifier::finish(base::Instant now) {
  is_finishing_ = true;
  last_progress_ = now;
  for (auto& [number, entry] : entries_) entry.last_from = now;
  for (Queue& queue : queues_) {
    for (const auto& [due, number] : std::exchange(queue.due, {})) queue.due.emplace(now, number);
  }
}

std::optional<Operation> KeyVerifier::next(base::Instant now) {
  // At the end no client runs, so the checks may use all connections.
  if (!is_finishing_ && in_flight_ >= kChecksInFlight) return std::nullopt;
  for (size_t tried = 0; tried < queues_.size(); ++tried) {
    Queue& queue = queues_[next_queue_++ % queues_.size()];
    if (queue.in_flight != 0 || queue.due.empty() || queue.due.begin()->first > now) continue;
    const Entry& entry = entries_.at(queue.due.begin()->second);
    queue.due.erase(queue.due.begin());
    ++queue.in_flight;
    ++in_flight_;
    return Operation{.key = entry.tracked.key,
                     .action = entry.is_evaluated ? Action::kDelete : Action::kRead,
                     .client = entry.client,
                     .began = now,
                     .is_check = true};
  }
  return std::nullopt;
}

void KeyVerifier::on_reply(const Operation& operation, const Reply& reply, base::Instant now) {
  Queue& queue = queues_[operation.client];
  --queue.in_flight;
  --in_flight_;
  const auto found = entries_.find(operation.key.number);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  const bool has_succeeded = reply.known == EventOutcome::kSucceeded;
  if (has_succeeded) last_progress_ = now;
  if (operation.action == Action::kRead) {
    queue.due.emplace(on_read(entry, operation, reply, now), operation.key.number);
  } else if (has_succeeded || ++entry.failed_deletions == kDeletionTries) {
    entries_.erase(found);
  } else {
    queue.due.emplace(now + kCheckAgainAfter, operation.key.number);
  }
}

base::Instant KeyVerifier::on_read(Entry& entry, const Operation& operation, const Reply& reply,
                                   base::Instant now) {
  KeyTracker& tracker = entry.tracked.tracker;
  if (options_.may_have_expired(entry.tracked.created, now)) {
    evaluate(entry, false);
    return now;
  }
  if (reply.known != EventOutcome::kSucceeded) return now + kCheckAgainAfter;
  tracker.on_reply(operation, reply, now);
  if (!std::exchange(entry.is_searched, true)) evaluated_.search(entry.tracked, options_);
  tracker.forget_reads();
  // A key that keeps changing must not keep the run from ending.
  const bool is_overdue = now > entry.last_from + 10 * kProofTime;
  if (tracker.in_doubt() != 0 && !is_overdue) return now + kProofTime;
  if (operation.began >= entry.last_from) {
    evaluate(entry, tracker.in_doubt() == 0);
    return now;
  }
  return std::min(now + std::max(kProofTime, 3 * (now - entry.closed)), entry.last_from);
}

void KeyVerifier::evaluate(Entry& entry, bool is_checked) {
  if (!std::exchange(entry.is_searched, true)) evaluated_.search(entry.tracked, options_);
  evaluated_.add(entry.tracked, is_checked, options_, stats_);
  entry.is_evaluated = true;
}

Verdicts KeyVerifier::verdicts(bool is_over) const {
  Verdicts all = evaluated_;
  for (const auto& [number, entry] : entries_) {
    if (entry.is_evaluated) continue;
    if (is_over && !entry.is_searched) all.search(entry.tracked, options_);
    all.add(entry.tracked, !is_over, options_, stats_);
  }
  return all;
}

}  // namespace quorate::canary
