// The environment of a drill against quorate: a proxy's DrillApi starts and ends the drill's
// leases.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "proxy/cli/drill/admin_ports.h"
#include "proxy/cli/drill/drill_environment.h"
#include "proxy/cli/drill/drill_targets.h"
#include "proxy/cli/drill/fleet_reader.h"
#include "proxy/common/clock.h"
#include "proxy/common/json_fields.h"
#include "proxy/drill/plan/fleet_snapshot.h"
#include "proxy/drill/record/observations.h"
#include "proxy/drill/report/report.h"

namespace quorate::cli {

namespace {

using DrillRequestKind = drill::DrillRequest::Kind;

/// By this id the proxy recognizes a repeated "begin".
std::string random_drill_id() {
  std::random_device device;
  return fmt::format("{:08x}{:08x}", device(), device());
}

/// A proxy ends a drill after this time without a heartbeat.
constexpr base::Duration kHeartbeatTimeout = std::chrono::seconds(10);

/// DrillPoller: sends a drill's heartbeats, polls the fleet's health, and polls the stats of the
/// real clients. Each of the three tasks has a thread, so that a proxy that hangs delays neither
/// the others nor the end of a fault.
class DrillPoller {
 public:
  /// `before` is the fleet that counts as healthy. `ports` must outlive this object.
  DrillPoller(AdminPorts& ports, uint64_t number, drill::FleetSnapshot before)
      : ports_(ports),
        number_(number),
        before_(std::move(before)),
        last_contact_(common::monotonic_now()) {
    using namespace std::chrono_literals;
    threads_.emplace_back([this] { repeat(500ms, &DrillPoller::send_alive); });
    threads_.emplace_back([this] { repeat(500ms, &DrillPoller::read_clients); });
    threads_.emplace_back([this] { repeat(200ms, &DrillPoller::poll_fleet); });
  }

  ~DrillPoller() {
    {
      const std::scoped_lock lock(mutex_);
      ends_ = true;
    }
    ending_.notify_all();
    for (std::thread& thread : threads_) thread.join();
  }

  /// A poll of a large fleet costs the proxy much, so the polls are off until they are needed.
  void watch_fleet(bool on) { watches_fleet_ = on; }
  PollResult last_poll() const {
    const std::scoped_lock lock(mutex_);
    return last_poll_;
  }

 private:
  void repeat(base::Duration pause, void (DrillPoller::*task)()) {
    while (true) {
      (this->*task)();
      std::unique_lock lock(mutex_);
      if (ending_.wait_for(lock, pause, [this] { return ends_; })) return;
    }
  }

  void send_alive() {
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

  void read_clients() {
    const auto answer = ports_.get(
        "/api/v1/drill/observations?brief=1&number=" + std::to_string(number_), kShortTimeout);
    const auto observations =
        answer.ok() ? drill::decode_observations(answer.value()) : std::nullopt;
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

  void poll_fleet() {
    if (!watches_fleet_) return;
    const auto fleet = read_fleet_health(ports_);
    std::string missing =
        fleet.ok() ? drill::still_missing(before_, fleet.value()).value_or("") : fleet.error().text;
    const std::scoped_lock lock(mutex_);
    last_poll_.polled_at = common::monotonic_now();
    last_poll_.missing = std::move(missing);
  }

  AdminPorts& ports_;
  const uint64_t number_;
  const drill::FleetSnapshot before_;
  std::atomic<bool> watches_fleet_ = false;
  base::Instant last_contact_;  // only for send_alive()

  mutable std::mutex mutex_;
  std::condition_variable ending_;
  bool ends_ = false;
  PollResult last_poll_;
  std::vector<std::thread> threads_;
};

class FleetEnvironment final : public DrillEnvironment {
 public:
  FleetEnvironment(AdminPorts& ports, FleetInfo fleet_info, bool allows_outage)
      : ports_(ports), fleet_info_(std::move(fleet_info)), allows_outage_(allows_outage) {}

  std::optional<DrillProblem> begin(drill::DrillRecord& record, base::Duration length,
                                    const CanaryOptions& common, CanarySet& canary_set) override {
    using std::chrono::milliseconds;
    const int64_t asked_ms = common::wall_now() / milliseconds(1);
    const auto length_ms = std::min<int64_t>(length / milliseconds(1), UINT32_MAX);
    const auto answer = ports_.post_drill({.kind = DrillRequestKind::kBegin,
                                           .title = record.title,
                                           .by = record.by,
                                           .request_id = random_drill_id(),
                                           .length_ms = static_cast<uint32_t>(length_ms)});
    if (!answer.ok()) return answer.error();
    const auto begun = common::read_json_loosely<drill::DrillBegun>(answer.value());
    number_ = record.number = begun.number;
    record.began_ms = begun.began_ms;
    // A time between the question and the answer shows no difference between the clocks.
    const int64_t answered_ms = std::max<int64_t>(asked_ms, common::wall_now() / milliseconds(1));
    shift_ms_ = record.began_ms - std::clamp(record.began_ms, asked_ms, answered_ms);
    poller_.emplace(ports_, number_, fleet_info_.fleet);
    for (drill::PoolRecord& pool : record.pools) {
      if (!pool.without_canaries.empty()) continue;
      CanaryOptions options = canary_options(common, pool.name, fleet_info_);
      options.secret = begun.secret;
      options.key_prefix = fmt::format("~q:d:{}:", number_);
      pool.without_canaries = canary_set.start(options).value_or("");
    }
    return std::nullopt;
  }

  int64_t shift_ms() const override { return shift_ms_; }

  DrillResult<drill::StepPlan> check(const drill::Step& step) override {
    if (!step.has_target()) return drill::StepPlan{.step = step};
    const auto now = read_fleet_info(ports_);
    if (!now.ok()) return base::Failure{now.error()};
    drill::Step resolved = step;
    if (auto unknown = resolve_targets(resolved, now.value().fleet)) {
      return base::Failure{DrillProblem{.text = std::move(*unknown)}};
    }
    drill::StepPlan plan = drill::plan_step(resolved, now.value().fleet);
    if (plan.refusals.empty() || allows_outage_) return plan;
    return base::Failure{DrillProblem{.text = fmt::format("{}", fmt::join(plan.refusals, "; "))}};
  }

  DrillResult<drill::FaultWindow> inject(const control::Fault& fault) override {
    const auto answer =
        ports_.post_drill({.kind = DrillRequestKind::kFault, .number = number_, .fault = fault});
    if (!answer.ok()) return base::Failure{answer.error()};
    const auto begun = common::read_json_loosely<drill::FaultBegun>(answer.value());
    return drill::FaultWindow{.began_ms = begun.began_ms, .ended_ms = begun.ends_ms};
  }

  std::optional<std::string> lift() override {
    const auto answer = ports_.post_drill({.kind = DrillRequestKind::kLift, .number = number_});
    if (answer.ok() || !poller_->last_poll().stopped.empty()) return std::nullopt;
    return answer.error().text;
  }

  PollResult last_poll(bool watches_recovery, const CanarySet& /*canary_set*/) override {
    poller_->watch_fleet(watches_recovery);
    return poller_->last_poll();
  }

  std::string end(drill::DrillRecord record, std::string& warning) override {
    poller_->watch_fleet(false);
    const auto observations =
        ports_.get_with_client_data(fmt::format("/api/v1/drill/observations?number={}", number_));
    if (observations.ok()) record.observations = observations.value();
    std::string report = drill::make_report(record, earlier_report(record.kind));
    const auto kept = ports_.post("/api/v1/drills", report);
    if (!kept.ok()) warning = "no proxy has kept the report: " + kept.error().text;
    poller_.reset();
    // Without this request the proxy ends the drill a few seconds later.
    static_cast<void>(ports_.post_drill({.kind = DrillRequestKind::kEnd, .number = number_}));
    return report;
  }

 private:
  std::string earlier_report(const std::string& kind) {
    const auto list = ports_.get("/api/v1/drills");
    if (!list.ok()) return {};
    for (const auto& row : common::read_json_loosely<drill::DrillList>(list.value()).drills) {
      if (!row.is_judged() || row.kind != kind) continue;
      const auto report = ports_.get(fmt::format("/api/v1/drills/{}", row.number));
      return report.ok() ? report.value() : "";
    }
    return {};
  }

  AdminPorts& ports_;
  const FleetInfo fleet_info_;
  const bool allows_outage_;
  uint64_t number_ = 0;
  int64_t shift_ms_ = 0;
  std::optional<DrillPoller> poller_;
};

}  // namespace

std::unique_ptr<DrillEnvironment> fleet_environment(AdminPorts& ports, FleetInfo fleet_info,
                                                    bool allows_outage) {
  return std::make_unique<FleetEnvironment>(ports, std::move(fleet_info), allows_outage);
}

}  // namespace quorate::cli
