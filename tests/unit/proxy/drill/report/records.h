// A drill that went well, for tests that spoil one thing at a time.
#pragma once

#include <chrono>
#include <string>
#include <utility>

#include "proxy/drill/record/observations.h"
#include "proxy/drill/report/drill_record.h"

namespace quorate::drill::records {

inline constexpr int64_t kBegan = 1'798'120'803'000;  // 2026-12-24 14:00:03 UTC
inline constexpr int64_t kFaultBegan = kBegan + 5000;
inline constexpr int64_t kFaultEnded = kFaultBegan + 60'000;
inline constexpr const char* kBackend = "10.0.1.1:6379";

inline void add_event(Observations& observations, std::string kind, const std::string& proxy,
                      int64_t time_ms, uint64_t epoch = 0) {
  const std::string backend = kind == "ring_changed" ? "" : kBackend;
  observations.add_event({.kind = std::move(kind),
                          .pool = "sessions",
                          .backend = backend,
                          .epoch = epoch,
                          .seen = {{proxy, time_ms}},
                          .last_ms = time_ms});
}

inline Observations observations() {
  Observations seen{.drill = 14, .reporters = {{"a", kBegan}, {"b", kBegan}, {"c", kBegan}}};
  TrafficRecord& traffic = seen.pools["sessions"];
  const auto add_sample = [&](int64_t time_ms, uint64_t commands, uint64_t unknown,
                              uint64_t longest_us, double latency_us) {
    traffic.add_sample(
        {time_ms,
         time_ms + kSampleMs,
         {commands, 0, unknown, longest_us, {{latency_step(latency_us), commands}}}});
  };
  add_sample(kBegan, 4331, 0, 2000, 1024);
  add_sample(kFaultBegan, 1'000'000, 3, 75'000, 2048);
  add_sample(kFaultEnded + 1000, 200'000, 0, 2000, 512);
  traffic.add_client({"b", "10.2.0.7:4711", "app-7", 61, 0, 3, 75'000});
  add_event(seen, "noticed", "b", kFaultBegan + 48);
  add_event(seen, "noticed", "a", kFaultBegan + 52);
  add_event(seen, "noticed", "c", kFaultBegan + 52);
  add_event(seen, "ejected", "a", kFaultBegan + 61, 18);
  add_event(seen, "ring_changed", "a", kFaultBegan + 61, 18);
  add_event(seen, "ring_changed", "b", kFaultBegan + 64, 18);
  add_event(seen, "connected", "a", kFaultEnded + 20);
  add_event(seen, "filling", "a", kFaultEnded + 100);
  add_event(seen, "in_use", "a", kFaultEnded + 2700, 21);
  return seen;
}

inline DrillRecord record() {
  using namespace std::chrono_literals;
  CanaryResults canaries;
  canaries.commands = 16'000;
  canaries.acknowledged = 12'212;
  canaries.checks_linearizability = true;
  canaries.linearizable = true;
  canaries.longest_pause = 71ms;
  canaries.longest_pause_began_ms = kFaultBegan;
  canaries.samples = {{kBegan, 100, 0, 0, 300, 900}, {kBegan + 500, 100, 0, 0, 300, 900}};
  return {.number = 14,
          .title = "backend 10.0.1.1:6379 dead for 60s",
          .kind = "backend dead",
          .by = "ops@host",
          .scenario = "[[fault]]\n",
          .began_ms = kBegan,
          .ended_ms = kFaultEnded + 5000,
          .windows = {{"backend 10.0.1.1:6379 dead", kFaultBegan, kFaultEnded, {kBackend}, {}}},
          .healthy_ms = kFaultEnded + 2700,
          .watched_until_ms = kFaultEnded + 3700,
          .pools = {{.name = "sessions",
                     .consistency = "quorum",
                     .on_eject = "keep",
                     .keys_hit = 0.34,
                     .expected = "every key keeps 2 of 3 copies",
                     .hypothesis = {0, 500ms, 0.001, 60s},
                     .canaries = canaries}},
          .observations = encode(observations())};
}

/// Returns the results of the record's first pool, and creates them if there are none.
inline CanaryResults& canaries(DrillRecord& record) {
  std::optional<CanaryResults>& found = record.pools[0].canaries;
  return found ? *found : found.emplace();
}

}  // namespace quorate::drill::records
