#include "proxy/control/incidents/cache_symptoms.h"

#include <doctest/doctest.h>

#include <cstdint>

namespace quorate::control {
namespace {

/// The reports about one prefix, one each second.
struct FillReports {
  CacheSymptoms symptoms;
  PolicyCounts counts;
  uint64_t now_ms = 1'000'000;

  void add(link::FillOutcome outcome, uint64_t count) {
    counts.lease_fills["a:"][static_cast<size_t>(outcome)] += count;
    pass(1);
  }
  void pass(int seconds) {
    for (; seconds > 0; --seconds) symptoms.on_counts(counts, now_ms += 1000);
  }
  bool shows(link::FillOutcome outcome) const { return !symptoms.prefixes_with(outcome).empty(); }
};

}  // namespace

TEST_CASE("the first SET without a miss shows at once, and for 30 s") {
  using enum link::FillOutcome;
  FillReports reports;
  reports.add(kUnleased, 1);
  reports.pass(29);
  CHECK(reports.shows(kUnleased));
  reports.pass(1);
  CHECK_FALSE(reports.shows(kUnleased));
}

TEST_CASE("rare late fills of a busy or a quiet prefix do not show, but a job's SETs do") {
  using enum link::FillOutcome;
  FillReports reports;
  reports.add(kStored, 1000);
  for (const link::FillOutcome outcome : {kUnleased, kShort}) {
    reports.add(outcome, 10);
    CHECK_FALSE(reports.shows(outcome));
  }
  reports.pass(60);
  for (const link::FillOutcome outcome : {kUnleased, kShort}) {
    reports.add(outcome, 2);
    CHECK_FALSE(reports.shows(outcome));
    reports.add(outcome, 10);
    CHECK(reports.shows(outcome));
  }
}

TEST_CASE("the near cache is off until its next hit, or until the last bypass is 10 s old") {
  FillReports reports;
  for (const bool hits : {true, false}) {
    ++reports.counts.near_cache.tracking_bypasses;
    reports.pass(hits ? 1 : 11);
    CHECK(reports.symptoms.tracking_client_ms() != 0);
    reports.counts.near_cache.hits += hits ? 1 : 0;
    reports.pass(1);
    CHECK(reports.symptoms.tracking_client_ms() == 0);
  }
}

}  // namespace quorate::control
