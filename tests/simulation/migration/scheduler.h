// Scheduler: the time, the randomness and the counts of one world.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <string_view>

#include "consensus/base/random.h"
#include "tests/simulation/kit/event_queue.h"

namespace quorate::migration_simulation {

using base::Duration;
using base::Instant;
using kit::Violation;

enum Count : uint8_t {
  kCommands,
  kReplicaReads,
  kRefusedHandshakes,
  kKilledProxies,
  kKilledCopiers,
  kCopies,
  kKeptOrphans,
  kUnknownProposals,
  kRefusedProposals,
  kResumes,
  kCutovers,
  kReplacements,
  kMigrationsBack,
  kCancellations,
  kStoppedCleanups,
  kFailovers,
  kRestarts,
  kSaves,
  kSkippedSaves,
  kPowerFailures,
  kCleanupsAfterRestart,
  kCounts
};
inline constexpr std::array<std::string_view, kCounts> kCountNames = {
    "commands",        "replica_reads",     "refused_handshakes",
    "killed_proxies",  "killed_copiers",    "copies",
    "kept_orphans",    "unknown_proposals", "refused_proposals",
    "resumes",         "cutovers",          "replacements",
    "migrations_back", "cancellations",     "stopped_cleanups",
    "failovers",       "restarts",          "saves",
    "skipped_saves",   "power_failures",    "cleanups_after_restart"};

class Scheduler : public kit::EventQueue {
 public:
  Scheduler(uint64_t seed, bool is_verbose)
      : EventQueue({}, is_verbose, kMaxEvents),
        random_(seed),
        latency_us_(uint64_t{100} << below(5)) {}

  size_t below(uint64_t bound) { return static_cast<size_t>(random_.below(bound)); }
  bool one_in(uint64_t chances) { return below(chances) == 0; }
  /// Returns the time of one message without a fault.
  Duration latency() { return std::chrono::microseconds(1 + below(latency_us_)); }
  /// Returns a time between about 1 ms and 2 s. Each order of magnitude is equally likely.
  Duration some_time() { return std::chrono::microseconds(1 + below(uint64_t{2000} << below(11))); }

  std::array<uint64_t, kCounts> counts{};
  /// Called at each step of a migration, so that commands and faults come when they matter.
  Action on_step;

 private:
  static constexpr uint64_t kMaxEvents = 1'000'000;

  base::Random random_;
  const uint64_t latency_us_;
};

}  // namespace quorate::migration_simulation
