#include "proxy/redis/messages/deduplicator.h"

#include <algorithm>

namespace quorate::redis {

namespace {

/// Returns the approximate memory of a message that waits.
size_t waiting_bytes(std::string_view message) { return 128 + message.size(); }

}  // namespace

void Deduplicator::on_copy(MessageId id, uint32_t topic, std::string_view message, Limits limits,
                           base::Instant now) {
  Publisher& publisher = find_or_add(id.publisher);
  publisher.heard_at = now;
  if (id.sequence < publisher.lowest) return;
  Entry& entry = publisher.entries[{id.sequence, topic}];
  if (++entry.copies == 1) {
    entry.message = message;
    entry.arrival = now;
    bytes_ += waiting_bytes(message);
    deadline_ = std::min(deadline_, now + kMaxWait);
  }
  if (entry.copies < limits.majority && bytes_ <= limits.max_bytes) return;
  release_below(publisher, id.sequence);
  release(entry);
}

void Deduplicator::on_time(base::Instant now) {
  if (now < deadline_) return;
  for (auto& [id, publisher] : publishers_) release_until(publisher, now - kMaxWait);
  deadline_ = bytes_ != 0 ? now + kMaxWait : base::kNever;
}

std::optional<std::string> Deduplicator::next() {
  if (ready_.empty()) return std::nullopt;
  std::string message = std::move(ready_.front());
  ready_.pop_front();
  return message;
}

Deduplicator::Publisher& Deduplicator::find_or_add(uint64_t publisher) {
  if (publishers_.size() == kMaxPublishers && !publishers_.contains(publisher)) {
    const auto oldest = std::ranges::min_element(
        publishers_, {}, [](const auto& one) { return one.second.heard_at; });
    release_until(oldest->second, base::kNever);
    publishers_.erase(oldest);
  }
  return publishers_[publisher];
}

void Deduplicator::release(Entry& entry) {
  if (entry.message.empty()) return;
  bytes_ -= waiting_bytes(entry.message);
  ready_.push_back(std::exchange(entry.message, {}));
}

void Deduplicator::release_below(Publisher& publisher, uint64_t sequence) {
  auto& entries = publisher.entries;
  for (; entries.begin()->first.first < sequence; entries.erase(entries.begin()))
    release(entries.begin()->second);
  publisher.lowest = sequence;
}

void Deduplicator::release_until(Publisher& publisher, base::Instant time) {
  for (auto& [key, entry] : publisher.entries) {
    if (entry.arrival > time) continue;
    release_below(publisher, key.first);  // removes only entries before this one
    release(entry);
  }
}

}  // namespace quorate::redis
