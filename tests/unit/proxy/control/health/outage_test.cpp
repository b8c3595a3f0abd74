#include "proxy/control/health/outage.h"

#include <doctest/doctest.h>

namespace quorate::control {
namespace {

/// A backend that has answered before, with a grace of 400 ms and a busy_timeout of 5 s.
struct Patient {
  Outage outage;
  base::Instant now{};
  OutageLimits limits{std::chrono::milliseconds(400), std::chrono::seconds(5)};

  Patient() { outage.on_answer(); }
  /// Returns true if a probe of this duration counts as a failure.
  bool fails(Symptom symptom, int ms) {
    const base::Instant began = now;
    now += std::chrono::milliseconds(ms);
    return outage.on_symptom(symptom, began, now, limits);
  }
};

}  // namespace

TEST_CASE("refused connections count after the grace, and an answer begins it anew") {
  Patient backend;
  for (int restart = 0; restart < 2; ++restart) {
    CHECK(!backend.fails(Symptom::kRefused, 0));
    CHECK(!backend.fails(Symptom::kRefused, 399));
    CHECK(backend.fails(Symptom::kRefused, 1));
    CHECK(backend.fails(Symptom::kSilent, 1));
    backend.outage.on_answer();
  }
}

TEST_CASE("a backend that has never answered gets no grace") {
  Patient backend;
  backend.outage = {};
  CHECK(backend.fails(Symptom::kRefused, 0));
}

TEST_CASE("silence counts from the second probe after busy_timeout, whatever greetings say then") {
  Patient backend;
  CHECK(!backend.fails(Symptom::kSilent, 4000));
  backend.outage.on_progress(backend.now);
  CHECK(!backend.fails(Symptom::kSilent, 4999));
  CHECK(!backend.fails(Symptom::kSilent, 1));
  backend.outage.on_progress(backend.now);
  CHECK(backend.fails(Symptom::kSilent, 1));
}

TEST_CASE("silence counts after a lower busy threshold, but -BUSY has the whole busy_timeout") {
  Patient frozen;
  frozen.limits.busy_threshold = std::chrono::milliseconds(2500);
  CHECK(!frozen.fails(Symptom::kSilent, 2499));
  CHECK(!frozen.fails(Symptom::kSilent, 1));
  Patient busy = frozen;
  CHECK(frozen.fails(Symptom::kSilent, 1));

  CHECK(!busy.fails(Symptom::kBusy, 1499));
  CHECK(!busy.outage.is_kill_due(busy.now, busy.limits));
  CHECK(!busy.fails(Symptom::kSilent, 1));
  CHECK(busy.outage.is_kill_due(busy.now, busy.limits));
  CHECK(!busy.outage.is_kill_due(busy.now, Patient().limits));
  CHECK(!busy.fails(Symptom::kBusy, 1000));
  CHECK(!busy.outage.is_kill_due(busy.now, busy.limits));
  CHECK(busy.fails(Symptom::kBusy, 1));
}

TEST_CASE("after a silence a closed connection does not count, a host out of reach does") {
  Patient backend;
  CHECK(!backend.fails(Symptom::kSilent, 3000));
  CHECK(!backend.fails(Symptom::kRefused, 1));
  CHECK(backend.fails(Symptom::kUnreachable, 200));
}

}  // namespace quorate::control
