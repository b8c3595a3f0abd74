#include "consensus/failover/unclean_election.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "consensus/base/error.h"
#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/data_order.h"
#include "consensus/failover/first_primary.h"
#include "consensus/failover/mark_judgment.h"
#include "consensus/failover/promotion.h"

namespace quorate::failover {
namespace {

/// Returns true if an operator has chosen the primary. The map then has no process of it.
bool is_primary_named(const cluster::Shard& shard) {
  return (shard.primary.run_id.empty() && !is_given_up(shard, shard.primary.backend)) ||
         mutated(cluster::ShardMutation::kRestartedPrimaryStays);
}

/// The map forgets that a server has diverged if the server is removed and added again.
bool may_have_diverged(const cluster::Shard& shard, cluster::BackendSerial backend,
                       const ServerState& seen) {
  return shard.find_managed(backend) != nullptr ? has_diverged(shard, backend)
                                                : seen.apply_errors != 0;
}

/// Only its replica-priority can have kept such a replica from its promotion.
bool is_whole_copy(const ShardServers& servers, cluster::BackendSerial backend,
                   const ServerState* seen) {
  const cluster::ShardReplica* replica = servers.shard().find_replica(backend);
  return seen != nullptr && replica != nullptr && is_candidate(*replica) &&
         can_become_primary(servers, *replica, *seen);
}

/// Returns true if the server's data takes part in the comparison.
bool is_comparable_copy(const ShardServers& servers, cluster::BackendSerial backend,
                        const ServerState& seen, bool is_last_resort) {
  const cluster::Shard& shard = servers.shard();
  const cluster::ManagedServer* known = shard.find_managed(backend);
  if (seen.is_foreign || (known == nullptr && seen.view == 0)) return false;
  if (servers.map().backends.at(backend).by_operator || seen.is_cluster) return false;
  // The choice of one server protects the others, and that server may still fail.
  if (is_diverged_copy(servers, backend) || is_whole_copy(servers, backend, &seen)) return true;
  // Only the data of earlier primary terms has been given up.
  if (is_protected(shard, backend, seen))
    return is_last_resort || authentic_view(shard, seen) >= shard.since;
  if (is_last_resort && seen.keys == 0) return true;
  // Keys without a mark may be the shard's, unless they are known to come from elsewhere.
  return seen.view != 0 || shares_history(shard, seen) ||
         !(known->released.is_set || seen.run_id == known->server.run_id || seen.is_replica);
}

/// Returns the server with the newest data, or no server if the shard must wait.
cluster::BackendSerial newest_copy(const ShardServers& servers, const DataOrder& order,
                                   Election& election) {
  const cluster::Shard& shard = servers.shard();
  const auto seen = [&](cluster::BackendSerial one) { return servers.seen(one, election.began()); };
  const cluster::BackendSerial none{};
  cluster::BackendSerial best =
      seen(shard.primary.backend) != nullptr ? shard.primary.backend : none;
  if (is_primary_named(shard)) return best;
  const auto is_best = [&](cluster::BackendSerial one) {
    return best == none || order.is_newer({one, *seen(one)}, {best, *seen(best)});
  };
  // Any file may be that of a diverged server, because servers can swap their addresses.
  const auto whole_copy = std::ranges::find_if(
      servers.backends(), [&](auto one) { return is_whole_copy(servers, one, seen(one)); });
  const bool has_whole_copy = whole_copy != servers.backends().end();
  if (has_whole_copy && (best == none || seen(best)->run_id != shard.primary.run_id) &&
      std::ranges::any_of(shard.managed, &cluster::ManagedServer::has_diverged)) {
    election.block(*whole_copy, kLacksPriority);
    return none;
  }
  cluster::BackendSerial forbidden = none;
  const auto compare = [&](bool is_last_resort) {
    for (const cluster::BackendSerial other : servers.backends()) {
      if (seen(other) == nullptr ||
          (has_whole_copy && may_have_diverged(shard, other, *seen(other))))
        continue;
      if (is_comparable_copy(servers, other, *seen(other), is_last_resort) && is_best(other))
        (has_priority(*seen(other)) && !seen(other)->has_sentinel ? best : forbidden) = other;
    }
  };
  compare(false);
  // The data from before an earlier rollback is better than none.
  if (is_given_up(shard, shard.primary.backend) && (best == none || !seen(best)->has_data()))
    compare(true);
  if (forbidden == none || !is_best(forbidden)) return best;
  election.block(forbidden, refusal_for_role(*seen(forbidden)).value_or(kLacksPriority));
  return none;
}

/// Returns the server of the cluster that has newer data of this shard than `best`, or nullptr.
const cluster::Backend* misplaced_copy(const ShardServers& servers, const ServerState& best) {
  const cluster::Origin own = servers.mark(0, 0).origin;
  for (const auto& [serial, other] : servers.map().backends) {
    const cluster::DataMark& found = other.join_refusal.foreign;
    if (found.origin == own && found.view >= servers.shard().since && found.view > best.view &&
        other.state != cluster::BackendState::kRemoved) {
      return &other;
    }
  }
  return nullptr;
}

/// Returns true if `missing`, which has not answered, may have newer data than `best`.
bool may_be_newer(const ShardServers& servers, const cluster::ManagedServer& missing,
                  const ServerState& best) {
  using enum cluster::ShardMutation;
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial backend = missing.server.backend;
  const bool runs = servers.answers_others(backend);
  const bool is_all = servers.pool().spec.has_keys_with(cluster::Consistency::kAll);
  if (!best.has_data()) {
    // A refused connection may also be a firewall's, and a resync leaves a file. Only `async`,
    // which may lose writes, takes such a server for empty.
    return runs || servers.poll_status(backend).miss != Miss::kRefused ||
           ((missing.is_persistent || is_all) && !mutated(kIgnorePersistence));
  }
  if (runs && best.view < shard.view) return true;
  // No file proves that it is complete: another server may have saved later.
  const uint32_t until = shard.is_in_sync_set(backend) ? shard.view : missing.in_sync_until;
  return is_all && shard.mark_key && until != 0 && until >= authentic_view(shard, best) &&
         !mutated(kFirstFileWins);
}

/// Returns true if the shard must not go on with the data of `backend` before it knows more.
bool waits_for_other_copies(const ShardServers& servers, cluster::BackendSerial backend,
                            Election& election) {
  const cluster::Shard& shard = servers.shard();
  const ServerState& best = *servers.seen(backend);
  if (const cluster::Backend* other = misplaced_copy(servers, best)) {
    election.block(
        backend,
        "lacks the shard's newest data, which is at " + other->spec.address +
            ": the shard waits until the servers have their own addresses, or are adopted");
    return true;
  }
  // The process of the primary has each acknowledged write, and the best data is no older.
  const ServerState* primary = servers.seen(shard.primary.backend, election.began());
  if (primary != nullptr && primary->run_id == shard.primary.run_id &&
      (primary == &best || (primary->keys != 0 && shares_history(shard, *primary)))) {
    return false;
  }
  bool waits = false;
  for (const cluster::BackendSerial other : servers.backends()) {
    const cluster::Backend& missing = servers.map().backends.at(other);
    const cluster::ManagedServer* known = shard.find_managed(other);
    if (servers.seen(other, election.began()) != nullptr || known == nullptr ||
        missing.by_operator || is_given_up(shard, other)) {
      continue;
    }
    if (best.view == 0 && best.keys != 0 && servers.poll_status(other).miss) {
      election.block(backend, base::text_of(base::ErrorKind::kLacksMark, {missing.spec.address}));
    } else if (may_be_newer(servers, *known, best)) {
      const char* how = !best.has_data()         ? "empty"
                        : best.view < shard.view ? "with older data"
                                                 : "from a file";
      election.block(
          backend, base::text_of(base::ErrorKind::kOtherMayHaveData, {how, missing.spec.address}));
    } else {
      continue;
    }
    election.wait_for(servers, other, kMayHaveNewestData);
    waits = true;
  }
  return waits;
}

void note_rollback(cluster::Shard& shard, const cluster::Rollback& rollback) {
  const bool is_known = std::ranges::any_of(shard.rollbacks, [&](const cluster::Rollback& one) {
    return one.from_view == rollback.from_view &&
           std::pair(one.to_view, one.sequence) <= std::pair(rollback.to_view, rollback.sequence);
  });
  if (is_known || rollback.to_view > shard.view || mutated(cluster::ShardMutation::kProtectNobody))
    return;
  std::vector<cluster::Rollback>& kept = shard.rollbacks;
  if (kept.size() == cluster::kRollbacksKept) {
    // One entry then protects all data of both, and of the views between them.
    const uint32_t lowest = std::min(kept[0].to_view, kept[1].to_view);
    kept[1] = {.from_view = kept[1].from_view, .to_view = std::max(lowest, 1U) - 1};
    kept.erase(kept.begin());
  }
  kept.push_back(rollback);
}

/// Returns the view that the data of `backend` has reached.
uint32_t view_reached(const ShardServers& servers, cluster::BackendSerial backend,
                      LogicalTime began) {
  const cluster::Shard& shard = servers.shard();
  const ServerState& best = *servers.seen(backend);
  if (has_diverged(shard, backend) && mutated(cluster::ShardMutation::kPreferEmptyToDiverged))
    return 0;
  uint32_t view = view_of_data(shard, best);
  if (shard.mark_key && view == best.view) view = authentic_view(shard, best);
  // The data has passed the view of each server behind it, whatever its own mark says.
  for (const cluster::BackendSerial other : servers.backends()) {
    const ServerState* seen = servers.seen(other, began);
    if (is_not_ahead(shard, seen, best)) view = std::max(view, authentic_view(shard, *seen));
  }
  return view;
}

/// Returns the shard with the rollback to the data of `backend`. Each server that may have later
/// writes is protected.
cluster::Shard with_rollback(const ShardServers& servers, const DataOrder& order,
                             cluster::BackendSerial backend, LogicalTime began) {
  const cluster::Shard& shard = servers.shard();
  const ServerState& best = *servers.seen(backend);
  const bool is_diverged = may_have_diverged(shard, backend, best);
  const uint32_t view = view_reached(servers, backend, began);
  const bool has_sequence = shard.mark_key && view == best.view;
  const bool has_log = order.has_log({backend, best});
  uint64_t offset = has_log ? cluster::ManagedServer::kHasAllOfView : offset_of_data(best);
  // A log that is not synced may end before a replica's log, and only the sequence number tells.
  // This offset protects the other logs of the view, and no snapshot.
  if (has_log && has_sequence && best.sequence == 0 &&
      servers.map().backends.at(backend).persistence != cluster::Persistence::kAlways) {
    --offset;
  }
  const bool has_all =
      !is_diverged &&
      std::pair(view, offset) >= std::pair(shard.view, cluster::ManagedServer::kHasAllOfView);
  const bool is_recorded = best.view > shard.view && best.settings.claim.view == best.view;
  cluster::Shard next = shard;
  for (cluster::ManagedServer& one : next.managed) {
    if (one.server.backend == backend) {
      // The view of its promotion must not protect the server from that promotion. If it is
      // protected already, it is the last resort, and stays that.
      if (is_protected(shard, backend, best)) continue;
      one.protected_above = cluster::ManagedServer::kNotProtected;
      one.protected_after = cluster::ManagedServer::kHasAllOfView;
      continue;
    }
    if (has_all || is_recorded || mutated(cluster::ShardMutation::kProtectNobody)) continue;
    // Any other copy may have the writes that a diverged server has skipped.
    const bool may_have_skipped =
        is_diverged && !has_skipped_the_same(servers, one.server.backend, backend);
    if (!may_have_skipped && is_not_ahead(shard, servers.seen(one.server.backend, began), best))
      continue;
    std::tie(one.protected_above, one.protected_after) =
        std::min(std::pair(one.protected_above, one.protected_after),
                 std::pair(may_have_skipped ? 0 : view, offset));
  }
  // An adopted server that has not joined yet is not managed, but has a copy all the same.
  for (const cluster::BackendSerial other : servers.backends()) {
    if (!has_all && servers.map().backends.at(other).adopted &&
        shard.find_managed(other) == nullptr && other != backend &&
        servers.seen(other, began) == nullptr) {
      add_unverified(next, other);
    }
  }
  // If two servers have swapped their addresses, the primary's now has the unverified keys.
  const ServerState* former = servers.seen(shard.primary.backend, began);
  if (shard.mark_key && backend != shard.primary.backend && former != nullptr &&
      former->keys != 0 && former->run_id != shard.primary.run_id &&
      (shard.find_managed(backend) == nullptr ||
       std::ranges::contains(shard.unverified, backend))) {
    add_unverified(next, shard.primary.backend);
  }
  note_rollback(next, {shard.view, view, best.keys, has_sequence ? best.sequence : 0,
                       has_sequence && best.appends && !best.has_new_log});
  return next;
}

}  // namespace

bool is_waiting_in_vain(const ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial primary = shard.primary.backend;
  const cluster::ManagedServer* known = shard.find_managed(primary);
  return servers.poll_status(primary).miss == Miss::kRefused && !servers.answers_others(primary) &&
         known != nullptr && !known->is_persistent &&
         !servers.pool().spec.has_keys_with(cluster::Consistency::kAll) &&
         std::ranges::none_of(shard.replicas, is_candidate) && has_diverged_copy(servers);
}

void elect_unclean(ShardServers& servers, Election& election, bool is_demoted) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial primary = shard.primary.backend;
  const bool lacks_primary = servers.seen(primary, election.began()) == nullptr;
  if (!election.has_seen_all(servers) || (lacks_primary && !servers.poll_status(primary).miss))
    return;
  const DataOrder order(servers, is_demoted);
  const cluster::BackendSerial backend = newest_copy(servers, order, election);
  if (backend == cluster::BackendSerial{}) return;
  if (lacks_primary && !is_given_up(shard, primary) && !is_diverged_copy(servers, backend)) return;
  const ServerState& best = *servers.seen(backend);
  if (best.is_replica && best.has_sentinel) return election.block(backend, *refusal_for_role(best));
  if (!is_primary_named(shard) && waits_for_other_copies(servers, backend, election)) return;
  if (!election.reserve_view(servers, {backend, best.run_id})) return;
  // This is recorded first, because the next command overwrites the view that the data has.
  cluster::Shard next = with_rollback(servers, order, backend, election.began());
  if (next != shard) return servers.propose(std::move(next));
  promote(servers, backend, best);
}

}  // namespace quorate::failover
