// Counters of this layer's faults and transitions. A run of many seeds fails if a counter stays at
// zero, because that case was not tested.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

namespace quorate::group_simulation {

enum class Count : uint8_t {
  // Faults.
  kKills,
  kSiteFailures,
  kRestarts,
  kLostOrders,
  kPauses,
  kPartitions,
  kLineCuts,
  kBackendKills,
  kBackendHangs,
  kBackendSlow,
  kBackendFlaps,
  kBackendReplaced,
  kBackendCuts,
  kObserverKills,
  kTransfersAsked,
  kMembershipAsked,
  kOneSlowAnswer,
  kUpgrades,
  kDowngrades,
  // Transitions: the map.
  kApplied,
  kRejected,
  kEpochs,
  kEjected,
  kEjectedAgain,
  kReadmitted,
  kStoodIn,
  kRehashed,
  kKept,
  kHeld,
  kIdentities,
  kSessionsOpened,
  kSessionsLost,
  kSessionsExpired,
  kLeasesExpired,
  kSlotsMoved,
  // Transitions: voters and observers.
  kLeaders,
  kSnapshotsRestored,
  kFeedSnapshots,
  kFeedChanges,
  kObserversMoved,
  kForwarded,
  kForwardedByObserver,
  kVotersAdded,
  kVotersRemoved,
  // Transitions: releases.
  kVersionRaised,
  kVersionHeld,
  kVotersOutdated,
  kLeadersOutdated,
  kObserversOutdated,
  kRefusedAsTooOld,
  // Outcomes reported to clients.
  kDone,
  kRefusedAsInvalid,
  kRefusedAsRejected,
  kRefusedWithoutLeader,
  kUnknown,
  kEnd,
};

constexpr std::array<std::string_view, static_cast<size_t>(Count::kEnd)> kCountNames = {
    "kills",
    "site_failures",
    "restarts",
    "lost_orders",
    "pauses",
    "partitions",
    "line_cuts",
    "backend_kills",
    "backend_hangs",
    "backend_slow",
    "backend_flaps",
    "backend_replaced",
    "backend_cuts",
    "observer_kills",
    "transfers_asked",
    "membership_asked",
    "one_slow_answer",
    "upgrades",
    "downgrades",
    "applied",
    "rejected",
    "epochs",
    "ejected",
    "ejected_again",
    "readmitted",
    "stood_in",
    "rehashed",
    "kept",
    "held",
    "identities",
    "sessions_opened",
    "sessions_lost",
    "sessions_expired",
    "leases_expired",
    "slots_moved",
    "leaders",
    "snapshots_restored",
    "feed_snapshots",
    "feed_changes",
    "observers_moved",
    "forwarded",
    "forwarded_by_observer",
    "voters_added",
    "voters_removed",
    "version_raised",
    "version_held",
    "voters_outdated",
    "leaders_outdated",
    "observers_outdated",
    "refused_as_too_old",
    "done",
    "refused_as_invalid",
    "refused_as_rejected",
    "refused_without_leader",
    "unknown"};

class Counts {
 public:
  void add(Count what, uint64_t times = 1) { counts_[static_cast<size_t>(what)] += times; }
  std::vector<uint64_t> all() const { return {counts_.begin(), counts_.end()}; }

 private:
  std::array<uint64_t, static_cast<size_t>(Count::kEnd)> counts_{};
};

}  // namespace quorate::group_simulation
