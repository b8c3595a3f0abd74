#include "proxy/control/metrics/io/stats_collector.h"

#include "proxy/common/clock.h"

namespace quorate::control {

void StatsCollector::on_tick(const Tick& tick) {
  if (tick.now < next_ || is_asking_) return;
  is_asking_ = true;
  constexpr base::Duration kStep = RecentStats::kStep;
  next_ = (tick.now - next_ < kStep ? next_ : tick.now) + kStep;
  queries_.gather_samples([this](const std::vector<relay::Sample>& samples) {
    top_.on_samples(samples, common::monotonic_now());
  });
  queries_.gather_counters([this](const std::vector<relay::WorkerReport>& reports) {
    is_asking_ = false;
    recent_.on_reports(topology_.plan(), reports, common::monotonic_now());
    for (const Listener& listener : listeners_) listener(reports);
  });
}

}  // namespace quorate::control
