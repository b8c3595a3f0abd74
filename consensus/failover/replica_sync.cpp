#include "consensus/failover/replica_sync.h"

#include <algorithm>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/managed_servers.h"

namespace quorate::failover {
namespace {

constexpr uint32_t kAcksInARow = 5;
constexpr std::chrono::milliseconds kQuickAck{20};
/// Servers that are far apart never ack quickly, so the demand eases after a while.
constexpr std::chrono::seconds kEaseAckAfter{2};
constexpr std::chrono::milliseconds kSlowAck{250};
constexpr std::chrono::milliseconds kWhileAcking{5};
constexpr std::chrono::milliseconds kWhileLinking{20};

constexpr std::chrono::seconds kLongestStandstill{10};
constexpr std::chrono::seconds kLongestCatchUp{120};
constexpr std::chrono::seconds kLinkIdleTime{1};
constexpr std::chrono::milliseconds kBeforeYielding{500};
constexpr std::chrono::seconds kFirstJoinPause{10};
constexpr uint32_t kMaxDoublings = 6;
constexpr std::chrono::seconds kFirstResyncPause{2};
constexpr std::chrono::seconds kLongestResyncPause = kFirstJoinPause * (1 << kMaxDoublings);
constexpr const char* kResyncBrokeOff = "its full resync broke off (see the logs of both servers)";

void withdraw(ShardServers& servers, cluster::BackendSerial backend) {
  cluster::Shard next = servers.shard();
  std::erase_if(next.replicas,
                [&](const cluster::ShardReplica& one) { return one.server.backend == backend; });
  servers.propose(std::move(next));
}

/// REQUIRES: the primary is sound.
std::optional<std::string> refusal_of(const ShardServers& servers, cluster::BackendSerial backend,
                                      const ServerState& seen) {
  if (seen.is_foreign) return "is foreign";  // ShardController::report_of() says more
  if (auto words = refusal_for_join(servers.shard(), *servers.sound_primary(), backend, seen))
    return words;
  return refusal_for_twin(servers.map(), backend, seen);
}

/// Returns true if the server is catching up on a link that it still has, and is so far behind that
/// a new link might need a full resync. REQUIRES: the primary is sound.
bool needs_its_link(const ShardServers& servers, cluster::BackendSerial backend,
                    const ServerState& seen, base::Instant since) {
  const ServerState& primary = *servers.sound_primary();
  const PollStatus& poll_status = servers.poll_status(backend);
  return seen.is_linked && seen.replid == primary.replid && seen.offset < primary.offset &&
         primary.offset - seen.offset > primary.settings.limits.backlog_bytes / 2 &&
         poll_status.asked_at - std::max(poll_status.moved_at, since) < kLinkIdleTime &&
         servers.now() - since < kLongestCatchUp;
}

/// Returns true if a worker with an old map may still read its own view at the primary. That worker
/// would rely on a joining replica for messages (docs/internals/messages.md). It checks no MAC.
bool may_show_old_view(const ShardServers& servers) {
  const ServerState* primary = servers.sound_primary();
  return primary != nullptr && (primary->hides_view || (primary->mark.view != 0 &&
                                                        primary->mark.view < servers.shard().view));
}

std::string reason_for_standstill(const ShardServers& servers, const ServerState* seen) {
  if (seen == nullptr) return "it does not answer";
  if (!may_show_old_view(servers))
    return "it gets no link to its primary (see its log, and replicate_from)";
  const std::string& refusal = servers.poll_status(servers.shard().primary.backend).refusal;
  return refusal.empty() ? "its primary does not show the shard's view"
                         : "its primary answers " + refusal;
}

/// Returns true if the poll shows all writes of the server, so that its admission stays right.
bool are_writes_known(const cluster::Shard& shard, cluster::BackendSerial backend,
                      const ServerState& seen) {
  if (seen.is_replica || mutated(cluster::ShardMutation::kLiftBeforeReplicaOf)) return true;
  const cluster::ManagedServer* known = shard.find_managed(backend);
  return known == nullptr || refuses_writes(seen) ||
         (seen.keys != 0 && !has_data_of_shard(*known, seen));
}

/// Records that an operator's own replica has skipped commands. A restart before it can join would
/// remove the evidence. REQUIRES: the primary is sound.
bool note_diverged_newcomer(ShardServers& servers, cluster::BackendSerial backend,
                            const ServerState& seen) {
  if (servers.shard().find_managed(backend) != nullptr || !has_apply_errors(nullptr, seen) ||
      !may_be_overwritten(servers.shard(), *servers.sound_primary(), backend, seen) ||
      refusal_for_twin(servers.map(), backend, seen)) {
    return false;
  }
  cluster::Shard next = servers.shard();
  begin_managing(servers, next, backend, seen);
  next.find_managed(backend)->has_diverged = true;
  servers.propose(std::move(next));
  return true;
}

/// Returns true if the primary may have been a writable replica since the server got its data. The
/// own writes of a replica are in no replication stream, so a partial resync would miss them.
/// REQUIRES: the primary is sound.
bool needs_full_resync(const ShardServers& servers, cluster::BackendSerial backend,
                       const ServerState& seen) {
  const cluster::Shard& shard = servers.shard();
  const ServerState& primary = *servers.sound_primary();
  const bool is_new = shard.find_managed(backend) == nullptr;
  if (!are_related(primary, seen)) return false;
  if (is_new && !seen.has_data() && seen.replid == primary.former_replid) return true;
  return std::ranges::any_of(servers.pool().losses.records, [&](const cluster::Loss& loss) {
    const cluster::ManagedServer* demoted = shard.find_managed(loss.successor);
    // An operator's own replica reconnects by itself, so its view says nothing.
    const bool is_older = seen.view < loss.view || (is_new && loss.view == shard.since);
    return loss.cause == cluster::LossCause::kDemotion && demoted != nullptr &&
           !demoted->own.is_read_only && is_older;
  });
}

/// Servers that restart can swap their addresses. So if a diverged server has restarted, each other
/// such server may have its file, and needs a full resync. REQUIRES: the primary is sound.
void require_full_resyncs(const ShardServers& servers, cluster::Shard& next) {
  const auto has_restarted = [&](const cluster::ManagedServer& one) {
    const std::string& run_id = servers.poll_status(one.server.backend).run_id;
    return !run_id.empty() && run_id != one.server.run_id && !one.released.is_set &&
           !next.is_in_sync_set(one.server.backend);
  };
  const bool may_have_swapped = std::ranges::any_of(
      next.managed, [&](const auto& one) { return one.has_diverged && has_restarted(one); });
  for (cluster::ManagedServer& one : next.managed) {
    // Only a join clears this flag.
    const cluster::BackendSerial backend = one.server.backend;
    const ServerState* seen = servers.seen(backend);
    if (may_have_swapped && has_restarted(one) &&
        servers.state_of(backend) != cluster::BackendState::kDraining &&
        (seen == nullptr || !refusal_of(servers, backend, *seen))) {
      one.has_diverged = true;
    }
  }
}

/// Returns true if a full resync empties the server before the snapshot has arrived.
bool empties_early(const ServerConfig& settings) {
  const std::string& load = settings.diskless_load;
  return !load.empty() && load != "disabled" && load != "swapdb" && load != kSafeDisklessLoad &&
         !mutated(cluster::ShardMutation::kEmptyBeforeSnapshot);
}

}  // namespace

base::Instant ReplicaSync::Resyncs::next_attempt() const {
  if (count == 0 || mutated(cluster::ShardMutation::kResyncWithoutPause)) return {};
  return ended_at +
         std::min(kFirstResyncPause * (1 << std::min(count - 1, 10U)), kLongestResyncPause);
}

void ReplicaSync::step(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  std::erase_if(records_, [&](const auto& entry) {
    const cluster::ShardReplica* replica = shard.find_replica(entry.first);
    const cluster::BackendState state = servers.state_of(entry.first);
    // Each full resync may eject the server, which must not end its pause.
    const bool pauses = state == cluster::BackendState::kEjected && entry.second.failures > 0;
    return (state != cluster::BackendState::kUp && !pauses) ||
           (replica != nullptr && replica->stage != cluster::ReplicaStage::kJoining);
  });
  if (attempt_ && attempt_->apply_errors)
    resyncs_[attempt_->server.backend].ended_at = servers.now();
  std::erase_if(resyncs_, [&](const auto& entry) {
    const auto& [backend, resyncs] = entry;
    return servers.poll_status(backend).run_id != resyncs.run_id ||
           servers.now() - resyncs.ended_at > 2 * kLongestResyncPause;
  });
  const auto joining = std::ranges::find(shard.replicas, cluster::ReplicaStage::kJoining,
                                         &cluster::ShardReplica::stage);
  admit(servers, joining == shard.replicas.end());
  if (joining == shard.replicas.end()) return attempt_.reset();
  if (!attempt_ || attempt_->server != joining->server) {
    attempt_ = Attempt{joining->server, servers.draw_password(), servers.now(), servers.now()};
  }
  pursue(servers, *joining, *attempt_);
}

ServerReport ReplicaSync::report_of(cluster::BackendSerial backend) const {
  const auto found = records_.find(backend);
  if (found == records_.end()) return {};
  const Record& record = found->second;
  const bool waits = record.failures > 0 && !(attempt_ && attempt_->server.backend == backend);
  const auto resyncs = resyncs_.find(backend);
  if (record.refusal.empty() && record.failures == 0 && record.has_diverged &&
      resyncs != resyncs_.end() && !(attempt_ && attempt_->server.backend == backend)) {
    return {.join_refusal = base::text_of(
                base::ErrorKind::kSkippedCommands,
                {"again after a full resync (its log names them), so the next one waits"}),
            .failed_joins = resyncs->second.count,
            .next_attempt = resyncs->second.next_attempt()};
  }
  return {.join_refusal = record.refusal.empty() ? record.failure : record.refusal,
          .failed_joins = record.failures,
          .next_attempt = waits ? record.next_attempt : base::kNever};
}

void ReplicaSync::admit(ShardServers& servers, bool may_begin) {
  const cluster::Shard& shard = servers.shard();
  const ServerState* primary = servers.sound_primary();
  if (primary == nullptr ||
      servers.state_of(shard.primary.backend) == cluster::BackendState::kEjected)
    return;
  cluster::BackendSerial first{};
  for (const cluster::BackendSerial backend : servers.backends()) {
    if (backend == shard.primary.backend || shard.find_replica(backend) != nullptr) continue;
    if (servers.state_of(backend) != cluster::BackendState::kUp) continue;
    Record& record = records_[backend];
    const PollStatus& poll_status = servers.poll_status(backend);
    if (poll_status.miss)
      record.refusal = base::text_of(base::ErrorKind::kMissedPoll, {poll_status.why_missed});
    const ServerState* seen = servers.seen(backend);
    if (seen == nullptr || seen->is_loading || seen->is_switching_over) continue;
    if (record.run_id != seen->run_id) record = {.run_id = seen->run_id};
    if (note_diverged_newcomer(servers, backend, *seen)) return;
    record.refusal = refusal_of(servers, backend, *seen).value_or("");
    const cluster::ManagedServer* known = shard.find_managed(backend);
    record.has_diverged = known != nullptr && known->has_diverged;
    if (!record.refusal.empty() || servers.now() < record.next_attempt) continue;
    if (!may_begin && !may_go_first(servers, backend, *seen)) continue;
    if (const auto resyncs = resyncs_.find(backend);
        record.has_diverged && resyncs != resyncs_.end() &&
        servers.now() < resyncs->second.next_attempt()) {
      continue;
    }
    if (record.has_diverged && mutated(cluster::ShardMutation::kNoResyncAfterErrors)) continue;
    // A dropped replica's last poll may be the one before it fell silent.
    if (poll_status.silent_from != base::kNever) continue;
    if (cluster::has_unread_writes(servers.pool(), {backend, seen->run_id})) continue;
    // What it is receiving from a former primary may have to be protected.
    if (seen->is_syncing && known != nullptr &&
        known->protected_above != cluster::ManagedServer::kNotProtected)
      continue;
    if (!seen->rewrites) servers.hurry(backend);  // it was still in sync at its last poll
    if (!seen->rewrites || !are_writes_known(shard, backend, *seen)) continue;
    // A replica joins quickly, and until then a primary that comes back empty would empty it.
    if (first == cluster::BackendSerial{} || (seen->is_replica && !servers.seen(first)->is_replica))
      first = backend;
  }
  if (first == cluster::BackendSerial{}) return;
  cluster::Shard next = shard;
  if (!may_begin) {
    records_[attempt_->server.backend].has_yielded = true;
    std::erase_if(next.replicas, [](const cluster::ShardReplica& one) {
      return one.stage == cluster::ReplicaStage::kJoining;
    });
  }
  next.replicas.push_back({.server = {first, servers.seen(first)->run_id},
                           .is_promotable = !refusal_for_promotion(*servers.seen(first))});
  require_full_resyncs(servers, next);
  begin_managing(servers, next, first, *servers.seen(first));
  note_rewrites(next, first, *servers.seen(first));
  if (needs_full_resync(servers, first, *servers.seen(first)))
    next.find_managed(first)->has_diverged = true;
  servers.propose(std::move(next));
}

bool ReplicaSync::may_go_first(const ShardServers& servers, cluster::BackendSerial backend,
                               const ServerState& seen) const {
  const cluster::Shard& shard = servers.shard();
  if (!shard.lacks_copies() || !attempt_ ||
      shard.find_replica(attempt_->server.backend) == nullptr ||
      attempt_->linked_at != base::kNever || servers.now() - attempt_->began_at < kBeforeYielding) {
    return false;
  }
  // Two servers that get no link must not take turns for ever, because neither would be reported.
  const Record& record = records_.at(backend);
  return seen.is_replica && !seen.is_syncing && !record.has_diverged &&
         are_related(*servers.sound_primary(), seen) && (!record.has_yielded || seen.is_linked);
}

void ReplicaSync::pursue(ShardServers& servers, const cluster::ShardReplica& replica,
                         Attempt& attempt) {
  const cluster::BackendSerial backend = replica.server.backend;
  const PollStatus& poll_status = servers.poll_status(backend);
  const bool has_restarted = poll_status.seen && poll_status.seen->run_id != replica.server.run_id;
  const bool is_up = servers.state_of(backend) == cluster::BackendState::kUp;
  // A server fails its health checks while it loads the primary's data.
  const bool is_excused = servers.state_of(backend) == cluster::BackendState::kEjected &&
                          !servers.map().backends.at(backend).by_operator && attempt.has_synced;
  if (has_restarted || poll_status.miss == Miss::kRefused || (!is_up && !is_excused)) {
    return withdraw(servers, backend);
  }
  // The replica is not to blame for a primary that is away.
  if (servers.poll_status(servers.shard().primary.backend).miss)
    attempt.progress_at = servers.now();
  const ServerState* seen = servers.seen(backend);
  if (seen != nullptr && attempt.apply_errors) {
    if (seen->apply_errors > *attempt.apply_errors) return withdraw(servers, backend);
    attempt.apply_errors = seen->apply_errors;  // CONFIG RESETSTAT lowers it
  }
  if (seen != nullptr && !std::exchange(attempt.is_loading, seen->is_loading) && seen->is_loading) {
    ++attempt.loads;
  }
  // Redis begins the next full resync so quickly that no poll may show the link down.
  if (attempt.loads > 1) return fail(servers, attempt, kResyncBrokeOff);
  if (seen != nullptr && (seen->is_syncing || seen->is_loading)) {
    attempt.progress_at = servers.now();
    attempt.has_synced = attempt.replica_of_sent != 0;
    return servers.hurry(backend, kWhileLinking);
  }
  if (servers.now() - attempt.progress_at >= kLongestStandstill)
    return fail(servers, attempt, reason_for_standstill(servers, seen));
  if (seen == nullptr || servers.sound_primary() == nullptr) return;
  if (!servers.is_done(backend, attempt.replica_of_sent)) return connect(servers, attempt, *seen);
  if (!seen->is_linked) return await_link(servers, attempt, *seen);
  if (seen->replid != servers.sound_primary()->replid) {
    // A primary takes a new replication id when its first replica comes.
    if (servers.sound_primary(poll_status.asked) != nullptr)
      return await_link(servers, attempt, *seen);
    return servers.hurry(servers.shard().primary.backend);
  }
  attempt.progress_at = servers.now();
  attempt.linked_at = std::min(attempt.linked_at, servers.now());
  if (servers.now() - attempt.linked_at >= kLongestCatchUp) {
    return fail(servers, attempt, "it does not catch up with its primary");
  }
  if (is_up && (seen->settings.is_locked || mutated(cluster::ShardMutation::kKeepPassword))) {
    count_acks(servers, attempt, *seen);
  }
}

void ReplicaSync::connect(ShardServers& servers, Attempt& attempt, const ServerState& seen) {
  const cluster::BackendSerial backend = attempt.server.backend;
  const cluster::BackendSerial primary = servers.shard().primary.backend;
  if (refusal_of(servers, backend, seen)) return withdraw(servers, backend);
  const cluster::ManagedServer* known = servers.shard().find_managed(backend);
  if (known != nullptr && known->has_diverged && !prepare_full_resync(servers, attempt, seen))
    return;
  if (attempt.replica_of_sent == 0 && needs_its_link(servers, backend, seen, attempt.began_at)) {
    attempt.progress_at = servers.now();
    return;
  }
  if (may_show_old_view(servers)) return;
  const auto has_refused = [&](cluster::BackendSerial server, const ServerAction& action) {
    const PollStatus& poll_status = servers.poll_status(server);
    return !poll_status.refusal.empty() && poll_status.refused_action == action.index() &&
           poll_status.refused_at >= attempt.began_at;
  };
  const SetReplicaPassword set_password{attempt.password};
  const ReplicaOf replica_of{primary, attempt.password};
  if (has_refused(primary, set_password)) {
    fail(servers, attempt, "its primary answers " + servers.poll_status(primary).refusal);
  } else if (has_refused(backend, replica_of)) {
    fail(servers, attempt, "it answers " + servers.poll_status(backend).refusal);
  } else if (!servers.is_done(primary, attempt.password_sent)) {
    attempt.password_sent = servers.command(primary, set_password);
  } else if (servers.clear(backend)) {
    attempt.replica_of_sent = servers.command(backend, replica_of);
    attempt.has_synced = false;
    attempt.loads = 0;
  }
}

bool ReplicaSync::prepare_full_resync(ShardServers& servers, Attempt& attempt,
                                      const ServerState& seen) {
  const cluster::BackendSerial backend = attempt.server.backend;
  if (empties_early(seen.settings)) {
    cluster::Shard next = servers.shard();
    if (servers.map().cluster_version >= 4)
      next.find_managed(backend)->own_diskless_load = seen.settings.diskless_load;
    if (next != servers.shard()) {
      servers.propose(std::move(next));
    } else {
      servers.command(backend, SetDisklessLoad{std::string(kSafeDisklessLoad)});
    }
    return false;
  }
  if (!servers.is_done(backend, attempt.detached) &&
      !mutated(cluster::ShardMutation::kPartialResyncAfterErrors)) {
    if (!refuses_writes(seen) || !servers.clear(backend)) return false;
    // A replica takes a new replication id when it is detached, and then gets a full resync. A
    // server that the primary has replicated from first becomes a replica, with a wrong password.
    if (!seen.is_replica && seen.replid == servers.sound_primary()->former_replid) {
      servers.command(backend, ReplicaOf{servers.shard().primary.backend, servers.draw_password()});
    } else {
      attempt.detached = servers.command(backend, Detach{});
    }
    return false;
  }
  if (!attempt.apply_errors) {
    attempt.apply_errors = seen.apply_errors;
    Resyncs& resyncs = resyncs_[backend];
    resyncs = {seen.run_id, resyncs.count + 1, servers.now()};
  }
  return true;
}

void ReplicaSync::await_link(ShardServers& servers, Attempt& attempt, const ServerState& seen) {
  if (attempt.linked_at != base::kNever)
    return fail(servers, attempt, "its link to the primary broke before it had caught up");
  if (attempt.has_synced) return fail(servers, attempt, kResyncBrokeOff);
  if (!seen.is_replica || seen.settings.is_locked)
    attempt.password_sent = attempt.replica_of_sent = 0;  // somebody else has given it a command
  servers.hurry(attempt.server.backend, kWhileLinking);
}

void ReplicaSync::count_acks(ShardServers& servers, Attempt& attempt, const ServerState& seen) {
  const cluster::BackendSerial backend = attempt.server.backend;
  const cluster::BackendSerial primary = servers.shard().primary.backend;
  // Below min_copies, writes wait for this replica anyway, so it cannot slow them down.
  const bool is_needed = servers.shard().lacks_copies();
  if (attempt.acks >= (is_needed ? 1 : kAcksInARow)) {
    cluster::Shard next = servers.shard();
    if (!mutated(cluster::ShardMutation::kAwaitInSameView))
      next.view = std::max(next.view, seen.view) + 1;
    std::ranges::find(next.replicas, attempt.server, &cluster::ShardReplica::server)->stage =
        cluster::ReplicaStage::kAwaited;
    if (cluster::ManagedServer* known = next.find_managed(backend)) {
      known->has_diverged = false;
      known->apply_errors = attempt.apply_errors.value_or(known->apply_errors);
    }
    return servers.propose(std::move(next));
  }
  if (attempt.round == 0) attempt.round = servers.tick();
  if (!attempt.mark) {
    const ServerState* published = servers.sound_primary(attempt.round);
    if (published == nullptr) return servers.hurry(primary);
    attempt.mark = published->offset;
    attempt.marked_at = servers.now();
    attempt.round = servers.tick();
    attempt.is_late = false;
  }
  if (servers.seen(backend, attempt.round) == nullptr) return servers.hurry(backend);
  if (seen.offset < *attempt.mark) {
    attempt.is_late = true;
    return servers.hurry(backend, kWhileAcking);
  }
  const bool is_eased = is_needed || servers.now() - attempt.linked_at >= kEaseAckAfter;
  const auto allowed = is_eased ? kSlowAck : kQuickAck;
  const bool is_quick =
      !attempt.is_late || servers.poll_status(backend).asked_at - attempt.marked_at <= allowed;
  attempt.acks = is_quick ? attempt.acks + 1 : 0;
  attempt.mark.reset();
  attempt.round = servers.tick();
  servers.hurry(primary);
}

void ReplicaSync::fail(ShardServers& servers, const Attempt& attempt, const std::string& why) {
  Record& record = records_[attempt.server.backend];
  // The proposal may have to be repeated.
  if (servers.now() >= record.next_attempt) {
    record.run_id = attempt.server.run_id;
    record.failure = base::text_of(base::ErrorKind::kCouldNotJoin, {why});
    record.next_attempt =
        servers.now() + kFirstJoinPause * (1 << std::min(record.failures++, kMaxDoublings));
  }
  withdraw(servers, attempt.server.backend);
}

}  // namespace quorate::failover
