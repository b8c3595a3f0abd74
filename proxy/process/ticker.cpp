#include "proxy/process/ticker.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "backends/link/pool_limits.h"
#include "proxy/common/clock.h"

namespace quorate::process {

namespace {

constexpr base::Duration kTick = std::chrono::milliseconds(100);
/// This stays well below relay::FenceLease::kInterval, because the ticks renew that lease.
constexpr base::Duration kObserverTick = std::chrono::milliseconds(334);
/// A timer may fire 1 ms early, and the work of each second would then wait for the next tick.
constexpr base::Duration kIdleTick = std::chrono::milliseconds(1002);
constexpr base::Duration kHurryTime = std::chrono::seconds(2);
constexpr base::Duration kIdleAfterStart = std::chrono::seconds(10);

}  // namespace

void Ticker::start(bool is_observer, Callback on_tick) {
  on_tick_ = std::move(on_tick);
  if (is_observer) idle_from_ = common::monotonic_now() + kIdleAfterStart;
  set_interval(kTick, kTick);
}

void Ticker::on_reports(const std::vector<relay::WorkerReport>& reports) {
  if (idle_from_ == base::kNever) return;
  uint64_t bytes = 0;
  uint64_t waiters = 0;
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Pool& pool : report.pools) {
      bytes += pool.counters.bytes_in + pool.counters.bytes_out;
      waiters += facts_.pool_blocked[pool.id];
      for (size_t kind = 0; kind < session::kTopicKinds; ++kind)
        waiters += facts_.subscriber_counts.topics(pool.id, static_cast<session::TopicKind>(kind));
    }
  }
  if (std::exchange(bytes_, bytes) != bytes || waiters != 0) on_traffic();
}

void Ticker::on_link_events(const std::vector<relay::LinkEvent>& events) {
  // The voter may have fallen silent together with the server, so the next report is too late.
  const bool is_late =
      std::ranges::contains(events, relay::LinkEvent::Kind::kLate, &relay::LinkEvent::kind);
  if (is_late) on_traffic();
  const base::Instant now = common::monotonic_now();
  if (now >= std::exchange(errors_last_until_, now + kHurryTime) || interval_ == kIdleTick) hurry();
}

void Ticker::on_traffic() {
  idle_from_ = std::max(idle_from_, common::monotonic_now() + link::kIdleAfter);
  if (interval_ == kIdleTick) hurry();
}

void Ticker::hurry() {
  const base::Instant now = common::monotonic_now();
  hurries_until_ = now + kHurryTime;
  const base::Duration wanted = wanted_interval(now);
  if (wanted < interval_) set_interval(std::chrono::milliseconds(1), wanted);
}

base::Duration Ticker::wanted_interval(base::Instant now) const {
  if (idle_from_ == base::kNever) return kTick;
  if (now >= std::max(idle_from_, hurries_until_)) return kIdleTick;
  return now < hurries_until_ ? kTick : kObserverTick;
}

void Ticker::tick() {
  const base::Instant now = common::monotonic_now();
  const base::Duration delay = now - std::exchange(due_, now + interval_);
  const bool is_idle = now >= idle_from_;
  on_tick_(is_idle, delay);
  if (const base::Duration wanted = wanted_interval(now); wanted != interval_)
    set_interval(wanted, wanted);
}

void Ticker::set_interval(base::Duration first, base::Duration interval) {
  interval_ = interval;
  due_ = common::monotonic_now() + first;
  timer_.repeat(first, interval, [this] { tick(); });
}

}  // namespace quorate::process
