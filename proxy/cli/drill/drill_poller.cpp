#include "proxy/cli/drill/drill_poller.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/cli/drill/fleet_reader.h"
#include "proxy/common/clock.h"
#include "proxy/common/json_fields.h"
#include "proxy/drill/record/observations.h"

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
  const drill::DrillRequest request{.kind = drill::DrillRequest::Kind::kAlive, .number = number_};
  const auto answer = ports_.post("/api/v1/drill", drill::encode(request), kShortTimeout);
  const base::Instant now = common::monotonic_now();
  const std::scoped_lock lock(mutex_);
  if (!answer.ok()) {
    if (now - last_contact_ > kHeartbeatTimeout) last_poll_.out_of_reach = answer.error().text;
    return;
  }
  last_contact_ = now;
  const auto alive = common::read_json_loosely<drill::DrillAlive>(answer.value());
  if (alive.running) return;
  last_poll_.stopped = alive.why.empty() ? "the proxies have ended the drill" : alive.why;
}

void DrillPoller::read_clients() {
  const auto answer = ports_.get(
      "/api/v1/drill/observations?brief=1&number=" + std::to_string(number_), kShortTimeout);
  const auto observations = answer.ok() ? drill::decode_observations(answer.value()) : std::nullopt;
  if (!observations) return;
  const std::scoped_lock lock(mutex_);
  for (const auto& [name, traffic] : observations->pools) {
    const drill::CommandCounts total = traffic.total();
    last_poll_.clients[name] = {.commands = total.commands,
                                .errors = total.errors,
                                .unknown = total.unknown,
                                .longest_pause = std::chrono::microseconds(total.longest_us),
                                .p99 = std::chrono::microseconds(total.percentile_us(0.99))};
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
