#include "proxy/cli/drill/drill_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "proxy/cli/operator_name.h"
#include "proxy/common/clock.h"
#include "proxy/config/utf8.h"
#include "proxy/drill/report/report.h"

namespace quorate::cli {

namespace {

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

}  // namespace

DrillRun::DrillRun(const drill::Scenario& scenario, const drill::DrillPlan& plan,
                   DrillEnvironment& environment, DrillScreen& screen,
                   const Interruptions& interruptions)
    : scenario_(scenario),
      plan_(plan),
      environment_(environment),
      screen_(screen),
      interruptions_(interruptions),
      runner_(scenario, plan.recovery),
      abort_monitor_(scenario.abort_if),
      record_{.title = config::printable(drill::title_of(scenario)),
              .kind = drill::kind_of(scenario),
              .by = operator_name(),
              .scenario = drill::scenario_toml(scenario),
              .pools = plan.pools} {}

DrillResult<DrillOutcome> DrillRun::run() {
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

void DrillRun::begin_step() {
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

void DrillRun::begin_fault(const control::Fault& fault) {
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

void DrillRun::end_step() {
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
  window.ended_ms =
      std::max(window.began_ms, std::min(window.ended_ms, environment_ms(common::monotonic_now())));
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

void DrillRun::observe() {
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
  if (last_poll.polled_at) runner_.on_health_poll(last_poll.missing.empty(), *last_poll.polled_at);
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

void DrillRun::evaluate(const std::string& traffic, const drill::TrafficReading& reading) {
  const auto reason = abort_monitor_.evaluate(traffic, reading, common::monotonic_now());
  if (reason) stop(Stop::kLimit, "aborted by " + *reason);
}

void DrillRun::stop(Stop kind, const std::string& reason) {
  if (runner_.stopped() == Stop::kNone) screen_.event(reason);
  runner_.stop(kind, reason, common::monotonic_now());
}

void DrillRun::fail_step(const DrillProblem& problem) {
  if (runner_.stopped() == Stop::kNone) failure_code_ = problem.exit_code;
  stop(Stop::kFailure, fmt::format("step {}: {}", runner_.step() + 1, problem.text));
}

void DrillRun::note_recovery() {
  const auto since = runner_.healthy_since();
  if (since && !record_.healthy_ms) screen_.event("all is healthy again");
  record_.healthy_ms = since ? std::optional(environment_ms(*since)) : std::nullopt;
}

DrillOutcome DrillRun::finish() {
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

std::string DrillRun::phase_text(const PollResult& last_poll) const {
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

int64_t DrillRun::environment_ms(base::Instant time) const {
  return (common::wall_now() - (common::monotonic_now() - time)) / std::chrono::milliseconds(1) +
         environment_.shift_ms();
}

}  // namespace quorate::cli
