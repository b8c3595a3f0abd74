#include "proxy/cli/drill/drill_poller.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/cli/drill/fleet_reader.h"
#include "proxy/common/clock.h"

namespace quorate::cli {

namespace {

/// A proxy ends a drill after this time without a heartbeat.
constexpr base::Duration kHeartbeatTimeout = std::chrono::seconds(10);

}  // namespace

DrillPoller::DrillPoller(AdminPorts& ports, uint64_t number, drill::FleetSnapshot before)
    : ports_(ports),
      number_(number),
      before_(std::move(before)),
      last_contact_(common::monotonic_now()) {
  using namespace std::chrono_literals;
  threads_.emplace_back([this] { repeat(500ms, &DrillPoller::send_alive); });
  threads_.emplace_back([this] { repeat(500ms, &DrillPoller::read_clients); });
  threads_.emplace_back([this] { repeat(200ms, &DrillPoller::poll_fleet); });
}

DrillPoller::~DrillPoller() {
  {
    const std::scoped_lock lock(mutex_);
    ends_ = true;
  }
  ending_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

PollResult DrillPoller::last_poll() const {
  const std::scoped_lock lock(mutex_);
  return last_poll_;
}

void DrillPoller::repeat(base::Duration pause, void (DrillPoller::*task)()) {
  while (true) {
    (this->*task)();
    std::unique_lock lock(mutex_);
    if (ending_.wait_for(lock, pause, [this] { return ends_; })) return;
  }
}

void DrillPoller::send_alive() {
  const auto answer = ports_.post("/api/v1/drill",
                                  json_text({{"do", "alive"}, {"number", number_}}), kShortTimeout);
  const base::Instant now = common::monotonic_now();
  const std::scoped_lock lock(mutex_);
  if (!answer.ok()) {
    if (now - last_contact_ > kHeartbeatTimeout) last_poll_.out_of_reach = answer.error().text;
    return;
  }
  last_contact_ = now;
  if (field<bool>(answer.value(), "running", true)) return;
  last_poll_.stopped = field<std::string>(answer.value(), "why");
  if (last_poll_.stopped.empty()) last_poll_.stopped = "the proxies have ended the drill";
}

void DrillPoller::read_clients() {
  const auto answer = ports_.get(
      "/api/v1/drill/observations?brief=1&number=" + std::to_string(number_), kShortTimeout);
  if (!answer.ok() || !part(answer.value(), "pools").is_object()) return;
  const std::scoped_lock lock(mutex_);
  for (const auto& [name, pool] : part(answer.value(), "pools").items()) {
    last_poll_.clients[name] = {
        .commands = field<uint64_t>(pool, "commands"),
        .errors = field<uint64_t>(pool, "errors"),
        .unknown = field<uint64_t>(pool, "unknown"),
        .longest_pause = std::chrono::microseconds(field<int64_t>(pool, "longest_pause_us")),
        .p99 = std::chrono::microseconds(field<int64_t>(pool, "p99_us"))};
  }
}

void DrillPoller::poll_fleet() {
  if (!watches_fleet_) return;
  const auto fleet = read_fleet_health(ports_);
  std::string missing =
      fleet.ok() ? drill::still_missing(before_, fleet.value()).value_or("") : fleet.error().text;
  const std::scoped_lock lock(mutex_);
  last_poll_.polled_at = common::monotonic_now();
  last_poll_.missing = std::move(missing);
}

}  // namespace quorate::cli
