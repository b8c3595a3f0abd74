#include "consensus/failover/joining.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/upkeep.h"

namespace quorate::failover {
namespace {

constexpr uint32_t kEchoesInARow = 5;
constexpr std::chrono::milliseconds kQuickEcho{20};
/// Servers that are far apart never echo quickly, so the demand eases after a while.
constexpr std::chrono::seconds kEaseEchoAfter{2};
constexpr std::chrono::milliseconds kSlowEcho{250};
constexpr std::chrono::milliseconds kWhileEchoing{5};
constexpr std::chrono::milliseconds kWhileLinking{20};

constexpr std::chrono::seconds kLongestStandstill{10};
constexpr std::chrono::seconds kLongestCatchUp{120};
constexpr std::chrono::seconds kLinkAtRest{1};
constexpr std::chrono::seconds kFirstJoinPause{10};
constexpr uint32_t kMostDoublings = 6;
constexpr const char* kResyncBrokeOff = "its full resync broke off (see the logs of both servers)";

void withdraw(Desk& desk, cluster::BackendSerial backend) {
  cluster::Shard next = desk.shard();
  std::erase_if(next.followers,
                [&](const cluster::Follower& one) { return one.server.backend == backend; });
  desk.propose(std::move(next));
}

/// REQUIRES: the primary is sound.
std::string objection_of(const Desk& desk, cluster::BackendSerial backend, const Sighting& seen) {
  if (seen.is_foreign) return "is foreign";  // Steward::report_of() says more
  std::string words = objection_to_join(desk.shard(), *desk.sound_primary(), backend, seen);
  return words.empty() ? objection_to_twin(desk.map(), backend, seen) : words;
}

/// Returns true if the server is catching up on a link that it still has, and is so far behind that
/// a new link might need a full resync. REQUIRES: the primary is sound.
bool needs_its_link(const Desk& desk, cluster::BackendSerial backend, const Sighting& seen,
                    base::Instant since) {
  const Sighting& primary = *desk.sound_primary();
  const Watch& watch = desk.watch(backend);
  return seen.is_linked && seen.history == primary.history && seen.offset < primary.offset &&
         primary.offset - seen.offset > primary.settings.limits.backlog_bytes / 2 &&
         watch.asked_at - std::max(watch.moved_at, since) < kLinkAtRest &&
         desk.now() - since < kLongestCatchUp;
}

/// Returns true if the server can be overwritten now, because the cluster knows all its writes.
/// Otherwise it may propose the record that makes the leader read them back.
bool are_writes_known(Desk& desk, cluster::BackendSerial backend, const Sighting& seen) {
  const cluster::Enlisted* known = desk.shard().find_enlisted(backend);
  if (known == nullptr || seen.is_replica || mutated(cluster::ShardMutation::kLiftBeforeReplicaOf))
    return true;
  if (seen.keys == 0) return refuses_writes(seen);
  if (!has_data_of_shard(*known, seen)) return true;
  if (!refuses_writes(seen) || !seen.writes) return false;
  const bool has_restarted = seen.run_id != known->server.run_id;
  const cluster::Checkpoint last =
      has_restarted ? cluster::Checkpoint{true, 0, seen.former_end} : known->released;
  // CONFIG RESETSTAT may have lowered the count. The offset also moves when a key expires.
  const bool was_reset = *seen.writes < last.writes;
  if (!last.is_set || (was_reset ? seen.offset == last.offset : *seen.writes == last.writes) ||
      mutated(cluster::ShardMutation::kOverwriteOutsideWrites)) {
    return true;
  }
  cluster::Shard next = desk.shard();
  next.view = std::max(next.view, seen.view) + 1;
  enlist(desk, next, backend, seen);
  const uint64_t count = *seen.writes - (was_reset ? 0 : last.writes);
  desk.propose(std::move(next), {{backend, seen.run_id}, count, seen.history, last.offset + 1});
  return false;
}

}  // namespace

void Joining::step(Desk& desk) {
  const cluster::Shard& shard = desk.shard();
  std::erase_if(records_, [&](const auto& entry) {
    const cluster::Follower* follower = shard.find_follower(entry.first);
    const cluster::BackendState state = desk.state_of(entry.first);
    // Each full resync may eject the server, which must not end its pause.
    const bool pauses = state == cluster::BackendState::kEjected && entry.second.failures > 0;
    return (state != cluster::BackendState::kUp && !pauses) ||
           (follower != nullptr && follower->stage != cluster::FollowerStage::kJoining);
  });
  const auto joining = std::ranges::find(shard.followers, cluster::FollowerStage::kJoining,
                                         &cluster::Follower::stage);
  admit(desk, joining == shard.followers.end());
  if (joining == shard.followers.end()) return attempt_.reset();
  if (!attempt_ || attempt_->server != joining->server) {
    attempt_ = Attempt{joining->server, desk.draw_password(), desk.now(), desk.now()};
  }
  pursue(desk, *joining, *attempt_);
}

ServerReport Joining::report_of(cluster::BackendSerial backend) const {
  const auto found = records_.find(backend);
  if (found == records_.end()) return {};
  const Record& record = found->second;
  const bool waits = record.failures > 0 && !(attempt_ && attempt_->server.backend == backend);
  return {.obstacle = record.objection.empty() ? record.failure : record.objection,
          .failed_joins = record.failures,
          .next_attempt = waits ? record.next_attempt : base::kNever};
}

void Joining::admit(Desk& desk, bool may_begin) {
  const cluster::Shard& shard = desk.shard();
  const Sighting* primary = desk.sound_primary();
  if (primary == nullptr || desk.state_of(shard.primary.backend) == cluster::BackendState::kEjected)
    return;
  cluster::BackendSerial first{};
  for (const cluster::BackendSerial backend : desk.servers()) {
    if (backend == shard.primary.backend || shard.find_follower(backend) != nullptr) continue;
    if (desk.state_of(backend) != cluster::BackendState::kUp) continue;
    Record& record = records_[backend];
    const Watch& watch = desk.watch(backend);
    if (watch.miss) record.objection = "does not answer the cluster's leader: " + watch.why_missed;
    const Sighting* seen = desk.seen(backend);
    if (seen == nullptr || seen->is_loading || seen->is_handing_over) continue;
    if (record.run_id != seen->run_id) record = {.run_id = seen->run_id};
    record.objection = objection_of(desk, backend, *seen);
    if (!may_begin || !record.objection.empty() || desk.now() < record.next_attempt) continue;
    // A dropped follower's last sighting may be the one before it fell silent.
    if (watch.silent_from != base::kNever) continue;
    if (cluster::has_unread_writes(desk.pool(), {backend, seen->run_id})) continue;
    // What it is receiving from a former primary may have to be spared.
    const cluster::Enlisted* known = shard.find_enlisted(backend);
    if (seen->is_syncing && known != nullptr &&
        known->spared_above != cluster::Enlisted::kNotSpared)
      continue;
    if (!are_writes_known(desk, backend, *seen)) continue;
    // A replica joins quickly, and until then a primary that comes back empty would empty it.
    if (first == cluster::BackendSerial{} || (seen->is_replica && !desk.seen(first)->is_replica))
      first = backend;
  }
  if (first == cluster::BackendSerial{}) return;
  cluster::Shard next = shard;
  next.followers.push_back({.server = {first, desk.seen(first)->run_id},
                            .is_promotable = desk.seen(first)->settings.priority != 0});
  enlist(desk, next, first, *desk.seen(first));
  desk.propose(std::move(next));
}

void Joining::pursue(Desk& desk, const cluster::Follower& follower, Attempt& attempt) {
  const cluster::BackendSerial backend = follower.server.backend;
  const Watch& watch = desk.watch(backend);
  const bool has_restarted = watch.seen && watch.seen->run_id != follower.server.run_id;
  const bool is_up = desk.state_of(backend) == cluster::BackendState::kUp;
  // A server fails its health checks while it loads the primary's data.
  const bool is_excused = desk.state_of(backend) == cluster::BackendState::kEjected &&
                          !desk.map().backends.at(backend).by_operator && attempt.has_synced;
  if (has_restarted || watch.miss == Miss::kRefused || (!is_up && !is_excused)) {
    return withdraw(desk, backend);
  }
  // The follower is not to blame for a primary that is away.
  if (desk.watch(desk.shard().primary.backend).miss) attempt.progress_at = desk.now();
  const Sighting* seen = desk.seen(backend);
  if (seen != nullptr && !std::exchange(attempt.is_loading, seen->is_loading) && seen->is_loading) {
    ++attempt.loads;
  }
  // Redis begins the next full resync so quickly that no look may show the link down.
  if (attempt.loads > 1) return fail(desk, attempt, kResyncBrokeOff);
  if (seen != nullptr && (seen->is_syncing || seen->is_loading)) {
    attempt.progress_at = desk.now();
    attempt.has_synced = attempt.followed != 0;
    return desk.hurry(backend, kWhileLinking);
  }
  if (desk.now() - attempt.progress_at >= kLongestStandstill) {
    return fail(desk, attempt,
                seen == nullptr
                    ? "it does not answer"
                    : "it gets no link to its primary (see its log, and replicate_from)");
  }
  if (seen == nullptr || desk.sound_primary() == nullptr) return;
  if (!desk.is_done(backend, attempt.followed)) return connect(desk, attempt, *seen);
  if (!seen->is_linked) return await_link(desk, attempt, *seen);
  if (seen->history != desk.sound_primary()->history) {
    // A primary takes a new replication id when its first follower comes.
    if (desk.sound_primary(watch.asked) != nullptr) return await_link(desk, attempt, *seen);
    return desk.hurry(desk.shard().primary.backend);
  }
  attempt.progress_at = desk.now();
  attempt.linked_at = std::min(attempt.linked_at, desk.now());
  if (desk.now() - attempt.linked_at >= kLongestCatchUp) {
    return fail(desk, attempt, "it does not catch up with its primary");
  }
  if (is_up && (seen->settings.is_locked || mutated(cluster::ShardMutation::kKeepPassword))) {
    count_echoes(desk, attempt, *seen);
  }
}

void Joining::connect(Desk& desk, Attempt& attempt, const Sighting& seen) {
  const cluster::BackendSerial backend = attempt.server.backend;
  const cluster::BackendSerial primary = desk.shard().primary.backend;
  if (!objection_of(desk, backend, seen).empty()) return withdraw(desk, backend);
  const cluster::Enlisted* known = desk.shard().find_enlisted(backend);
  if (known != nullptr && known->has_diverged && !desk.is_done(backend, attempt.detached) &&
      !mutated(cluster::ShardMutation::kPartialResyncAfterErrors)) {
    // A server takes a new replication id when it is detached, and then gets a full resync.
    if (refuses_writes(seen) && desk.clear(backend))
      attempt.detached = desk.order(backend, Detach{});
    return;
  }
  if (attempt.followed == 0 && needs_its_link(desk, backend, seen, attempt.began_at)) {
    attempt.progress_at = desk.now();
    return;
  }
  const auto has_refused = [&](cluster::BackendSerial server, const Deed& deed) {
    const Watch& watch = desk.watch(server);
    return !watch.refusal.empty() && watch.refused_deed == deed.index() &&
           watch.refused_at >= attempt.began_at;
  };
  const Invite invite{attempt.password};
  const Follow follow{primary, attempt.password};
  if (has_refused(primary, invite)) {
    fail(desk, attempt, "its primary answers " + desk.watch(primary).refusal);
  } else if (has_refused(backend, follow)) {
    fail(desk, attempt, "it answers " + desk.watch(backend).refusal);
  } else if (!desk.is_done(primary, attempt.invited)) {
    attempt.invited = desk.order(primary, invite);
  } else if (desk.clear(backend)) {
    attempt.followed = desk.order(backend, follow);
    attempt.has_synced = false;
    attempt.loads = 0;
  }
}

void Joining::await_link(Desk& desk, Attempt& attempt, const Sighting& seen) {
  const cluster::BackendSerial backend = attempt.server.backend;
  if (attempt.linked_at != base::kNever) {
    fail(desk, attempt, "its link to the primary broke before it had caught up");
  } else if (attempt.has_synced) {
    fail(desk, attempt, kResyncBrokeOff);
  } else if (!seen.is_replica || seen.settings.is_locked) {
    attempt.invited = attempt.followed = 0;  // somebody else has given it an order
    desk.hurry(backend, kWhileLinking);
  } else {
    desk.hurry(backend, kWhileLinking);
  }
}

void Joining::count_echoes(Desk& desk, Attempt& attempt, const Sighting& seen) {
  const cluster::BackendSerial backend = attempt.server.backend;
  const cluster::BackendSerial primary = desk.shard().primary.backend;
  if (attempt.echoes >= kEchoesInARow) {
    cluster::Shard next = desk.shard();
    if (!mutated(cluster::ShardMutation::kAwaitInSameView))
      next.view = std::max(next.view, seen.view) + 1;
    std::ranges::find(next.followers, attempt.server, &cluster::Follower::server)->stage =
        cluster::FollowerStage::kAwaited;
    if (cluster::Enlisted* known = next.find_enlisted(backend)) known->has_diverged = false;
    return desk.propose(std::move(next));
  }
  if (attempt.round == 0) attempt.round = desk.moment();
  if (!attempt.mark) {
    const Sighting* published = desk.sound_primary(attempt.round);
    if (published == nullptr) return desk.hurry(primary);
    attempt.mark = published->offset;
    attempt.marked_at = desk.now();
    attempt.round = desk.moment();
    attempt.is_late = false;
  }
  if (desk.seen(backend, attempt.round) == nullptr) return desk.hurry(backend);
  if (seen.offset < *attempt.mark) {
    attempt.is_late = true;
    return desk.hurry(backend, kWhileEchoing);
  }
  const auto allowed = desk.now() - attempt.linked_at < kEaseEchoAfter ? kQuickEcho : kSlowEcho;
  const bool is_quick =
      !attempt.is_late || desk.watch(backend).asked_at - attempt.marked_at <= allowed;
  attempt.echoes = is_quick ? attempt.echoes + 1 : 0;
  attempt.mark.reset();
  attempt.round = desk.moment();
  desk.hurry(primary);
}

void Joining::fail(Desk& desk, const Attempt& attempt, const std::string& why) {
  Record& record = records_[attempt.server.backend];
  // The proposal may have to be repeated.
  if (desk.now() >= record.next_attempt) {
    record.run_id = attempt.server.run_id;
    record.failure = "could not join: " + why;
    record.next_attempt =
        desk.now() + kFirstJoinPause * (1 << std::min(record.failures++, kMostDoublings));
  }
  withdraw(desk, attempt.server.backend);
}

}  // namespace quorate::failover
