#include "proxy/drill/report/measurements.h"

#include <algorithm>
#include <chrono>

namespace quorate::drill {

namespace {

/// A recorder may put a command into the sample next to the right one if its timer is late.
constexpr int64_t kSampleErrorMs = 100;

/// Returns the first time from `from_ms` on at which a proxy has named the server, or INT64_MAX.
int64_t first_naming_ms(const PoolMeasurements& measured, const std::string& server,
                        int64_t from_ms) {
  int64_t first_ms = INT64_MAX;
  for (const ObservedEvent* event : measured.namings) {
    if (event->backend != server) continue;
    for (const Occurrence& one : event->seen) {
      if (one.time_ms >= from_ms) first_ms = std::min(first_ms, one.time_ms);
    }
  }
  return first_ms;
}

}  // namespace

std::optional<uint64_t> PoolMeasurements::longest_pause_us() const {
  std::optional<uint64_t> longest;
  if (traffic != nullptr) longest = clients.longest_us;
  if (pool.canaries && pool.canaries->commands > 0) {
    const auto pause = pool.canaries->longest_pause / std::chrono::microseconds(1);
    longest = std::max(longest.value_or(0), static_cast<uint64_t>(pause));
  }
  return longest;
}

uint64_t PoolMeasurements::lost_writes() const {
  uint64_t counted = 0;
  for (const ObservedEvent* loss : losses) {
    if (pool.consistency == "async" && loss->is_exact) counted = bounded_sum(counted, loss->count);
  }
  return std::max(counted, pool.canaries ? pool.canaries->lost : 0);
}

bool PoolMeasurements::has_uncounted_loss() const {
  // Outside an async pool, a count also has writes that were never acknowledged.
  return std::ranges::any_of(losses, [this](const ObservedEvent* loss) {
    return !loss->is_exact || lacks_events || (pool.consistency != "async" && loss->count > 0);
  });
}

PoolMeasurements measurements_of(const DrillRecord& record, const PoolRecord& pool,
                                 const Observations& observations) {
  PoolMeasurements measured{
      .pool = pool,
      .lacks_events = observations.lacks_events,
      .lacks_proxies = observations.reporters.empty() || !observations.silent.empty()};
  for (const ObservedEvent& event : observations.events) {
    if (event.is(control::EventKind::kWritesLost) && event.pool == pool.name)
      measured.losses.push_back(&event);
    if (event.kind == kNamedEvent && event.pool == pool.name) measured.namings.push_back(&event);
  }
  const auto found = observations.pools.find(pool.name);
  if (found == observations.pools.end()) return measured;
  measured.traffic = &found->second;
  measured.clients = found->second.total();
  const int64_t began_ms = faults_began_ms(record);
  const int64_t ended_ms = faults_ended_ms(record);
  for (const TrafficSample& sample : found->second.samples) {
    CommandCounts& phase = sample.end_ms + kSampleErrorMs <= began_ms     ? measured.before
                           : sample.begin_ms - kSampleErrorMs >= ended_ms ? measured.after
                                                                          : measured.during;
    phase.add(sample.counts);
  }
  return measured;
}

std::vector<Naming> namings_of(const DrillRecord& record, const PoolMeasurements& measured) {
  std::vector<Naming> namings;
  for (size_t i = 0; i < record.windows.size(); ++i) {
    const FaultWindow& window = record.windows[i];
    if (!window.changes_answers) continue;
    const bool is_last = i + 1 == record.windows.size();
    const int64_t until_ms = is_last ? INT64_MAX : record.windows[i + 1].began_ms - kClockErrorMs;
    for (const std::string& server : window.backends) {
      if (!measured.pool.faulty_servers.contains(server)) continue;
      Naming& naming = namings.emplace_back(Naming{server, std::nullopt});
      const int64_t named_ms = first_naming_ms(measured, server, window.began_ms - kClockErrorMs);
      if (named_ms < until_ms) naming.after_ms = std::max<int64_t>(named_ms - window.began_ms, 0);
    }
  }
  return namings;
}

std::optional<int64_t> named_after_ms(const std::vector<Naming>& namings) {
  std::optional<int64_t> longest;
  for (const Naming& naming : namings) {
    if (!naming.after_ms) return std::nullopt;
    longest = std::max(longest, naming.after_ms);
  }
  return longest;
}

int64_t faults_began_ms(const DrillRecord& record) {
  if (record.windows.empty()) return INT64_MAX;
  return std::ranges::min_element(record.windows, {}, &FaultWindow::began_ms)->began_ms;
}

int64_t faults_ended_ms(const DrillRecord& record) {
  if (record.windows.empty()) return record.ended_ms;
  return std::ranges::max_element(record.windows, {}, &FaultWindow::ended_ms)->ended_ms;
}

std::optional<int64_t> healthy_after_ms(const DrillRecord& record) {
  if (!record.healthy_ms) return std::nullopt;
  return std::max<int64_t>(*record.healthy_ms - faults_ended_ms(record), 0);
}

}  // namespace quorate::drill
