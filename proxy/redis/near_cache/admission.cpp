#include "proxy/redis/near_cache/admission.h"

#include <algorithm>
#include <chrono>

namespace quorate::redis {

namespace {

constexpr size_t kSketchCounts = size_t{1} << 17;
/// So one read a second reaches the default of admit_after.
constexpr base::Duration kHalveSketchEvery = std::chrono::seconds(40);
/// The sketch is also halved after admit_after times so many misses. So misses of many different
/// keys raise its counts to only about half of admit_after.
constexpr uint64_t kMissesPerCount = kSketchCounts / 8;

constexpr size_t kBackoffPlaces = size_t{1} << 13;
constexpr uint16_t kShortestBackoff = 2;
constexpr uint16_t kLongestBackoff = 64;
constexpr uint16_t kBackoffOfLargeReply = 1024;

uint16_t backoff_tag(uint64_t hash) { return static_cast<uint16_t>(hash >> 48); }

}  // namespace

bool Admission::on_miss(uint64_t hash, uint32_t admit_after, base::Instant now) {
  uint32_t count = 1;
  if (admit_after > 1) {
    ++misses_since_halving_;
    halve_if_due(admit_after, now);
    count += misses(hash);
    raise(hash, count);
  }
  if (count < admit_after) return false;
  Backoff* backoff = find_backoff(hash);
  return backoff == nullptr || backoff->left == 0 || --backoff->left == 0;
}

uint16_t Admission::misses(uint64_t hash) const {
  if (counts_.empty()) return 0;
  uint16_t least = UINT16_MAX;
  for (const size_t place : places_of(hash)) least = std::min(least, counts_[place]);
  return least;
}

void Admission::on_useful(uint64_t hash, uint32_t admit_after, base::Instant now) {
  if (Backoff* backoff = find_backoff(hash)) *backoff = {};
  if (admit_after == 1) return;
  // After a time without misses, the overdue halvings would erase the new count.
  halve_if_due(admit_after, now);
  raise(hash, admit_after);
}

void Admission::on_useless(uint64_t hash, uint32_t admit_after) {
  if (admit_after == 1) return;
  const Backoff* last = find_backoff(hash);
  const auto doubled = static_cast<uint16_t>(last != nullptr ? 2 * last->length : 0);
  back_off(hash, std::clamp(doubled, kShortestBackoff, kLongestBackoff));
}

void Admission::on_too_large(uint64_t hash) { back_off(hash, kBackoffOfLargeReply); }

std::array<size_t, 4> Admission::places_of(uint64_t hash) {
  return {hash % kSketchCounts, (hash >> 16) % kSketchCounts, (hash >> 32) % kSketchCounts,
          (hash >> 47) % kSketchCounts};
}

void Admission::halve_if_due(uint32_t admit_after, base::Instant now) {
  if (misses_since_halving_ <= kMissesPerCount * admit_after && now < halved_ + kHalveSketchEvery)
    return;
  const auto halvings = std::clamp<int64_t>((now - halved_) / kHalveSketchEvery, 1, 16);
  for (uint16_t& one : counts_) one = static_cast<uint16_t>(one >> halvings);
  misses_since_halving_ = 0;
  halved_ = now;
}

void Admission::raise(uint64_t hash, uint32_t count) {
  if (counts_.empty()) counts_.resize(kSketchCounts);
  const auto bounded = static_cast<uint16_t>(std::min<uint32_t>(count, UINT16_MAX));
  for (const size_t place : places_of(hash)) counts_[place] = std::max(counts_[place], bounded);
}

Admission::Backoff* Admission::find_backoff(uint64_t hash) {
  if (backoffs_.empty()) return nullptr;
  Backoff& backoff = backoffs_[hash % kBackoffPlaces];
  return backoff.tag == backoff_tag(hash) ? &backoff : nullptr;
}

void Admission::back_off(uint64_t hash, uint16_t length) {
  if (backoffs_.empty()) backoffs_.resize(kBackoffPlaces);
  backoffs_[hash % kBackoffPlaces] = {backoff_tag(hash), length, length};
}

}  // namespace quorate::redis
