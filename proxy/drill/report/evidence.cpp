#include "proxy/drill/report/evidence.h"

#include <algorithm>
#include <chrono>

namespace quorate::drill {

namespace {

/// A witness may put a command into the sample next to the right one if its timer is late.
constexpr int64_t kSampleErrorMs = 100;

}  // namespace

std::optional<uint64_t> PoolEvidence::longest_pause_us() const {
  std::optional<uint64_t> longest;
  if (traffic != nullptr) longest = clients.longest_us;
  if (pool.canaries && pool.canaries->commands > 0) {
    const auto pause = pool.canaries->longest_pause / std::chrono::microseconds(1);
    longest = std::max(longest.value_or(0), static_cast<uint64_t>(pause));
  }
  return longest;
}

uint64_t PoolEvidence::lost_writes() const {
  uint64_t counted = 0;
  for (const SeenEvent* loss : losses) {
    if (pool.consistency == "async" && loss->is_exact) counted = bounded_sum(counted, loss->count);
  }
  return std::max(counted, pool.canaries ? pool.canaries->lost : 0);
}

bool PoolEvidence::has_uncounted_loss() const {
  // Outside an async pool, a count also has writes that were never acknowledged.
  return std::ranges::any_of(losses, [this](const SeenEvent* loss) {
    return !loss->is_exact || lacks_events || (pool.consistency != "async" && loss->count > 0);
  });
}

PoolEvidence evidence_of(const Record& record, const PoolRecord& pool, const Testimony& testimony) {
  PoolEvidence evidence{.pool = pool, .lacks_events = testimony.lacks_events};
  for (const SeenEvent& event : testimony.events) {
    if (event.kind == "writes_lost" && event.pool == pool.name) evidence.losses.push_back(&event);
  }
  const auto found = testimony.pools.find(pool.name);
  if (found == testimony.pools.end()) return evidence;
  evidence.traffic = &found->second;
  evidence.clients = found->second.total();
  const int64_t began_ms = faults_began_ms(record);
  const int64_t ended_ms = faults_ended_ms(record);
  for (const TrafficSample& sample : found->second.samples) {
    Tally& phase = sample.end_ms + kSampleErrorMs <= began_ms     ? evidence.before
                   : sample.begin_ms - kSampleErrorMs >= ended_ms ? evidence.after
                                                                  : evidence.during;
    phase.add(sample.tally);
  }
  return evidence;
}

int64_t faults_began_ms(const Record& record) {
  if (record.windows.empty()) return INT64_MAX;
  return std::ranges::min_element(record.windows, {}, &Window::began_ms)->began_ms;
}

int64_t faults_ended_ms(const Record& record) {
  if (record.windows.empty()) return record.ended_ms;
  return std::ranges::max_element(record.windows, {}, &Window::ended_ms)->ended_ms;
}

std::optional<int64_t> whole_after_ms(const Record& record) {
  if (!record.whole_ms) return std::nullopt;
  return std::max<int64_t>(*record.whole_ms - faults_ended_ms(record), 0);
}

}  // namespace quorate::drill
