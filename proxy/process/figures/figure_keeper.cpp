#include "proxy/process/figures/figure_keeper.h"

#include "proxy/io/clock.h"

namespace quorate::process {

void FigureKeeper::on_tick(base::Instant now) {
  if (now < next_ || is_asking_) return;
  is_asking_ = true;
  constexpr base::Duration kStep = control::Recent::kStep;
  next_ = (now - next_ < kStep ? next_ : now) + kStep;
  queries_.gather_samples([this](const std::vector<relay::Sample>& samples) {
    top_.on_samples(samples, io::monotonic_now());
  });
  queries_.gather_counters([this](const std::vector<control::WorkerReport>& reports) {
    is_asking_ = false;
    recent_.on_reports(topology_.plan(), reports, io::monotonic_now());
    for (const Listener& listener : listeners_) listener(reports);
  });
}

}  // namespace quorate::process
