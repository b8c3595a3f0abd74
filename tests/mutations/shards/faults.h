// The planted faults of shards. Each entry describes the fault and names the family of simulated
// worlds that tests it (tests/simulation/shards/mix.h).
#pragma once

#include <array>

#include "consensus/cluster/failover_mutation.h"
#include "proxy/relay/shards/mutation.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {

inline constexpr auto kShardFaults = [] {
  using enum cluster::ShardMutation;
  using Ack = relay::Mutation;
  using Marker = relay::MarkerMutation;
  return std::to_array<kit::Fault>({
      {Ack::kReplyBeforeAck, "M1", "a reply leaves before the ack", "lagging"},
      {Ack::kReadsDoNotWait, "M2", "reads are not held", "lagging"},
      {kPromoteJoiningReplica, "M3", "a joining replica may be promoted", "lagging"},
      {Ack::kIgnoreView, "M4", "the view in the primary's data is ignored", "sleepers"},
      {Ack::kIgnorePrimaryTerm, "M5", "a second primary term of a server is taken for its first",
       "sleepers"},
      {Ack::kSkipLostReplica, "M6", "a proxy stops waiting for a replica by itself", "lagging"},
      {kInSyncWithoutView, "M7", "a replica is in sync before it shows the view", "joins"},
      {kCommandWithoutCondition, "M8", "a former leader's commands are unconditional", "leaders"},
      {kKeepPassword, "M9", "a replica reconnects to a restarted primary", "restarts"},
      {kIgnoreProcess, "M10", "a restarted replica is taken for the process it was", "restarts"},
      {Ack::kOneAckIsEnough, "M11", "the ack of one of two replicas is enough", "lagging"},
      {kPromoteFlushedReplica, "M12", "a replica is promoted after a full resync", "operators"},
      {kRewriteViewAtOnce, "M18", "a missing view is written without a commit", "leaders"},
      {kCommandOnNewConnection, "command_on_new_connection",
       "a former leader connects again, and goes on without a commit", "leaders"},
      {kKeepSavedPassword, "keep_saved_password",
       "a replica is in sync although CONFIG REWRITE has saved its password", "restarts"},
      {Ack::kAckOfAnyRound, "ack_of_any_round",
       "the view of one round is paired with the ack of a later one", "sleepers"},
      {kAwaitInSameView, "await_in_same_view", "a replica is awaited without a new view", "joins"},
      {kRestartedPrimaryStays, "restarted_primary_stays",
       "a restarted primary is preferred to a replica that is in sync", "restarts"},
      {kDropWithoutPrimary, "drop_without_primary",
       "a replica is dropped because its primary has died", "single"},
      {kProtectNobody, "protect_nobody", "a server that was away joins an emptied primary",
       "swaps"},
      {kAdmitServerWithKeys, "admit_server_with_keys", "a server with other keys is admitted",
       "single"},
      {kKeepLimits, "keep_limits", "a released server keeps the group's settings", "operators"},
      {kNeverAbortSwitchover, "never_abort_switchover", "a FAILOVER that hangs is left alone",
       "single"},
      {kIgnoreOrigin, "ignore_origin", "any mark is taken for the shard's own", "swaps"},
      {kEmptyPrimaryOpens, "empty_primary_opens",
       "an empty server becomes the first primary beside one with keys", "single"},
      {kOlderReplicaJoins, "older_replica_joins", "a replica may be older than its primary",
       "versions"},
      {kIgnoreApplyErrors, "ignore_apply_errors",
       "a replica that has skipped commands stays in sync", "versions"},
      {kPartialResyncAfterErrors, "partial_resync_after_errors",
       "a replica that has skipped commands resumes from the backlog", "versions"},
      {kPromotePriorityZero, "promote_priority_zero", "replica-priority 0 is ignored", "versions"},
      {kReleaseWithoutFence, "release_without_fence", "a drained primary is released after a time",
       "old_maps"},
      {kFenceWithoutKill, "fence_without_kill", "open connections outlast a fence", "old_maps"},
      {kProxyIgnoresFence, "proxy_ignores_fence", "a new connection ignores the fence", "old_maps"},
      {kHarmlessBeforeFence, "harmless_before_fence",
       "a failover counts as harmless while a proxy may still work as `async`", "old_maps"},
      {kFenceWithoutReplicas, "fence_without_replicas",
       "`all` holds before the replicas have the writes of `async`", "old_maps"},
      {kLiftBeforeReplicaOf, "lift_before_replicaof",
       "a former primary takes writes between its read-back and REPLICAOF", "old_maps"},
      {kOverwriteOutsideWrites, "overwrite_outside_writes",
       "a released server joins although it has taken writes", "old_maps"},
      {kIgnorePersistence, "ignore_persistence",
       "an empty primary does not wait for a stopped server with an append-only file", "restarts"},
      {kFirstFileWins, "first_file_wins",
       "after a power failure, the shard does not wait for its in-sync set", "power"},
      {kIgnoreSequence, "ignore_sequence", "the primary's append-only file is taken for the newest",
       "power"},
      {kOldConnectionsStay, "old_connections_stay",
       "a former primary keeps the old connections of a worker that knows the new map", "resends"},
      {kInSyncBeforeFence, "in_sync_before_fence",
       "a former primary is promoted while a first attempt may still reach it", "resends"},
      {kNoFenceAfterLostMark, "no_fence_after_lost_mark",
       "a proxy of `none` stays at a primary that it has found without a mark", "modes"},
      {kNoResyncAfterErrors, "no_resync_after_errors",
       "a replica that has skipped commands waits for an operator", "tampering"},
      {kResyncWithoutPause, "resync_without_pause",
       "a replica that keeps failing gets one full resync after the other", "tampering"},
      {kEmptyBeforeSnapshot, "empty_before_snapshot",
       "repl-diskless-load may empty a replica that has the only other copy", "tampering"},
      {kPreferEmptyToDiverged, "prefer_empty_to_diverged",
       "an empty primary goes on beside a replica that has skipped a command", "tampering"},
      {kBelieveForgedMark, "believe_forged_mark", "each mark is believed", "tampering"},
      {kIgnoreMac, "ignore_mac", "each mark with the shard's origin is believed", "tampering"},
      {kIgnoreClaim, "ignore_claim", "the true mark of another cluster is taken for a forgery",
       "tampering"},
      {kIgnoreGeneration, "ignore_generation", "the mark of a newer generation is overwritten",
       "tampering"},
      {kIgnoreMarkOfReplica, "ignore_mark_of_replica",
       "a mark that is forged only at the replicas stays", "tampering"},
      {kRankByMarkAlone, "rank_by_mark_alone",
       "an old snapshot beats a replica whose mark is forged", "tampering"},
      {kClaimNeedsMark, "claim_needs_mark",
       "a server that others have claimed is taken back when their mark is gone", "tampering"},
      {kTrustRecoveredMap, "trust_recovered_map",
       "a forced recovery keeps the replicas in sync, and records nothing", "recover"},
      {kOverwriteOlderGeneration, "overwrite_older_generation",
       "a server that returns after a forced recovery is overwritten", "recover"},
      {kLeaveOlderMark, "leave_older_mark",
       "a protected server keeps the mark of the older generation", "recover"},
      {kIgnoreNewerGeneration, "ignore_newer_generation",
       "an older generation goes on with the servers that are left to it", "recover"},
      {kIgnoreMinCopies, "ignore_min_copies", "a write is acknowledged with too few copies",
       "copies"},
      {kStayEligible, "stay_eligible", "a dropped replica stays eligible while writes go on",
       "copies"},
      {kNeverReinstate, "never_reinstate", "an eligible replica does not replace a dead primary",
       "copies"},
      {Marker::kEarlyPing, "early_ping", "the PING is sent before the promotion", "resends"},
      {Marker::kResendCutRound, "resend_cut_round",
       "a round that was cut in the middle is sent again", "resends"},
      {Marker::kLostFeedCounts, "lost_feed_counts",
       "a lost subscription counts as \"nothing seen\"", "resends"},
      {Marker::kSkippedTerm, "skipped_term", "the markers of an earlier primary term count",
       "resends"},
      {Marker::kAckOfNextTerm, "ack_of_next_term",
       "a round of the new primary confirms a reply of the former one", "resends"},
      {Marker::kSkippedResync, "skipped_resync",
       "a round from before a replica's full resync is settled", "resends"},
      {Marker::kResendAfterRollback, "resend_after_rollback",
       "a write is sent again to a shard that has gone back to its first attempt", "resends"},
      {Marker::kRepeatSuspect, "repeat_suspect",
       "a request that has killed the primary is sent to the next one", "deadly"},
      {Marker::kReplyBeforeNumber, "reply_before_number",
       "the reply to a write leaves after a round without INCR", "restarts"},
      {Marker::kFailedIncrementCounts, "failed_increment_counts",
       "a write whose INCR has failed keeps the position of the write before it", "restarts"},
  });
}();

static_assert(kShardFaults.size() == static_cast<size_t>(cluster::ShardMutation::kEnd) -
                                         static_cast<size_t>(cluster::ShardMutation::kNone) +
                                         static_cast<size_t>(relay::Mutation::kEnd) -
                                         static_cast<size_t>(relay::Mutation::kNone) +
                                         static_cast<size_t>(relay::MarkerMutation::kEnd) -
                                         static_cast<size_t>(relay::MarkerMutation::kNone) - 3,
              "each one is described");
static_assert(static_cast<int>(relay::Mutation::kEnd) <
              static_cast<int>(cluster::ShardMutation::kNone));

}  // namespace quorate::mutations
