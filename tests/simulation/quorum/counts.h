// Counts of faults, outcomes and transitions. A run of many seeds fails if a count stays zero,
// because that case was not tested.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace quorate::quorum_simulation {

enum class Count : uint8_t {
  kTermBumps,  ///< a transition that worlds with transactions seldom have, and so do not report
  // Faults.
  kCuts,
  kLateExecutions,
  kBackendPauses,
  kMemoryLost,
  kOldMemory,
  kSwaps,
  kServerKills,
  kPowerFailures,
  kPeerCuts,
  kLateForwards,
  kProxyKills,
  kProxyPauses,
  kHandOvers,
  kGroupDown,
  kConfigurations,
  kOutOfMemory,
  kMovesBegun,
  kReadmissions,
  // Outcomes.
  kAcknowledged,
  kFailed,
  kUnknown,
  // Transitions, as coordinators count them.
  kDirectReads,
  kInconclusive,
  kHedged,
  kForwards,
  kCommitGroups,
  kSettled,
  kTakeovers,
  kEmergencies,
  kOwnershipLost,
  kReconciliations,
  kNeedState,
  kOldSequence,
  kTransfers,
  kWithdrawals,
  kCopies,
  kExpiries,
  kLazyInstalls,
  kMovesEnded,
  kSweeps,
  kRepaired,
  kTombstonesDropped,
  kPurged,
  // Only worlds with transactions have these counts.
  kStrikes,
  kLocks,
  kCommits,
  kUnlocks,
  kLocksCopied,
  kRecordsCopied,
  kNilExecs,
  kPublished,
  // Only byzantine worlds have these counts.
  kLies,
  kRewrites,
  kDamages,
  kEnd,
};

inline constexpr std::array<std::string_view, static_cast<size_t>(Count::kEnd)> kCountNames = {
    "term_bumps",
    "cuts",
    "late_executions",
    "backend_pauses",
    "memory_lost",
    "old_memory",
    "swaps",
    "server_kills",
    "power_failures",
    "peer_cuts",
    "late_forwards",
    "proxy_kills",
    "proxy_pauses",
    "hand_overs",
    "group_down",
    "configurations",
    "out_of_memory",
    "moves_begun",
    "readmissions",
    "acknowledged",
    "failed",
    "unknown",
    "direct_reads",
    "inconclusive",
    "hedged",
    "forwards",
    "commit_groups",
    "settled",
    "takeovers",
    "emergencies",
    "ownership_lost",
    "reconciliations",
    "need_state",
    "old_sequence",
    "transfers",
    "withdrawals",
    "copies",
    "expiries",
    "lazy_installs",
    "moves_ended",
    "sweeps",
    "repaired",
    "tombstones_dropped",
    "purged",
    "strikes",
    "locks",
    "commits",
    "unlocks",
    "locks_copied",
    "records_copied",
    "nil_execs",
    "published",
    "lies",
    "rewrites",
    "damages"};

struct Counts {
  std::array<uint64_t, static_cast<size_t>(Count::kEnd)> of{};

  uint64_t& operator[](Count count) { return of[static_cast<size_t>(count)]; }
  uint64_t operator[](Count count) const { return of[static_cast<size_t>(count)]; }
};

}  // namespace quorate::quorum_simulation
