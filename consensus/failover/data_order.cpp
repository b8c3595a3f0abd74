#include "consensus/failover/data_order.h"

#include <algorithm>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/in_sync_replicas.h"
#include "consensus/failover/mark_judgment.h"

namespace quorate::failover {
namespace {

/// Returns true if the server is known to have the shard's keys, but its mark does not show that: a
/// script has deleted or forged it, or has put that of an earlier primary term back.
bool has_lost_mark(const cluster::Shard& shard, cluster::BackendSerial backend,
                   const ServerState& seen) {
  if (!seen.has_known_data || seen.keys == 0 || seen.view >= shard.since) return false;
  return seen.view == 0 ? has_diverged(shard, backend) || shares_history(shard, seen)
                        : has_diverged(shard, backend) && shares_history(shard, seen);
}

/// Returns the offset at which the server's keys end in the stream of the present primary term, or
/// 0 if that is unknown. No script can change it.
uint64_t offset_in_term(const cluster::Shard& shard, const ServerState& seen) {
  if (!shard.mark_key || seen.keys == 0 || !shares_history(shard, seen)) return 0;
  if (seen.replid == shard.replid) return seen.offset > 1 ? seen.offset : 0;
  // The server has left the stream. Expired keys move the offset of one that has loaded a snapshot.
  const bool has_followed = seen.is_replica && seen.run_id != shard.primary.run_id;
  const bool has_taken_no_writes = has_followed || seen.offset == seen.former_end ||
                                   (!seen.has_known_data && seen.settings.claim.view == 0);
  return has_taken_no_writes ? seen.former_end : 0;
}

}  // namespace

uint32_t view_of_data(const cluster::Shard& shard, const ServerState& seen) {
  const bool has_lost_key = seen.view == 0 && seen.keys != 0 && !seen.is_linked;
  if (has_lost_key && seen.run_id == shard.primary.run_id) return shard.view;
  return seen.view == 0 && offset_in_term(shard, seen) != 0 ? shard.since : seen.view;
}

bool has_diverged(const cluster::Shard& shard, cluster::BackendSerial backend) {
  const cluster::ManagedServer* known = shard.find_managed(backend);
  return known != nullptr && known->has_diverged;
}

bool is_diverged_copy(const ShardServers& servers, cluster::BackendSerial backend) {
  const cluster::Shard& shard = servers.shard();
  const ServerState* seen = servers.seen(backend);
  return seen != nullptr && has_diverged(shard, backend) && seen->keys != 0 &&
         (seen->view >= shard.since || has_lost_mark(shard, backend, *seen)) &&
         !mutated(cluster::ShardMutation::kPreferEmptyToDiverged);
}

uint32_t authentic_view(const cluster::Shard& shard, const ServerState& seen) {
  const bool is_before_macs = seen.mark.layout == 0 && seen.view <= shard.view;
  return is_before_macs || is_authentic(seen.mark, shard.mark_key) ? seen.view : 0;
}

bool has_skipped_the_same(const ShardServers& servers, cluster::BackendSerial one,
                          cluster::BackendSerial other) {
  const auto skipped = [&](cluster::BackendSerial backend) -> uint64_t {
    if (servers.seen(backend) == nullptr || !has_diverged(servers.shard(), backend)) return 0;
    const cluster::ManagedServer& known = *servers.shard().find_managed(backend);
    const ServerState& seen = *servers.seen(backend);
    return has_apply_errors(&known, seen) && seen.run_id == known.server.run_id
               ? seen.apply_errors - known.apply_errors
               : 0;
  };
  return skipped(one) != 0 && skipped(one) == skipped(other) &&
         servers.seen(one)->software == servers.seen(other)->software &&
         are_related(*servers.seen(one), *servers.seen(other));
}

bool has_diverged_copy(const ShardServers& servers) {
  return std::ranges::any_of(servers.backends(), [&](cluster::BackendSerial backend) {
    return is_diverged_copy(servers, backend);
  });
}

bool is_not_ahead(const cluster::Shard& shard, const ServerState* one, const ServerState& best) {
  const uint64_t offset = one != nullptr ? offset_in_term(shard, *one) : 0;
  return offset != 0 && offset <= offset_in_term(shard, best) && !one->is_linked &&
         !one->is_syncing;
}

int compare_sequences(const ServerState& one, const ServerState& other) {
  const uint64_t own = std::max(one.sequence, one.partial_sequence);
  const uint64_t others = std::max(other.sequence, other.partial_sequence);
  if (one.view != other.view || one.view == 0 || own == 0 || others == 0 || own == others ||
      mutated(cluster::ShardMutation::kIgnoreSequence)) {
    return 0;
  }
  return own > others ? 1 : -1;
}

DataOrder::DataOrder(const ShardServers& servers, bool is_demoted)
    : shard_(servers.shard()), is_demoted_(is_demoted), has_copy_(has_diverged_copy(servers)) {}

bool DataOrder::has_log(Data data) const {
  return data.backend == shard_.primary.backend && data.seen.appends && !is_demoted_;
}

bool DataOrder::is_newer(Data one, Data other) const {
  if (mutated(cluster::ShardMutation::kRankByMarkAlone))
    return rank_by_mark(one) > rank_by_mark(other);
  const uint64_t own = offset_in_term(shard_, one.seen);
  const uint64_t others = offset_in_term(shard_, other.seen);
  const int order = compare_sequences(one.seen, other.seen);
  // A primary that has left the stream may have taken further writes.
  if (own != 0 && others != 0)
    return own == others && order != 0 ? order > 0 : rank_by_offset(one) > rank_by_offset(other);
  if (are_marks_in_doubt(one, other) || are_marks_in_doubt(other, one))
    return rank_without_marks(one) > rank_without_marks(other);
  if (order != 0) return order > 0;
  return rank_by_mark(one) > rank_by_mark(other);
}

bool DataOrder::are_marks_in_doubt(Data copy, Data other) const {
  if (!copy.seen.has_known_data || copy.seen.keys == 0 || other.seen.keys == 0) return false;
  return has_lost_mark(shard_, copy.backend, copy.seen) ||
         (shares_history(shard_, copy.seen) &&
          authentic_view(shard_, other.seen) != other.seen.view);
}

/// A server remembers one former stream. A replica that has begun a full resync would forget the
/// shard's when it is promoted, and could then no longer be compared with the others.
bool DataOrder::keeps_history(Data data) const {
  return !shard_.mark_key || !data.seen.is_replica || data.seen.replid == shard_.replid;
}

std::tuple<uint64_t, bool, bool> DataOrder::rank_by_offset(Data data) const {
  return {offset_in_term(shard_, data.seen), !has_diverged(shard_, data.backend),
          keeps_history(data)};
}

/// A diverged replica has followed the primary until lately, but a snapshot can have any age.
std::tuple<bool, bool, bool, bool, bool, uint64_t> DataOrder::rank_without_marks(Data data) const {
  const uint32_t view =
      has_lost_mark(shard_, data.backend, data.seen) ? 0 : authentic_view(shard_, data.seen);
  const bool is_being_promoted = view > shard_.view;
  const bool may_be_of_term = view == 0 || view >= shard_.since;
  const bool is_primary = data.seen.has_known_data && data.seen.run_id == shard_.primary.run_id;
  return {is_being_promoted,
          is_primary,
          may_be_of_term,
          has_log(data),
          has_diverged(shard_, data.backend) && shares_history(shard_, data.seen),
          data.seen.keys};
}

/// The view rises when a replica is dropped, so data of a higher view is newer. Within one view,
/// any append-only file is taken to be newer than a snapshot.
std::tuple<bool, uint32_t, bool, bool, bool, uint64_t, bool> DataOrder::rank_by_mark(
    Data data) const {
  const ServerState& seen = data.seen;
  // A copy that lacks a few commands is better than no keys, unless the log shows that these
  // were deleted.
  const bool is_empty =
      has_copy_ && seen.keys == 0 && !(has_log(data) && seen.view >= shard_.since);
  return {!is_empty,
          view_of_data(shard_, seen),
          seen.has_data(),
          has_log(data),
          seen.appends,
          seen.has_data() ? seen.offset : 0,
          !has_diverged(shard_, data.backend)};
}

}  // namespace quorate::failover
