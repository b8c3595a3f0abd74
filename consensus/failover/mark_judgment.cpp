#include "consensus/failover/mark_judgment.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "consensus/cluster/failover_mutation.h"

namespace quorate::failover {
namespace {

/// Returns true if no group can have written `view`. A script could use up a shard's numbers.
bool is_absurd_view(uint32_t view, uint32_t of_map) {
  return view > cluster::kMaxShardNumber ||
         (view > cluster::kMaxShardNumber / 2 && view > uint64_t{of_map} + 1'024);
}

bool names_newer_generation(const cluster::ClusterMap& map, const cluster::DataMark& mark) {
  return mark.origin.cluster == map.cluster && generation_of(mark) > map.generation;
}

/// Returns true if the map names this process, and no replication has brought it other data.
bool has_unchanged_data(const cluster::Shard& shard, cluster::BackendSerial backend,
                        const ServerState& seen) {
  const cluster::ManagedServer* known = shard.find_managed(backend);
  const bool is_named =
      shard.primary == cluster::ShardServer{backend, seen.run_id} ||
      (known != nullptr && known->server.run_id == seen.run_id && !known->released.is_set);
  // A primary takes a new replication id when its first replica comes, and then shows no former
  // one. A server with the cluster's login can replicate only from the shard's primary.
  return is_named && (shares_history(shard, seen) || seen.settings.is_ours ||
                      (!seen.is_replica && seen.former_replid.empty()));
}

/// Returns true if others have claimed a process that the shard has used, whatever its mark says. A
/// server that is new to the shard, or was emptied for it, may still have a lost cluster's claim.
bool was_taken_away(const cluster::ClusterMap& map, const cluster::Shard& shard,
                    cluster::BackendSerial backend, const cluster::Claim& of_primary,
                    const ServerState& seen) {
  const bool is_claimed = is_of_others(map, seen.settings.claim);
  if (shard.primary == cluster::ShardServer{backend, seen.run_id}) return is_claimed;
  const cluster::ManagedServer* known = shard.find_managed(backend);
  if (known == nullptr || known->server.run_id != seen.run_id) return false;
  const cluster::ShardReplica* replica = shard.find_replica(backend);
  if (replica != nullptr && replica->stage != cluster::ReplicaStage::kJoining)
    return is_claimed || is_of_others(map, of_primary);
  return (is_claimed || is_of_others(map, of_primary)) && !seen.mark.origin && !seen.hides_view &&
         seen.keys != 0;
}

/// REQUIRES: the server has a mark, and its data is known. `is_own` tells of the mark's origin.
bool is_forgery(const cluster::ClusterMap& map, const cluster::Shard& shard,
                cluster::BackendSerial backend, const ServerState& seen, bool is_own) {
  const cluster::DataMark& mark = seen.mark;
  if (!is_own) return seen.first_error.empty();  // else the claim is unknown
  const bool has_mac =
      is_authentic(mark, shard.mark_key) || mutated(cluster::ShardMutation::kIgnoreMac);
  if (has_mac && names_newer_generation(map, mark)) return false;
  if (seen.does_mark_expire || mark.view < seen.settings.claim.view) return true;
  if (backend == shard.primary.backend) return !has_mac;
  const cluster::ShardReplica* replica = shard.find_replica(backend);
  if (replica != nullptr && replica->stage != cluster::ReplicaStage::kJoining)
    return !has_mac || mark.view < shard.since;
  // Any other server may still have a mark from before cluster version 4.
  return !has_mac && (mark.layout != 0 || std::max(mark.view, mark.fence) > shard.view);
}

/// Returns true if no leader can have written the mark of this shard, whichever process has it.
/// Only a promotion from before cluster version 4 is one view ahead of the map without a MAC.
bool is_invented(const cluster::ClusterMap& map, const cluster::Shard& shard,
                 const cluster::DataMark& mark) {
  return shard.mark_key && shard.is_open() && mark.origin.part == shard.name &&
         mark.view > uint64_t{shard.view} + 1 && !is_authentic(mark, shard.mark_key) &&
         !names_newer_generation(map, mark) && !mutated(cluster::ShardMutation::kIgnoreMac);
}

/// A promotion writes its view as the fence, too. The map has passed that view without that fence.
bool is_of_abandoned_promotion(const cluster::Shard& shard, const cluster::DataMark& mark) {
  return shard.mark_key && shard.is_open() && !shard.is_recovering() && mark.fence == mark.view &&
         mark.fence > shard.fence && mark.view > shard.since && mark.view <= shard.view;
}

/// Gives the server the view that its data had before an abandoned promotion.
void undo_promotion(const cluster::Shard& shard, ServerState& seen) {
  std::optional<uint32_t> recorded;
  for (const cluster::Rollback& one : shard.rollbacks) {
    if (one.from_view >= shard.since && one.from_view < seen.view)
      recorded = std::max(recorded.value_or(0), one.to_view);
  }
  // A replica in sync had what was acknowledged in the view before. Its number may be of an older
  // view, so it proves nothing.
  if (!recorded && seen.sequence != 0) seen.partial_sequence = std::exchange(seen.sequence, 0);
  seen.view = recorded.value_or(seen.view - 1);
}

}  // namespace

bool shares_history(const cluster::Shard& shard, const ServerState& seen) {
  return !shard.replid.empty() &&
         (seen.replid == shard.replid || seen.former_replid == shard.replid);
}

void judge_mark(const cluster::ClusterMap& map, const cluster::Pool& pool,
                const cluster::Shard& shard, cluster::BackendSerial backend,
                const cluster::Claim& of_primary, ServerState& seen) {
  using enum cluster::ShardMutation;
  const cluster::Origin& found = seen.mark.origin;
  cluster::Origin expected{map.cluster, pool.serial, pool.spec.name, shard.name};
  const cluster::ManagedServer* known = shard.find_managed(backend);
  if (known != nullptr && !known->removed_shard.empty()) expected.part = known->removed_shard;
  const auto named = map.backends.find(backend);
  const bool is_named = named != map.backends.end();
  const bool is_own = found && (found == expected || (is_named && found == named->second.adopted) ||
                                mutated(kIgnoreOrigin));
  const bool is_taken = (is_of_others(map, seen.settings.claim) || is_of_others(map, of_primary)) &&
                        !mutated(kIgnoreClaim);
  seen.has_known_data = shard.mark_key && is_named &&
                        named->second.state != cluster::BackendState::kRemoved && !is_taken &&
                        has_unchanged_data(shard, backend, seen);
  seen.is_forged =
      found && !mutated(kBelieveForgedMark) &&
      (seen.has_known_data ? is_forgery(map, shard, backend, seen, is_own)
                           : found == expected && !is_taken && is_invented(map, shard, seen.mark));
  const bool is_newer = (is_of_newer_generation(map, seen.settings.claim) ||
                         (!seen.is_forged && names_newer_generation(map, seen.mark))) &&
                        !mutated(kIgnoreGeneration);
  const bool is_lost = is_taken && shard.mark_key && seen.first_error.empty() &&
                       was_taken_away(map, shard, backend, of_primary, seen) &&
                       !mutated(kClaimNeedsMark);
  seen.is_foreign = is_newer || is_lost ||
                    (found && !is_own && !seen.is_forged &&
                     (!is_named || cluster::is_foreign(map, named->second, found, seen.keys)));
  const bool is_usable =
      is_own && !seen.is_foreign && !seen.is_forged && !is_absurd_view(seen.mark.view, shard.view);
  seen.view = is_usable ? seen.mark.view : 0;
  if (is_usable && is_of_abandoned_promotion(shard, seen.mark)) undo_promotion(shard, seen);
  // A rollback keeps the numbers of its view comparable after the shard has ceased to count.
  const bool was_counted = std::ranges::any_of(shard.rollbacks, [&](const cluster::Rollback& one) {
    return one.to_view == seen.view && one.sequence != 0;
  });
  // So does the data that a forced recovery has chosen.
  const bool is_of_choice = shard.recovery.sequence != 0 && seen.view == shard.recovery.mark.view;
  // The numbers of a lost cluster order its copies, until the shard has chosen one.
  const bool is_of_adoption = found != expected && (!shard.is_open() || shard.is_provisional) &&
                              !pool.spec.has_keys_with(cluster::Consistency::kAsync);
  if ((shard.sequence_since == 0 || seen.view < shard.sequence_since) && !was_counted &&
      !is_of_choice && !is_of_adoption && seen.sequence != 0)
    seen.partial_sequence = std::exchange(seen.sequence, 0);
}

std::string refusal_for_mark(const cluster::ClusterMap& map, const cluster::Backend& backend,
                             const ServerState& seen) {
  const cluster::Claim& claim = seen.settings.claim;
  const bool is_newer =
      is_of_newer_generation(map, claim) || names_newer_generation(map, seen.mark);
  const cluster::Origin& found = seen.mark.origin;
  if (!is_newer && !cluster::is_foreign(map, backend, found, seen.keys)) {
    return "is claimed by another cluster, or its primary is: use another server; or, if that "
           "cluster is gone for good, send CONFIG SET " +
           std::string(cluster::kClaimSetting) + " \"\" to each server of the shard";
  }
  std::string words =
      is_newer ? "is marked by a newer generation of this cluster: if quorate member recover was "
                 "run, stop the members that it has left out"
               : refusal_of_foreign(map, backend, seen.mark, seen.keys, seen.run_id);
  // A forged mark looks like a true one if it has outlived its process, or the claim is unknown.
  const cluster::Shard* shard = shard_of(map, backend);
  const bool was_used =
      shard != nullptr && shard->is_open() &&
      (shard->primary.backend == backend.serial || shard->find_managed(backend.serial) != nullptr);
  const bool lacks_mac = is_newer && shard != nullptr && !is_authentic(seen.mark, shard->mark_key);
  if ((was_used || lacks_mac) && !is_of_others(map, claim)) {
    words +=
        "; but if these are the shard's own keys, a script has forged the mark: then delete its "
        "key " +
        std::string(cluster::kViewKey);
  }
  return words;
}

}  // namespace quorate::failover
