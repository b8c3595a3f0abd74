#include "consensus/failover/recovery.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/data_order.h"
#include "consensus/failover/managed_servers.h"
#include "consensus/failover/mark_judgment.h"
#include "consensus/failover/promotion.h"

namespace quorate::failover {
namespace {

constexpr std::chrono::seconds kWaitForPrimary{1};

/// A server that could become the primary after a forced recovery.
struct Survivor {
  cluster::BackendSerial backend{};
  const ServerState* seen = nullptr;
  uint32_t view = 0;
  bool is_running_copy = false;  ///< the process was in sync by the map, and still runs
  bool is_primary = false;       ///< by the map, too
};

bool has_newer_writes(const Survivor& one, const Survivor& other) {
  // The polls come at different times, so a replica can seem to be ahead of its primary.
  if (one.seen->replid == other.seen->replid && one.seen->is_replica != other.seen->is_replica)
    return other.seen->is_replica;
  const cluster::StreamEnd own = end_of_writes(*one.seen);
  const cluster::StreamEnd others = end_of_writes(*other.seen);
  if (own.replid == others.replid && own.offset != others.offset) return own.offset > others.offset;
  if (one.view != other.view) return one.view > other.view;
  if (const int order = compare_sequences(*one.seen, *other.seen)) return order > 0;
  return std::pair(one.is_running_copy, one.is_primary) >
         std::pair(other.is_running_copy, other.is_primary);
}

/// Returns no server unless `seen` has the shard's data, and may be promoted.
Survivor survivor_at(const ShardServers& servers, cluster::BackendSerial backend,
                     const ServerState& seen) {
  const cluster::Shard& shard = servers.shard();
  const bool is_authentic_mark = seen.mark.layout == 0 || is_authentic(seen.mark, shard.mark_key);
  const uint32_t view = is_authentic_mark ? seen.view : 0;
  // Eviction may have taken the mark.
  const uint32_t reached = shard.is_in_sync_set(backend) ? shard.recovery.known_view : shard.since;
  const uint32_t view_by_stream = shares_history(shard, seen) ? reached : 0;
  if (backend == shard.primary.backend && servers.sound_primary() != nullptr)
    return {backend, &seen, view != 0 ? view : view_by_stream, true, true};
  const cluster::ManagedServer* known = shard.find_managed(backend);
  const bool is_same_process = known != nullptr && known->server.run_id == seen.run_id;
  const bool was_in_sync = is_same_process && shard.is_in_sync_set(backend);
  const bool has_data = view != 0 || (is_same_process && !known->released.is_set &&
                                      view_by_stream != 0 && seen.keys != 0);
  const bool is_forbidden =
      backend != shard.primary.backend &&
      (refusal_for_promotion(seen) || servers.map().backends.at(backend).by_operator);
  // The shard has gone on without this data before, perhaps at a server that has lost its mark.
  const bool is_given_up = view != 0 && view < shard.since && is_protected(shard, backend, seen);
  if (!has_data || is_forbidden || is_given_up || (known != nullptr && known->has_diverged))
    return {};
  // A released server may have the last view, and has got no write since.
  const bool has_followed =
      is_same_process && view >= shard.recovery.known_view + (known->released.is_set ? 1 : 0);
  return {backend, &seen, view != 0 ? view : view_by_stream, was_in_sync || has_followed};
}

/// Returns true if the servers show that the older generation has used no other primary than
/// `best`, and has moved no keys away. Either would have raised the fence in a mark.
bool is_provably_complete(const ShardServers& servers, const Survivor& best) {
  const cluster::Shard& shard = servers.shard();
  if (best.seen != servers.sound_primary() || shard.has_pending_rollback()) return false;
  return std::ranges::all_of(servers.backends(), [&](cluster::BackendSerial backend) {
    const ServerState* seen = servers.seen(backend);
    const cluster::ManagedServer* known = shard.find_managed(backend);
    if (seen == nullptr || seen->is_foreign) return false;
    if (seen->is_replica && seen->replid == best.seen->replid) return true;
    return known != nullptr && known->server.run_id == seen->run_id && seen->view != 0 &&
           seen->mark.fence <= shard.recovery.known_view;
  });
}

/// The choice is recorded first, because the promotion overwrites the mark that the data has.
void propose_choice(ShardServers& servers, const Survivor& best) {
  const ServerState& seen = *best.seen;
  // In a view that the map does not know, the sequence number may not have counted each write.
  const bool has_sequence = seen.view <= servers.shard().recovery.known_view &&
                            !servers.pool().spec.has_keys_with(cluster::Consistency::kAsync);
  cluster::Shard next = servers.shard();
  // An earlier choice may have got the next view, and must then count as data from before.
  next.view = std::max(next.view, seen.view) + 2;
  next.recovery = {
      .generation = next.recovery.generation,
      .known_view = next.recovery.known_view,
      .last_view = next.view,
      .chosen = {best.backend, seen.run_id},
      .mark = seen.view == best.view && seen.view != 0 ? seen.mark : cluster::DataMark(),
      .sequence = has_sequence ? seen.sequence : 0,
      .stream = {seen.replid, seen.offset},
      .former_stream = {seen.former_replid, seen.former_end},
      .is_complete = is_provably_complete(servers, best)};
  servers.propose(std::move(next));
}

/// Returns true while the server may still show its data.
bool may_still_answer(const ShardServers& servers, cluster::BackendSerial backend) {
  const cluster::Shard& shard = servers.shard();
  if (const ServerState* seen = servers.seen(backend)) {
    return shard.find_managed(backend) != nullptr &&
           (seen->is_loading || seen->is_switching_over || (seen->is_replica && seen->hides_view));
  }
  const PollStatus& poll_status = servers.poll_status(backend);
  if (!poll_status.miss) return true;
  // `min_up` may keep a dead primary from being ejected.
  return backend == shard.primary.backend &&
         servers.state_of(backend) != cluster::BackendState::kEjected &&
         (servers.answers_others(backend) ||
          poll_status.silent_from > servers.now() - kWaitForPrimary);
}

bool is_contained_in_choice(const cluster::ForcedRecovery& recovery, const ServerState& server) {
  return contains({.run_id = recovery.chosen.run_id,
                   .mark = recovery.mark,
                   .sequence = recovery.sequence,
                   .replid = recovery.stream.replid,
                   .former_replid = recovery.former_stream.replid,
                   .offset = recovery.stream.offset,
                   .former_end = recovery.former_stream.offset},
                  server);
}

}  // namespace

bool recover_shard(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  if (!shard.is_recovering()) return false;
  const cluster::ShardServer& chosen = shard.recovery.chosen;
  if (std::ranges::contains(servers.backends(), chosen.backend) &&
      !servers.poll_status(chosen.backend).miss) {
    const ServerState* seen = servers.seen(chosen.backend);
    if (seen == nullptr) return true;
    const std::string& replid = shard.recovery.stream.replid;
    const bool has_same_data = seen->replid == replid || seen->former_replid == replid;
    if (seen->run_id == chosen.run_id && has_same_data && !seen->is_foreign && !seen->is_loading) {
      promote(servers, chosen.backend, *seen);
      return true;
    }
  }
  Survivor best;
  bool has_seen_all = true;
  bool has_running_copy = false;
  for (const cluster::BackendSerial backend : servers.backends()) {
    if (may_still_answer(servers, backend)) return true;
    const ServerState* seen = servers.seen(backend);
    const bool is_there = seen != nullptr && !seen->is_foreign;
    has_seen_all = has_seen_all && is_there;
    const Survivor one = is_there ? survivor_at(servers, backend, *seen) : Survivor();
    if (one.seen == nullptr) continue;
    has_running_copy = has_running_copy || one.is_running_copy;
    if (best.seen == nullptr || has_newer_writes(one, best)) best = one;
  }
  if (best.seen == nullptr || !(has_seen_all || has_running_copy)) return false;
  propose_choice(servers, best);
  return true;
}

bool is_ahead_of_recovery(const cluster::Shard& shard, cluster::BackendSerial backend,
                          const ServerState& server) {
  const cluster::ForcedRecovery& recovery = shard.recovery;
  if (recovery.generation == 0 || shard.is_recovering() || server.keys == 0 ||
      backend == shard.primary.backend ||
      mutated(cluster::ShardMutation::kOverwriteOlderGeneration)) {
    return false;
  }
  if (server.view == 0) {
    const cluster::ManagedServer* known = shard.find_managed(backend);
    return known != nullptr && known->protected_above == cluster::kMaxShardNumber;
  }
  const uint32_t generation = generation_of(server.mark);
  const bool is_from_before =
      server.view <= recovery.last_view || (generation != 0 && generation < recovery.generation);
  const bool follows_primary = server.is_replica && server.replid == shard.replid;
  return is_from_before && !follows_primary && !is_contained_in_choice(recovery, server);
}

void fence_older_generation(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  if (shard.recovery.generation == 0 || servers.sound_primary() == nullptr ||
      mutated(cluster::ShardMutation::kLeaveOlderMark)) {
    return;
  }
  for (const cluster::BackendSerial backend : servers.backends()) {
    const ServerState* seen = servers.seen(backend);
    if (seen == nullptr || seen->view == 0 || !seen->first_error.empty() || seen->is_syncing ||
        seen->is_switching_over || shard.find_replica(backend) != nullptr ||
        servers.state_of(backend) == cluster::BackendState::kDraining ||
        !is_ahead_of_recovery(shard, backend, *seen)) {
      continue;
    }
    const cluster::ManagedServer* known = shard.find_managed(backend);
    const bool needs_fence = seen->mark.fence <= shard.recovery.last_view;
    if (known == nullptr || known->protected_above != 0 || (needs_fence && known->fence == 0)) {
      cluster::Shard next = shard;
      begin_managing(servers, next, backend, *seen);
      cluster::ManagedServer& one = *next.find_managed(backend);
      // The new mark changes the data, so from now on the map says that it is protected.
      one.protected_above = 0;
      if (needs_fence) one.fence = shard.fence;
      return servers.propose(std::move(next));
    }
    // A replica takes no mark, and its own primary could empty it.
    if (seen->is_replica && servers.clear(backend)) servers.command(backend, Detach{});
  }
}

uint32_t newer_generation_at(const ShardServers& servers, cluster::BackendSerial backend) {
  const ServerState* seen = servers.seen(backend);
  const bool is_used = backend == servers.shard().primary.backend ||
                       servers.shard().find_managed(backend) != nullptr;
  if (seen == nullptr || !seen->is_foreign || !is_used ||
      mutated(cluster::ShardMutation::kIgnoreGeneration) ||
      mutated(cluster::ShardMutation::kIgnoreNewerGeneration)) {
    return 0;
  }
  // A claim has no MAC, so it only makes its server foreign.
  const uint32_t generation = generation_of(seen->mark);
  const bool is_proven = is_authentic(seen->mark, servers.shard().mark_key);
  return is_proven && generation > servers.map().generation ? generation : 0;
}

}  // namespace quorate::failover
