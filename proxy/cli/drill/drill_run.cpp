#include "proxy/cli/drill/drill_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "proxy/cli/drill/operator_name.h"
#include "proxy/common/clock.h"
#include "proxy/config/utf8.h"
#include "proxy/drill/report/report.h"

namespace quorate::cli {

namespace {

using Phase = drill::Conductor::Phase;

constexpr base::Duration kObservationInterval = std::chrono::milliseconds(100);
/// How long the canaries wait at the end for keys that cannot be read.
constexpr base::Duration kCheckPatience = std::chrono::seconds(15);
constexpr base::Duration kHurriedCheckPatience = std::chrono::seconds(3);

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

DrillRun::DrillRun(const drill::Scenario& scenario, const drill::DrillPlan& plan, DrillSite& site,
                   DrillScreen& screen, const Interruptions& interruptions)
    : scenario_(scenario),
      plan_(plan),
      site_(site),
      screen_(screen),
      interruptions_(interruptions),
      conductor_(scenario, plan.recovery),
      judge_(scenario.abort_if),
      record_{.title = config::printable(drill::title_of(scenario)),
              .kind = drill::kind_of(scenario),
              .by = operator_name(),
              .scenario = drill::scenario_toml(scenario),
              .pools = plan.pools} {}

DrillResult<DrillOutcome> DrillRun::run() {
  using Order = drill::Conductor::Order;
  const base::Duration length = longest_run(scenario_, plan_.recovery);
  if (auto problem =
          site_.begin(record_, length, common_canary_options(scenario_, length), flock_)) {
    return base::Failure{std::move(*problem)};
  }
  screen_.event(fmt::format("drill {} began", record_.number));
  for (const drill::PoolRecord& pool : record_.pools) {
    if (pool.without_canaries.empty()) continue;
    screen_.event(fmt::format("pool {} has no canaries: {}", pool.name, pool.without_canaries));
  }
  conductor_.start(common::monotonic_now());
  while (true) {
    observe();
    switch (conductor_.next(common::monotonic_now())) {
      case Order::kWait: std::this_thread::sleep_for(std::chrono::milliseconds(10)); break;
      case Order::kBeginStep: begin_step(); break;
      case Order::kEndStep: end_step(); break;
      case Order::kFinish: return finish();
    }
  }
}

void DrillRun::begin_step() {
  note_recovery();
  const auto checked = site_.check(scenario_.steps[conductor_.step()]);
  if (!checked.ok()) {
    fail_step({checked.error().exit_code, "refused: " + checked.error().text});
  }
  observe();
  if (conductor_.stopped() != Stop::kNone) return conductor_.began(common::monotonic_now(), false);
  const drill::Step& step = checked.value().step;
  if (step.kind == drill::Step::Kind::kPause) {
    screen_.event("pause for " + drill::written_time(step.fault.length));
    return conductor_.began(common::monotonic_now());
  }
  record_.whole_ms.reset();
  record_.windows.push_back({.what = describe(step),
                             .began_ms = site_ms(common::monotonic_now()),
                             .ended_ms = INT64_MAX,
                             .backends = checked.value().backends,
                             .proxies = checked.value().proxies});
  if (step.kind == drill::Step::Kind::kFault) return begin_fault(step.fault);
  const std::string problem = shell_.emplace(step).run([this] {
    observe();
    return conductor_.stopped() == Stop::kNone;
  });
  if (problem.empty()) {
    screen_.event("fault began: " + describe(step));
  } else {
    fail_step({.text = problem});
  }
  conductor_.began(common::monotonic_now());
}

void DrillRun::begin_fault(const control::Fault& fault) {
  const auto times = site_.imitate(fault);
  drill::Window& window = record_.windows.back();
  if (times.ok()) {
    window.began_ms = times.value().began_ms;
    window.ended_ms = times.value().ended_ms;
    screen_.event("fault began: " + window.what);
  } else {
    fail_step(times.error());
  }
  const bool touched = times.ok() || times.error().may_have_acted;
  if (!touched) record_.windows.pop_back();
  conductor_.began(common::monotonic_now(), touched);
}

void DrillRun::end_step() {
  const drill::Step& step = scenario_.steps[conductor_.step()];
  if (step.kind == drill::Step::Kind::kPause) return conductor_.ended(common::monotonic_now());
  std::string problem;
  if (shell_) {
    problem = shell_->undo([this] {
      observe();
      return true;
    });
    if (!problem.empty()) problem += "; the fault may still be there";
    shell_.reset();
  } else if (conductor_.stopped() != Stop::kNone) {
    problem = site_.lift();
    if (!problem.empty())
      problem += "; the fault ends by itself, at the latest when its time is up";
  }
  drill::Window& window = record_.windows.back();
  window.ended_ms =
      std::max(window.began_ms, std::min(window.ended_ms, site_ms(common::monotonic_now())));
  if (problem.empty()) {
    screen_.event("fault ended: " + window.what);
  } else if (conductor_.stopped() == Stop::kNone) {
    fail_step({.text = problem});
  } else {
    screen_.event(problem);
    record_.aborted += "; " + problem;
  }
  conductor_.ended(common::monotonic_now());
}

void DrillRun::observe() {
  if (interruptions_.count() > 0) stop(Stop::kRequest, "stopped by " + interruptions_.last());
  if (interruptions_.count() > 1) conductor_.hurry();
  const base::Instant now = common::monotonic_now();
  if (now < next_observation_) return;
  next_observation_ = now + kObservationInterval;

  const Sighting sighting = site_.sighting(conductor_.watches_recovery(), flock_);
  if (!sighting.stopped.empty()) stop(Stop::kRequest, sighting.stopped);
  if (!sighting.out_of_reach.empty()) {
    if (conductor_.stopped() == Stop::kNone) failure_code_ = kExitUnreachable;
    stop(Stop::kRequest, "no proxy answers, so the drill ends by itself: " + sighting.out_of_reach);
  }
  if (sighting.looked) conductor_.looked(sighting.missing.empty(), *sighting.looked);
  drill::TrafficReading canaries;
  for (const auto& [pool, reading] : flock_.readings()) {
    judge("the canaries of " + pool, reading);
    add_reading(canaries, reading);
  }
  drill::TrafficReading clients;
  for (const auto& [pool, reading] : sighting.clients) {
    if (std::ranges::find(plan_.pools, pool, &drill::PoolRecord::name) == plan_.pools.end())
      continue;
    judge("the clients of " + pool, reading);
    add_reading(clients, reading);
  }
  screen_.progress(phase_text(sighting), canaries, clients.commands > 0 ? &clients : nullptr);
}

void DrillRun::judge(const std::string& traffic, const drill::TrafficReading& reading) {
  const std::string reason = judge_.judge(traffic, reading, common::monotonic_now());
  if (!reason.empty()) stop(Stop::kLimit, "aborted by " + reason);
}

void DrillRun::stop(Stop kind, const std::string& reason) {
  if (conductor_.stopped() == Stop::kNone) screen_.event(reason);
  conductor_.stop(kind, reason, common::monotonic_now());
}

void DrillRun::fail_step(const DrillProblem& problem) {
  if (conductor_.stopped() == Stop::kNone) failure_code_ = problem.exit_code;
  stop(Stop::kFailure, fmt::format("step {}: {}", conductor_.step() + 1, problem.text));
}

void DrillRun::note_recovery() {
  const auto since = conductor_.whole_since();
  if (since && !record_.whole_ms) screen_.event("all is whole again");
  record_.whole_ms = since ? std::optional(site_ms(*since)) : std::nullopt;
}

DrillOutcome DrillRun::finish() {
  note_recovery();
  record_.watched_until_ms = site_ms(common::monotonic_now());
  if (!record_.whole_ms && !record_.windows.empty()) {
    const std::string missing = site_.sighting(false, flock_).missing;
    screen_.event("not seen to be whole again" + (missing.empty() ? "" : ": " + missing));
  }
  // The drill may have been stopped while `undo` failed.
  record_.aborted.insert(0, conductor_.reason());
  screen_.event("looking for every acknowledged write");
  flock_.finish(record_.pools, interruptions_.count() > 0 ? kHurriedCheckPatience : kCheckPatience,
                site_.shift_ms());
  record_.ended_ms = site_ms(common::monotonic_now());
  std::string warning;
  DrillOutcome outcome{.number = record_.number, .report = site_.end(record_, warning)};
  if (!warning.empty()) screen_.event(warning);
  const drill::Heading heading = drill::read_heading(outcome.report).value_or(drill::Heading{});
  if (heading.verdict == "failed" || conductor_.stopped() == Stop::kLimit) {
    outcome.exit_code = kExitDeviated;
  } else if (!heading.passed()) {
    outcome.exit_code = failure_code_;
  }
  return outcome;
}

std::string DrillRun::phase_text(const Sighting& sighting) const {
  const auto left =
      std::chrono::ceil<std::chrono::seconds>(conductor_.deadline() - common::monotonic_now());
  const bool is_pause = scenario_.steps[conductor_.step()].kind == drill::Step::Kind::kPause;
  switch (conductor_.phase()) {
    case Phase::kWarmUp: return "warming up";
    case Phase::kBeginning: return "the step begins";
    case Phase::kStep:
      return fmt::format("{}, {} s left", is_pause ? "pause" : "fault",
                         std::max<int64_t>(0, left.count()));
    case Phase::kEnding: return "the step ends";
    case Phase::kRecovery:
    case Phase::kDone: break;
  }
  return sighting.missing.empty() ? "recovering" : "waiting: " + sighting.missing;
}

int64_t DrillRun::site_ms(base::Instant time) const {
  return (common::wall_now() - (common::monotonic_now() - time)) / std::chrono::milliseconds(1) +
         site_.shift_ms();
}

}  // namespace quorate::cli
