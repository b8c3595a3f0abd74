// Ticker: the timer of the control thread's ticks, which come ten times a second.
//
// A fleet may have thousands of observers, and the ticks are most of their CPU time. So an observer
// ticks that often only after hurry(), and otherwise three times a second. An *idle* one ticks once
// a second: it has had no command, blocked client or subscriber for a minute. With traffic,
// only the first of a series of errors brings frequent ticks, so that the sidecars of a host do not
// prolong its overload.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <vector>

#include "proxy/common/timer.h"
#include "proxy/relay/shared/link_event.h"
#include "proxy/relay/shared/process_facts.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::process {

class Ticker {
 public:
  using Callback = std::function<void(bool is_idle, base::Duration delay)>;

  /// `facts` must outlive the ticker.
  Ticker(uv_loop_t* loop, const relay::ProcessFacts& facts) : facts_(facts), timer_(loop) {}

  /// Only an observer can become idle.
  void start(bool is_observer, Callback on_tick);
  /// Must be called each second.
  void on_reports(const std::vector<relay::WorkerReport>& reports);
  void on_link_events(const std::vector<relay::LinkEvent>& events);
  /// Brings frequent ticks for a moment, because the components have work to do.
  void hurry();
  void close() { timer_.close(); }

 private:
  void on_traffic();
  void tick();
  base::Duration wanted_interval(base::Instant now) const;
  void set_interval(base::Duration first, base::Duration interval);

  const relay::ProcessFacts& facts_;
  common::Timer timer_;
  Callback on_tick_;
  base::Duration interval_{};
  base::Instant due_{};
  base::Instant idle_from_ = base::kNever;
  base::Instant hurries_until_{};
  base::Instant errors_last_until_{};
  uint64_t bytes_ = 0;  ///< from and to all clients, at the last report
};

}  // namespace quorate::process
