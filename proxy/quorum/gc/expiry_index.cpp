#include "proxy/quorum/gc/expiry_index.h"

#include <iterator>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/ring/hash.h"
#include "proxy/quorum/limits.h"

namespace quorate::quorum {

namespace {

constexpr int64_t kTickMs = limits::kExpiryTick.count();
/// take_due() looks at so many names at most.
constexpr int kNamesAtOnce = 1024;

}  // namespace

bool ExpiryIndex::set(std::string_view key, uint64_t hash, int64_t due_ms) {
  const int64_t tick = (due_ms + kTickMs - 1) / kTickMs;
  const Time time{static_cast<uint32_t>(tick), 0};
  Time* known = times_.find(hash);
  if (known == nullptr) {
    times_.insert(hash, time);
  } else if (const uint32_t delay = time.bucket - known->bucket; delay <= INT32_MAX) {
    known->delay = delay;
    return false;
  } else {
    *known = time;
  }
  append(tick, key);
  return known == nullptr;
}

bool ExpiryIndex::take_due(int64_t now_ms, std::string& key) {
  for (int i = 0; i < kNamesAtOnce && first_due_ms().value_or(INT64_MAX) <= now_ms; ++i) {
    const int64_t tick = buckets_.begin()->first;
    Bucket& bucket = buckets_.begin()->second;
    wire::RespCursor names(std::string_view(bucket.names).substr(bucket.taken));
    wire::RespElement name;
    names.read(name);
    key.assign(name.text);
    bucket.taken = bucket.names.size() - names.rest().size();
    if (names.at_end()) {
      name_bytes_ -= bucket.names.capacity();
      buckets_.erase(buckets_.begin());
    }
    const uint64_t hash = ring::hash_of(ring::HashKind::kXxh3, key);
    Time* time = time_in(tick, hash);
    if (time == nullptr) continue;
    if (time->delay == 0) {
      times_.erase(hash);
      return true;
    }
    append(tick + time->delay, key);
    *time = {time->bucket + time->delay, 0};
  }
  return false;
}

std::optional<int64_t> ExpiryIndex::first_due_ms() const {
  if (buckets_.empty()) return std::nullopt;
  return buckets_.begin()->first * kTickMs;
}

int64_t ExpiryIndex::evict_latest() {
  const auto latest = buckets_.extract(std::prev(buckets_.end()));
  const Bucket& bucket = latest.mapped();
  wire::RespCursor names(std::string_view(bucket.names).substr(bucket.taken));
  for (wire::RespElement name; names.read(name);) {
    const uint64_t hash = ring::hash_of(ring::HashKind::kXxh3, name.text);
    if (time_in(latest.key(), hash) != nullptr) times_.erase(hash);
  }
  name_bytes_ -= bucket.names.capacity();
  return latest.key() * kTickMs;
}

void ExpiryIndex::append(int64_t tick, std::string_view key) {
  std::string& names = buckets_[tick].names;
  if (!names.empty()) name_bytes_ -= names.capacity();
  wire::append_bulk(names, key);
  name_bytes_ += names.capacity();
}

ExpiryIndex::Time* ExpiryIndex::time_in(int64_t tick, uint64_t hash) {
  Time* time = times_.find(hash);
  return time != nullptr && time->bucket == static_cast<uint32_t>(tick) ? time : nullptr;
}

}  // namespace quorate::quorum
