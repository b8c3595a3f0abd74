#include "proxy/drill/plan/runner.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <vector>

#include "proxy/drill/plan/abort_condition.h"

namespace quorate::drill {
namespace {

using namespace std::chrono_literals;
using Stop = Runner::Stop;

Step lasting(base::Duration length, Step::Kind kind = Step::Kind::kFault) {
  return {.kind = kind, .fault = {.length = length}};
}

/// Runs a runner in steps of a second, against a fleet that is healthy `heals` after each fault.
struct Rehearsal {
  explicit Rehearsal(std::vector<Step> all)
      : steps(std::move(all)), runner({.warm_up = 3s, .steps = steps}, 20s) {
    runner.start(now);
  }

  /// Returns the actions up to the second `last`, each with its second.
  std::string until(int last) {
    for (; second() <= last && !finished; now += 1s) {
      runner.on_health_poll(now >= healthy_from, now);
      while (!finished && obey(runner.next(now))) {
      }
    }
    return orders;
  }

  bool obey(Runner::Action action) {
    if (action == Runner::Action::kWait) return false;
    const bool is_fault = steps[runner.step()].kind != Step::Kind::kPause;
    if (action == Runner::Action::kBeginStep) {
      orders += "begin ";
      runner.began(now);
    } else if (action == Runner::Action::kEndStep) {
      orders += "end ";
      if (is_fault) healthy_from = now + heals;
      runner.ended(now);
    } else {
      orders += "finish ";
      finished = true;
    }
    orders += std::to_string(second()) + (finished ? "" : ", ");
    return true;
  }

  int64_t second() const { return now.time_since_epoch() / 1s; }

  std::vector<Step> steps;
  Runner runner;
  base::Duration heals = 4s;
  base::Instant now;
  base::Instant healthy_from;
  std::string orders;
  bool finished = false;
};

TEST_CASE("a drill warms up, holds its fault, and ends when all has been healthy for a while") {
  Rehearsal drill({lasting(10s)});
  CHECK(drill.until(100) == "begin 3, end 13, finish 18");
  CHECK(drill.runner.healthy_since() == base::Instant(17s));
  CHECK(drill.runner.stopped() == Stop::kNone);
}

TEST_CASE("the next step waits until all is healthy, unless the step says otherwise") {
  CHECK(Rehearsal({lasting(10s), lasting(2s)}).until(100) ==
        "begin 3, end 13, begin 18, end 20, finish 25");
  Step hasty = lasting(10s);
  hasty.waits_until_healthy = false;
  CHECK(Rehearsal({hasty, hasty}).until(100) == "begin 3, end 13, begin 13, end 23, finish 28");
}

TEST_CASE("a pause keeps the time at which all was healthy") {
  Rehearsal drill({lasting(1s, Step::Kind::kPause), lasting(9s), lasting(5s, Step::Kind::kPause)});
  CHECK(drill.until(100) == "begin 3, end 4, begin 4, end 13, begin 18, end 23, finish 23");
  CHECK(drill.runner.healthy_since() == base::Instant(17s));
}

TEST_CASE("a fleet that does not recover gets no further fault") {
  Rehearsal drill({lasting(10s), lasting(2s)});
  drill.heals = 1h;
  CHECK(drill.until(100) == "begin 3, end 13, finish 33");
  CHECK(drill.runner.stopped() == Stop::kLimit);
  CHECK(drill.runner.reason() == "the fleet was not healthy again 20s after step 1");
  CHECK_FALSE(drill.runner.healthy_since());
}

TEST_CASE("a fleet that looks healthy before a late ejection has not recovered yet") {
  Rehearsal drill({lasting(10s)});
  drill.heals = 0s;
  drill.until(14);
  drill.healthy_from = base::Instant(20s);
  CHECK(drill.until(100) == "begin 3, end 13, finish 21");
  CHECK(drill.runner.healthy_since() == base::Instant(20s));
}

TEST_CASE("a stop at any moment ends the step that has begun, and begins no other") {
  for (int moment = 0; moment < 24; ++moment) {
    Rehearsal drill({lasting(10s), lasting(2s)});
    const std::string before = drill.until(moment);
    drill.runner.stop(Stop::kLimit, "first", drill.now);
    drill.runner.stop(Stop::kFailure, "second", drill.now);
    const std::string after = drill.until(100).substr(before.size());
    const bool was_in_step = before.rfind("begin") + 1 > before.rfind("end") + 1;
    CAPTURE(moment);
    CHECK(after.starts_with(was_in_step ? "end " + std::to_string(moment + 1) : "finish"));
    CHECK(after.find("begin") == std::string::npos);
    CHECK(drill.runner.reason() == "first");
  }
}

TEST_CASE("who asks for the end waits only briefly for the recovery, and can skip that too") {
  Rehearsal patient({lasting(10s)});
  patient.heals = 1h;
  patient.until(4);
  patient.runner.stop(Stop::kRequest, "Ctrl-C", patient.now);
  Rehearsal hurried = patient;
  CHECK(patient.until(100) == "begin 3, end 5, finish 15");
  hurried.runner.hurry();
  CHECK(hurried.until(100) == "begin 3, end 5, finish 5");
}

TEST_CASE("errors are evaluated over the last seconds, for each kind of traffic by itself") {
  AbortMonitor evaluate(
      {{.metric = AbortCondition::Metric::kErrors, .is_share = true, .limit = 0.01}});
  base::Instant now;
  TrafficReading reading;
  for (int second = 0; second < 1000; ++second, now += 1s) {
    reading.commands += 100;
    reading.errors += 1;
    REQUIRE(!evaluate.evaluate("old", reading, now));
  }
  CHECK(!evaluate.evaluate("new", {.commands = 19, .errors = 19}, now));
  reading.commands += 100;
  reading.errors += 2;
  CHECK(evaluate.evaluate("old", reading, now) == "errors > 1%: 6 of 500 recent commands at old");
}

TEST_CASE("a sum that falls, because a proxy is silent, does not abort a drill") {
  AbortMonitor evaluate({{.metric = AbortCondition::Metric::kUnknown, .limit = 5}});
  CHECK(!evaluate.evaluate("p", {.commands = 100, .unknown = 4}, base::Instant(0s)));
  CHECK(!evaluate.evaluate("p", {.commands = 900, .unknown = 4}, base::Instant(9s)));
  CHECK(!evaluate.evaluate("p", {.commands = 500, .unknown = 1}, base::Instant(10s)));
  CHECK(evaluate.evaluate("p", {.commands = 600, .unknown = 7}, base::Instant(11s)) ==
        "unknown > 5: 6 at p");
}

TEST_CASE("a lost write, a pause and a slow p99 abort a drill only above their limits") {
  using Metric = AbortCondition::Metric;
  AbortMonitor evaluate({{.metric = Metric::kLost},
                         {.metric = Metric::kPause, .time = 500ms},
                         {.metric = Metric::kP99, .time = 20ms}});
  CHECK(!evaluate.evaluate("p", {.longest_pause = 500ms, .p99 = 20ms}, {}));
  CHECK(evaluate.evaluate("p", {.lost = 1}, {}) == "lost > 0: 1 at p");
  CHECK(evaluate.evaluate("p", {.longest_pause = 501ms}, {}) == "pause > 500ms: 501.0 ms at p");
  CHECK(evaluate.evaluate("p", {.p99 = 21ms}, {}) == "p99 > 20ms: 21.0 ms at p");
}

}  // namespace
}  // namespace quorate::drill
