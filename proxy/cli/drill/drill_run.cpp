#include "proxy/cli/drill/drill_run.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <ostream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/drill/canary_set.h"
#include "proxy/cli/drill/shell_step.h"
#include "proxy/cli/output_form.h"
#include "proxy/common/clock.h"
#include "proxy/config/utf8.h"
#include "proxy/drill/plan/abort_condition.h"
#include "proxy/drill/plan/runner.h"
#include "proxy/drill/report/report.h"

namespace quorate::cli {

namespace {

constexpr base::Duration kPlainLineInterval = std::chrono::seconds(5);

size_t terminal_columns() {
  winsize size{};
  return ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 120;
}

std::string traffic_text(const drill::TrafficReading& traffic) {
  return fmt::format("{} sent, {} failed, {} unknown, pause {} ms", traffic.commands,
                     traffic.errors, traffic.unknown,
                     traffic.longest_pause / std::chrono::milliseconds(1));
}

/// DrillScreen: tells a person how a drill goes. A terminal gets a few lines that are redrawn;
/// anything else gets a plain line every few seconds. Events are lines of their own.
class DrillScreen {
 public:
  /// `err` must be standard error.
  explicit DrillScreen(std::ostream& err) : err_(err) {}

  void event(const std::string& text) {
    err_ << take_eraser() + stamp() + config::printable(text) + "\n" << std::flush;
  }

  /// `clients` is null if no real clients are known.
  void progress(const std::string& phase, const drill::TrafficReading& canaries,
                const drill::TrafficReading* clients) {
    std::vector<std::string> parts = {
        phase, fmt::format("canaries: {}, {} lost", traffic_text(canaries), canaries.lost)};
    if (clients != nullptr) parts.push_back("clients: " + traffic_text(*clients));
    if (is_terminal_) {
      std::string text = take_eraser();
      std::string margin = stamp();
      for (const std::string& part : parts) {
        // A line that wraps could not be erased.
        text += (margin + config::printable(part)).substr(0, terminal_columns() - 1) + "\n";
        margin.assign(margin.size(), ' ');
      }
      drawn_lines_ = parts.size();
      err_ << text << std::flush;
    } else if (common::monotonic_now() >= next_line_) {
      next_line_ = common::monotonic_now() + kPlainLineInterval;
      event(fmt::format("{}", fmt::join(parts, " | ")));
    }
  }

 private:
  std::string stamp() const {
    return fmt::format("{:6.1f} s  ",
                       std::chrono::duration<double>(common::monotonic_now() - began_).count());
  }

  /// Returns the characters that erase the redrawn lines, which count as erased from now on.
  std::string take_eraser() {
    const size_t lines = std::exchange(drawn_lines_, 0);
    return lines == 0 ? "" : fmt::format("\r\x1b[{}A\x1b[J", lines);
  }

  std::ostream& err_;
  bool is_terminal_ = is_terminal(STDERR_FILENO);
  base::Instant began_ = common::monotonic_now();
  base::Instant next_line_ = began_ + kPlainLineInterval;
  size_t drawn_lines_ = 0;
};

using Phase = drill::Runner::Phase;

constexpr base::Duration kObservationInterval = std::chrono::milliseconds(100);
/// How long the canaries wait at the end for keys that cannot be read.
constexpr base::Duration kCheckTimeout = std::chrono::seconds(15);
constexpr base::Duration kHurriedCheckTimeout = std::chrono::seconds(3);

/// Returns the longest time that the drill can take, which is the length of its lease.
base::Duration longest_run(const drill::Scenario& scenario, base::Duration recovery) {
  constexpr base::Duration kForOrders = std::chrono::minutes(1);
  base::Duration length = scenario.warm_up + kForOrders;
  for (const drill::Step& step : scenario.steps) {
    length += step.fault.length + recovery + kForOrders;
    if (step.kind == drill::Step::Kind::kCommand) length += 2 * step.timeout;
  }
  return std::min<base::Duration>(std::chrono::ceil<std::chrono::seconds>(length),
                                  std::chrono::hours(24));
}

void add_reading(drill::TrafficReading& sum, const drill::TrafficReading& one) {
  sum.commands += one.commands;
  sum.errors += one.errors;
  sum.unknown += one.unknown;
  sum.lost += one.lost;
  sum.longest_pause = std::max(sum.longest_pause, one.longest_pause);
}

class DrillRun : DrillRunDependencies {
 public:
  DrillRun(const DrillRunDependencies& dependencies, std::ostream& err)
      : DrillRunDependencies(dependencies), screen_(err) {}

  DrillResult<DrillOutcome> run() {
    using Action = drill::Runner::Action;
    const base::Duration length = longest_run(scenario_, plan_.recovery);
    if (auto problem = environment_.begin(record_, length, common_canary_options(scenario_, length),
                                          canary_set_)) {
      return base::Failure{std::move(*problem)};
    }
    screen_.event(fmt::format("drill {} began", record_.number));
    for (const drill::PoolRecord& pool : record_.pools) {
      if (pool.without_canaries.empty()) continue;
      screen_.event(fmt::format("pool {} has no canaries: {}", pool.name, pool.without_canaries));
    }
    runner_.start(common::monotonic_now());
    while (true) {
      observe();
      switch (runner_.next(common::monotonic_now())) {
        case Action::kWait: std::this_thread::sleep_for(std::chrono::milliseconds(10)); break;
        case Action::kBeginStep: begin_step(); break;
        case Action::kEndStep: end_step(); break;
        case Action::kFinish: return finish();
      }
    }
  }

 private:
  using Stop = drill::Runner::Stop;

  void begin_step() {
    note_recovery();
    const auto checked = environment_.check(scenario_.steps[runner_.step()]);
    if (!checked.ok()) {
      fail_step({checked.error().exit_code, "refused: " + checked.error().text});
    }
    observe();
    if (runner_.stopped() != Stop::kNone) return runner_.began(common::monotonic_now(), false);
    const drill::Step& step = checked.value().step;
    if (step.kind == drill::Step::Kind::kPause) {
      screen_.event("pause for " + drill::written_time(step.fault.length));
      return runner_.began(common::monotonic_now());
    }
    record_.healthy_ms.reset();
    record_.windows.push_back({.what = describe(step),
                               .began_ms = environment_ms(common::monotonic_now()),
                               .ended_ms = INT64_MAX,
                               .backends = checked.value().backends,
                               .proxies = checked.value().proxies,
                               .changes_answers = step.fault.changes_answers()});
    if (step.kind == drill::Step::Kind::kFault) return begin_fault(step.fault);
    const auto problem = shell_.emplace(step).run([this] {
      observe();
      return runner_.stopped() == Stop::kNone;
    });
    if (!problem) {
      screen_.event("fault began: " + describe(step));
    } else {
      fail_step({.text = *problem});
    }
    runner_.began(common::monotonic_now());
  }

  void begin_fault(const control::Fault& fault) {
    const auto times = environment_.inject(fault);
    drill::FaultWindow& window = record_.windows.back();
    if (times.ok()) {
      window.began_ms = times.value().began_ms;
      window.ended_ms = times.value().ended_ms;
      screen_.event("fault began: " + window.what);
    } else {
      fail_step(times.error());
    }
    const bool touched = times.ok() || times.error().may_have_acted;
    if (!touched) record_.windows.pop_back();
    runner_.began(common::monotonic_now(), touched);
  }

  void end_step() {
    const drill::Step& step = scenario_.steps[runner_.step()];
    if (step.kind == drill::Step::Kind::kPause) return runner_.ended(common::monotonic_now());
    std::optional<std::string> problem;
    if (shell_) {
      problem = shell_->undo([this] {
        observe();
        return true;
      });
      if (problem) *problem += "; the fault may still be there";
      shell_.reset();
    } else if (runner_.stopped() != Stop::kNone) {
      problem = environment_.lift();
      if (problem) *problem += "; the fault ends by itself, at the latest when its time is up";
    }
    drill::FaultWindow& window = record_.windows.back();
    window.ended_ms = std::max(window.began_ms,
                               std::min(window.ended_ms, environment_ms(common::monotonic_now())));
    if (!problem) {
      screen_.event("fault ended: " + window.what);
    } else if (runner_.stopped() == Stop::kNone) {
      fail_step({.text = *problem});
    } else {
      screen_.event(*problem);
      record_.aborted += "; " + *problem;
    }
    runner_.ended(common::monotonic_now());
  }

  void observe() {
    if (interruptions_.count() > 0) stop(Stop::kRequest, "stopped by " + interruptions_.last());
    if (interruptions_.count() > 1) runner_.hurry();
    const base::Instant now = common::monotonic_now();
    if (now < next_observation_) return;
    next_observation_ = now + kObservationInterval;

    const PollResult last_poll = environment_.last_poll(runner_.watches_recovery(), canary_set_);
    if (!last_poll.stopped.empty()) stop(Stop::kRequest, last_poll.stopped);
    if (!last_poll.out_of_reach.empty()) {
      if (runner_.stopped() == Stop::kNone) failure_code_ = kExitUnreachable;
      stop(Stop::kRequest,
           "no proxy answers, so the drill ends by itself: " + last_poll.out_of_reach);
    }
    if (last_poll.polled_at)
      runner_.on_health_poll(last_poll.missing.empty(), *last_poll.polled_at);
    drill::TrafficReading canaries;
    for (const auto& [pool, reading] : canary_set_.readings()) {
      evaluate("the canaries of " + pool, reading);
      add_reading(canaries, reading);
    }
    drill::TrafficReading clients;
    for (const auto& [pool, reading] : last_poll.clients) {
      if (std::ranges::find(plan_.pools, pool, &drill::PoolRecord::name) == plan_.pools.end())
        continue;
      evaluate("the clients of " + pool, reading);
      add_reading(clients, reading);
    }
    screen_.progress(phase_text(last_poll), canaries, clients.commands > 0 ? &clients : nullptr);
  }

  void evaluate(const std::string& traffic, const drill::TrafficReading& reading) {
    const auto reason = abort_monitor_.evaluate(traffic, reading, common::monotonic_now());
    if (reason) stop(Stop::kLimit, "aborted by " + *reason);
  }

  void stop(Stop kind, const std::string& reason) {
    if (runner_.stopped() == Stop::kNone) screen_.event(reason);
    runner_.stop(kind, reason, common::monotonic_now());
  }

  void fail_step(const DrillProblem& problem) {
    if (runner_.stopped() == Stop::kNone) failure_code_ = problem.exit_code;
    stop(Stop::kFailure, fmt::format("step {}: {}", runner_.step() + 1, problem.text));
  }

  void note_recovery() {
    const auto since = runner_.healthy_since();
    if (since && !record_.healthy_ms) screen_.event("all is healthy again");
    record_.healthy_ms = since ? std::optional(environment_ms(*since)) : std::nullopt;
  }

  DrillOutcome finish() {
    note_recovery();
    record_.watched_until_ms = environment_ms(common::monotonic_now());
    if (!record_.healthy_ms && !record_.windows.empty()) {
      const std::string missing = environment_.last_poll(false, canary_set_).missing;
      screen_.event("not seen to be healthy again" + (missing.empty() ? "" : ": " + missing));
    }
    // The drill may have been stopped while `undo` failed.
    record_.aborted.insert(0, runner_.reason());
    screen_.event("looking for every acknowledged write");
    canary_set_.finish(record_.pools,
                       interruptions_.count() > 0 ? kHurriedCheckTimeout : kCheckTimeout,
                       environment_.shift_ms());
    record_.ended_ms = environment_ms(common::monotonic_now());
    std::string warning;
    DrillOutcome outcome{.number = record_.number, .report = environment_.end(record_, warning)};
    if (!warning.empty()) screen_.event(warning);
    const drill::ReportSummary heading =
        drill::read_summary(outcome.report).value_or(drill::ReportSummary{});
    if (heading.verdict == drill::Verdict::kFailed || runner_.stopped() == Stop::kLimit) {
      outcome.exit_code = kExitDeviated;
    } else if (heading.verdict != drill::Verdict::kPassed) {
      outcome.exit_code = failure_code_;
    }
    return outcome;
  }

  std::string phase_text(const PollResult& last_poll) const {
    const auto left =
        std::chrono::ceil<std::chrono::seconds>(runner_.deadline() - common::monotonic_now());
    const bool is_pause = scenario_.steps[runner_.step()].kind == drill::Step::Kind::kPause;
    switch (runner_.phase()) {
      case Phase::kWarmUp: return "warming up";
      case Phase::kBeginning: return "the step begins";
      case Phase::kStep:
        return fmt::format("{}, {} s left", is_pause ? "pause" : "fault",
                           std::max<int64_t>(0, left.count()));
      case Phase::kEnding: return "the step ends";
      case Phase::kRecovery:
      case Phase::kDone: break;
    }
    return last_poll.missing.empty() ? "recovering" : "waiting: " + last_poll.missing;
  }

  int64_t environment_ms(base::Instant time) const {
    return (common::wall_now() - (common::monotonic_now() - time)) / std::chrono::milliseconds(1) +
           environment_.shift_ms();
  }

  DrillScreen screen_;
  drill::Runner runner_{scenario_, plan_.recovery};
  drill::AbortMonitor abort_monitor_{scenario_.abort_if};
  drill::DrillRecord record_{.title = config::printable(drill::title_of(scenario_)),
                             .kind = drill::kind_of(scenario_),
                             .by = operator_name(),
                             .scenario = drill::scenario_toml(scenario_),
                             .pools = plan_.pools};
  CanarySet canary_set_;
  std::optional<ShellStep> shell_;
  base::Instant next_observation_;
  int failure_code_ = kExitFailed;
};

}  // namespace

DrillResult<DrillOutcome> conduct_drill(const DrillRunDependencies& dependencies,
                                        std::ostream& err) {
  return DrillRun(dependencies, err).run();
}

}  // namespace quorate::cli
