// Metrics: the reports of all workers, added up and written in Prometheus' text format. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "consensus/cluster/reconfiguration.h"
#include "proxy/control/machine.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::control {

/// A counter of the coordinator, with its name in /metrics and on the status page.
struct QuorumCounter {
  const char* name;  ///< the middle part of quorate_replication_…_total
  const char* help;
  uint64_t quorum::Counters::* counter;
};
inline constexpr QuorumCounter kQuorumCounters[] = {
    {"direct_reads", "Reads answered by a majority of backends that agreed.",
     &quorum::Counters::direct_reads},
    {"inconclusive_reads", "Reads passed to the slot's owner for lack of an agreeing majority.",
     &quorum::Counters::inconclusive_reads},
    {"hedged_reads", "Reads sent to one more backend because a reply was slow.",
     &quorum::Counters::hedged_reads},
    {"writes", "Versions that were proposed and chosen.", &quorum::Counters::writes},
    {"forwards", "Commands sent to the slot's owner.", &quorum::Counters::forwards},
    {"takeovers", "Slots that this proxy took over with a new term.", &quorum::Counters::takeovers},
    {"emergency_takeovers", "Slots taken without waiting for the group.",
     &quorum::Counters::emergencies},
    {"term_bumps", "Slot terms raised to give up a write that could not be finished.",
     &quorum::Counters::term_bumps},
    {"ownership_lost", "Slots lost to a higher term.", &quorum::Counters::ownership_lost},
    {"owner_reads", "States of keys read from a majority by the owner.",
     &quorum::Counters::owner_reads},
    {"reconciliations",
     "Key states that the owner rewrote, for lack of a majority or for a resync.",
     &quorum::Counters::reconciliations},
    {"repairs", "Key states sent to lagging replicas.", &quorum::Counters::transfers},
    {"copies", "Repairs of large keys that were sent in parts.", &quorum::Counters::copies},
    {"stale_bases", "Writes that found a backend with another version.",
     &quorum::Counters::need_state},
    {"stale_versions", "Writes that found a backend with a later version.",
     &quorum::Counters::old_sequence},
    {"expiries", "Keys deleted because they expired.", &quorum::Counters::expiries},
    {"late_fences", "Fences raised on a backend later than on the majority.",
     &quorum::Counters::lazy_installs},
    {"transactions", "Commands of several keys that were committed.",
     &quorum::Counters::transactions},
    {"transaction_retries", "Attempts of commands of several keys that had to begin again.",
     &quorum::Counters::attempts_given_up},
    {"recovered_transactions", "Records of committed transactions that a later term has found.",
     &quorum::Counters::recovered_transactions},
    {"commit_groups", "Groups of commands on one key that have shared a forward or a proposal.",
     &quorum::Counters::commit_groups},
    {"settled_writes", "Writes whose outcome was found after their owner was lost.",
     &quorum::Counters::settled_writes},
    {"withdrawals", "Writes that were withdrawn, because a majority of the servers had no room.",
     &quorum::Counters::withdrawals},
    {"lock_waits", "Operations that have met the lock of a transaction.",
     &quorum::Counters::lock_waits},
    {"sweeps", "Completed sweeps over the keys of slots.", &quorum::Counters::sweeps},
    {"swept_keys", "Keys checked by sweeps.", &quorum::Counters::keys_checked},
    {"repaired_keys", "Swept keys that were rewritten because replicas differed.",
     &quorum::Counters::keys_repaired},
    {"failed_copies", "Backend errors while copying a key to a replica.",
     &quorum::Counters::failed_copies},
    {"lost_keys", "Keys lost because no backend had a complete copy of the newest value.",
     &quorum::Counters::lost_keys},
    {"tombstones_dropped", "Tombstones removed from a backend.",
     &quorum::Counters::tombstones_dropped},
    {"purged_keys", "Keys dropped from backends where they do not belong any more.",
     &quorum::Counters::purged},
    {"unknown_outcomes", "Commands with an unknown outcome.", &quorum::Counters::unknown_outcomes},
    {"failed_outcomes", "Commands that certainly had no effect, now or later.",
     &quorum::Counters::failed_outcomes},
};

std::string render_process_metrics(const ProcessUsage& usage, std::string_view version);

/// Returns the metrics of refusals on the admin port and the peer port, by reason.
std::string render_refusals(const std::map<std::string_view, uint64_t>& admin,
                            const std::map<std::string_view, uint64_t>& peer);

/// Returns true if the full page would have about 1 MiB or more.
bool needs_compact_metrics(const relay::ServingPlan& plan);

/// Returns the metrics of the workers. A backend is up unless it is ejected, or down on every
/// worker.
std::string render_metrics(
    const relay::ServingPlan& plan, const std::vector<relay::WorkerReport>& reports,
    const std::map<cluster::PoolSerial, cluster::RebalanceStatus>& rebalances, bool is_compact);

}  // namespace quorate::control
