// The planted faults of the layer above Raft, and what each one breaks.
#pragma once

#include <array>

#include "consensus/group/mutation.h"
#include "tests/mutations/mutations.h"

namespace quorate::mutations {

inline constexpr std::array kGroupFaults = {
    // The map.
    Fault(cluster::Mutation::kReuseSessions, "reuse_sessions",
          "a session gets the number of one that has ended"),
    Fault(cluster::Mutation::kForgetFloor, "forget_floor", "ejects below min_up"),
    Fault(cluster::Mutation::kForgetZone, "forget_zone", "ejects a whole zone by evidence"),
    Fault(cluster::Mutation::kForgetEpoch, "forget_epoch", "the ring changes and keeps its epoch"),
    Fault(cluster::Mutation::kEpochOfPoolOnly, "epoch_of_pool_only",
          "two pools get the same epoch"),
    Fault(cluster::Mutation::kApplyWithoutCheck, "apply_without_check",
          "applies what was allowed when it was proposed"),
    Fault(cluster::Mutation::kKeepStandIn, "keep_stand_in",
          "a stand-in stays though the backend is back"),
    Fault(cluster::Mutation::kForgetOwners, "forget_owners",
          "slots stay with a session that has ended"),
    Fault(cluster::Mutation::kForgetVersion, "forget_version",
          "allows a change of a newer version than the cluster uses"),
    // Evidence.
    Fault(group::Mutation::kEjectByOneVoter, "eject_by_one_voter",
          "ejects without a majority of voters"),
    Fault(group::Mutation::kEjectAfterOneFailure, "eject_after_one_failure",
          "one slow answer is enough"),
    Fault(group::Mutation::kTrustOldEvidence, "trust_old_evidence",
          "what a voter saw long ago still counts"),
    Fault(group::Mutation::kTrustLateReports, "trust_late_reports",
          "a report is dated by its arrival"),
    Fault(group::Mutation::kForgetBackoff, "forget_backoff",
          "a backend that flaps comes back at once"),
    Fault(group::Mutation::kForgetPauses, "forget_pauses",
          "a leader that was held up takes everybody for dead"),
    // Observers.
    Fault(group::Mutation::kFeedSkipsEntries, "feed_skips_entries",
          "an observer is not sent every change"),
    Fault(group::Mutation::kObserverSkipsGaps, "observer_skips_gaps",
          "an observer takes changes though some before are missing"),
    // Requests.
    Fault(group::Mutation::kUnknownMeansRefused, "unknown_means_refused",
          "says that a request was refused when nobody knows"),
    Fault(group::Mutation::kForwardTwice, "forward_twice",
          "carries out a forwarded request as often as it arrives"),
    // Releases.
    Fault(group::Mutation::kSkipUnknownChange, "skip_unknown_change",
          "goes on after a committed change that it does not know"),
    Fault(group::Mutation::kRaiseWithoutLearners, "raise_without_learners",
          "raises the version above a learner or a leaving voter"),
    Fault(group::Mutation::kRaiseWithoutObservers, "raise_without_observers",
          "raises the version above a connected observer"),
    Fault(group::Mutation::kRaiseOnRequest, "raise_on_request",
          "an operator can raise the version above a member"),
    Fault(group::Mutation::kTrustSilentMembers, "trust_silent_members",
          "a member that is down counts with its last release"),
    Fault(group::Mutation::kMissDowngrade, "miss_downgrade",
          "a member that was downgraded counts with its former release"),
    Fault(group::Mutation::kAdmitTooOld, "admit_too_old", "a proxy that is too old may connect"),
    Fault(group::Mutation::kLeadThoughOutdated, "lead_though_outdated",
          "a leader that applies no changes keeps leading"),
    Fault(group::Mutation::kSendUnreadableRequest, "send_unreadable_request",
          "a voter is sent a request that it cannot decode"),
};

static_assert(kGroupFaults.size() == static_cast<size_t>(group::Mutation::kEnd) -
                                         static_cast<size_t>(raft::Mutation::kEnd) - 2,
              "each one is described");

}  // namespace quorate::mutations
