#include "proxy/control/faults/io/fault_tracker.h"

#include <chrono>
#include <utility>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/control/timeline/io/cluster_time.h"

namespace quorate::control {

namespace {

void log_fault_event(const FaultEvent& event) {
  using Kind = FaultEvent::Kind;
  const Fault& fault = event.active.fault;
  const auto length_ms = static_cast<uint64_t>(
      std::chrono::round<std::chrono::milliseconds>(event.active.ends - event.active.began)
          .count());
  if (event.kind == Kind::kBegan) {
    return common::log_warn("drill fault began", {{"drill", fault.drill},
                                                  {"fault", describe(fault)},
                                                  {"for_ms", length_ms},
                                                  {"hint", "quorate drill stop ends it"}});
  }
  const char* why = event.kind == Kind::kExpired ? "its time is over" : "the drill has ended it";
  common::log_info(
      "drill fault ended",
      {{"drill", fault.drill}, {"fault", describe(fault)}, {"after_ms", length_ms}, {"why", why}});
}

}  // namespace

void FaultTracker::update(const std::map<cluster::LeaseId, cluster::Lease>& leases) {
  active_.on_leases(leases, common::monotonic_now(), cluster_ms());
  set_timer();
}

void FaultTracker::set_timer() {
  for (FaultEvent& event : active_.take_events()) untold_.push_back(std::move(event));
  const base::Instant due = untold_.empty() ? active_.next_deadline() : common::monotonic_now();
  timer_.start_at(due, [this] { on_timer(); });
}

void FaultTracker::on_timer() {
  active_.on_time(common::monotonic_now());
  for (FaultEvent& event : active_.take_events()) untold_.push_back(std::move(event));
  for (const FaultEvent& event : std::exchange(untold_, {})) {
    log_fault_event(event);
    for (const Listener& listener : listeners_) listener(event);
  }
  set_timer();
}

ProxyName FaultTracker::self() const {
  return {.name = settings_.cluster.grouped() ? settings_.cluster.member : "-",
          .zone = settings_.cluster.zone};
}

int64_t FaultTracker::cluster_ms() const { return static_cast<int64_t>(cluster_time_ms(facts_)); }

}  // namespace quorate::control
