#include "proxy/drill/plan/conductor.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <vector>

#include "proxy/drill/plan/abort_condition.h"

namespace quorate::drill {
namespace {

using namespace std::chrono_literals;
using Stop = Conductor::Stop;

Step lasting(base::Duration length, Step::Kind kind = Step::Kind::kFault) {
  return {.kind = kind, .fault = {.length = length}};
}

/// Runs a conductor in steps of a second, against a fleet that is whole `heals` after each fault.
struct Rehearsal {
  explicit Rehearsal(std::vector<Step> all)
      : steps(std::move(all)), conductor({.warm_up = 3s, .steps = steps}, 20s) {
    conductor.start(now);
  }

  /// Returns the orders up to the second `last`, each with its second.
  std::string until(int last) {
    for (; second() <= last && !finished; now += 1s) {
      conductor.looked(now >= whole_from, now);
      while (!finished && obey(conductor.next(now))) {
      }
    }
    return orders;
  }

  bool obey(Conductor::Order order) {
    if (order == Conductor::Order::kWait) return false;
    const bool is_fault = steps[conductor.step()].kind != Step::Kind::kPause;
    if (order == Conductor::Order::kBeginStep) {
      orders += "begin ";
      conductor.began(now);
    } else if (order == Conductor::Order::kEndStep) {
      orders += "end ";
      if (is_fault) whole_from = now + heals;
      conductor.ended(now);
    } else {
      orders += "finish ";
      finished = true;
    }
    orders += std::to_string(second()) + (finished ? "" : ", ");
    return true;
  }

  int64_t second() const { return now.time_since_epoch() / 1s; }

  std::vector<Step> steps;
  Conductor conductor;
  base::Duration heals = 4s;
  base::Instant now;
  base::Instant whole_from;
  std::string orders;
  bool finished = false;
};

TEST_CASE("a drill warms up, holds its fault, and ends when all has been whole for a while") {
  Rehearsal drill({lasting(10s)});
  CHECK(drill.until(100) == "begin 3, end 13, finish 18");
  CHECK(drill.conductor.whole_since() == base::Instant(17s));
  CHECK(drill.conductor.stopped() == Stop::kNone);
}

TEST_CASE("the next step waits until all is whole, unless the step says otherwise") {
  CHECK(Rehearsal({lasting(10s), lasting(2s)}).until(100) ==
        "begin 3, end 13, begin 18, end 20, finish 25");
  Step hasty = lasting(10s);
  hasty.waits_until_whole = false;
  CHECK(Rehearsal({hasty, hasty}).until(100) == "begin 3, end 13, begin 13, end 23, finish 28");
}

TEST_CASE("a pause keeps the time at which all was whole") {
  Rehearsal drill({lasting(1s, Step::Kind::kPause), lasting(9s), lasting(5s, Step::Kind::kPause)});
  CHECK(drill.until(100) == "begin 3, end 4, begin 4, end 13, begin 18, end 23, finish 23");
  CHECK(drill.conductor.whole_since() == base::Instant(17s));
}

TEST_CASE("a fleet that does not recover gets no further fault") {
  Rehearsal drill({lasting(10s), lasting(2s)});
  drill.heals = 1h;
  CHECK(drill.until(100) == "begin 3, end 13, finish 33");
  CHECK(drill.conductor.stopped() == Stop::kLimit);
  CHECK(drill.conductor.reason() == "the fleet was not whole again 20s after step 1");
  CHECK_FALSE(drill.conductor.whole_since());
}

TEST_CASE("a fleet that looks whole before a late ejection is not whole yet") {
  Rehearsal drill({lasting(10s)});
  drill.heals = 0s;
  drill.until(14);
  drill.whole_from = base::Instant(20s);
  CHECK(drill.until(100) == "begin 3, end 13, finish 21");
  CHECK(drill.conductor.whole_since() == base::Instant(20s));
}

TEST_CASE("a stop at any moment ends the step that has begun, and begins no other") {
  for (int moment = 0; moment < 24; ++moment) {
    Rehearsal drill({lasting(10s), lasting(2s)});
    const std::string before = drill.until(moment);
    drill.conductor.stop(Stop::kLimit, "first", drill.now);
    drill.conductor.stop(Stop::kFailure, "second", drill.now);
    const std::string after = drill.until(100).substr(before.size());
    const bool was_in_step = before.rfind("begin") + 1 > before.rfind("end") + 1;
    CAPTURE(moment);
    CHECK(after.starts_with(was_in_step ? "end " + std::to_string(moment + 1) : "finish"));
    CHECK(after.find("begin") == std::string::npos);
    CHECK(drill.conductor.reason() == "first");
  }
}

TEST_CASE("who asks for the end waits only briefly for the recovery, and can skip that too") {
  Rehearsal patient({lasting(10s)});
  patient.heals = 1h;
  patient.until(4);
  patient.conductor.stop(Stop::kRequest, "Ctrl-C", patient.now);
  Rehearsal hurried = patient;
  CHECK(patient.until(100) == "begin 3, end 5, finish 15");
  hurried.conductor.hurry();
  CHECK(hurried.until(100) == "begin 3, end 5, finish 5");
}

TEST_CASE("errors are judged over the last seconds, for each kind of traffic by itself") {
  AbortJudge judge({{.figure = AbortCondition::Figure::kErrors, .is_share = true, .limit = 0.01}});
  base::Instant now;
  TrafficReading reading;
  for (int second = 0; second < 1000; ++second, now += 1s) {
    reading.commands += 100;
    reading.errors += 1;
    REQUIRE(judge.judge("old", reading, now).empty());
  }
  CHECK(judge.judge("new", {.commands = 19, .errors = 19}, now).empty());
  reading.commands += 100;
  reading.errors += 2;
  CHECK(judge.judge("old", reading, now) == "errors > 1%: 6 of 500 recent commands at old");
}

TEST_CASE("a sum that falls, because a proxy is silent, does not abort a drill") {
  AbortJudge judge({{.figure = AbortCondition::Figure::kUnknown, .limit = 5}});
  CHECK(judge.judge("p", {.commands = 100, .unknown = 4}, base::Instant(0s)).empty());
  CHECK(judge.judge("p", {.commands = 900, .unknown = 4}, base::Instant(9s)).empty());
  CHECK(judge.judge("p", {.commands = 500, .unknown = 1}, base::Instant(10s)).empty());
  CHECK(judge.judge("p", {.commands = 600, .unknown = 7}, base::Instant(11s)) ==
        "unknown > 5: 6 at p");
}

TEST_CASE("a lost write, a pause and a slow p99 abort a drill only above their limits") {
  using Figure = AbortCondition::Figure;
  AbortJudge judge({{.figure = Figure::kLost},
                    {.figure = Figure::kPause, .time = 500ms},
                    {.figure = Figure::kP99, .time = 20ms}});
  CHECK(judge.judge("p", {.longest_pause = 500ms, .p99 = 20ms}, {}).empty());
  CHECK(judge.judge("p", {.lost = 1}, {}) == "lost > 0: 1 at p");
  CHECK(judge.judge("p", {.longest_pause = 501ms}, {}) == "pause > 500ms: 501.0 ms at p");
  CHECK(judge.judge("p", {.p99 = 21ms}, {}) == "p99 > 20ms: 21.0 ms at p");
}

}  // namespace
}  // namespace quorate::drill
