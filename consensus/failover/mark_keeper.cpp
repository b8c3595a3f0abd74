#include "consensus/failover/mark_keeper.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/managed_servers.h"

namespace quorate::failover {
namespace {

constexpr std::chrono::milliseconds kFirstPollOfReplicas{300};
constexpr std::chrono::milliseconds kBetweenRepairs{100};
/// A new view stops the proxies that are cut off, so a number that keeps getting lost must wait.
constexpr base::Duration kFirstSequencePause = std::chrono::seconds(1);
constexpr base::Duration kLongestSequencePause = std::chrono::minutes(1);

/// Only ack rounds raise the number, and only files can be older than the data in memory.
bool needs_sequence(const ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const cluster::PoolSpec& spec = servers.pool().spec;
  const bool has_rounds = spec.consistency == cluster::Consistency::kAll ||
                          std::ranges::contains(spec.prefixes, cluster::Consistency::kAll,
                                                &cluster::PrefixRule::consistency);
  return has_rounds && !spec.is_becoming_none && shard.mark_key && !shard.is_fencing &&
         std::ranges::any_of(shard.managed, [&](const cluster::ManagedServer& one) {
           return one.is_persistent &&
                  servers.state_of(one.server.backend) != cluster::BackendState::kRemoved;
         });
}

/// Returns the command that writes `mark`, and gives the primary the number that it should have.
WriteView write_of(const ShardServers& servers, const ServerState& primary,
                   const cluster::DataMark& mark) {
  using enum WriteView::Sequence;
  // A server that denies the number's key must still get its mark.
  const PollStatus& status = servers.poll_status(servers.shard().primary.backend);
  if (!status.refusal.empty() && status.refused_action == ServerAction{WriteView{}}.index())
    return {mark};
  if (servers.shard().sequence_since == 0)
    return {mark, primary.has_sequence_key ? kDelete : kKeep};
  // The claim tells the last view of a primary that has lost its mark.
  const uint32_t last_view = std::max(primary.view, primary.settings.claim.view);
  return {mark, primary.sequence == 0 && last_view != 0 && last_view < mark.view ? kBegin : kKeep};
}

}  // namespace

bool propose_mark_key(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  if (shard.mark_key || servers.map().cluster_version < 4) return false;
  cluster::Shard next = shard;
  next.mark_key = servers.draw_password();
  servers.propose(std::move(next));
  return true;
}

void MarkKeeper::step(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial backend = shard.primary.backend;
  const ServerState* primary = servers.sound_primary();
  if (primary == nullptr || primary->hides_view ||
      shard.failover_target != cluster::BackendSerial{})
    return;
  if (shard.find_managed(backend) == nullptr && primary->first_error.empty()) {
    cluster::Shard next = shard;
    begin_managing(servers, next, backend, *primary);
    return servers.propose(std::move(next));
  }
  const cluster::DataMark mark = servers.mark(shard.view, shard.fence);
  const cluster::Claim claim = claim_of(servers.map(), shard.view);
  const bool is_claimed =
      !claim || primary->settings.claim == claim || !primary->first_error.empty();
  if (primary->view != 0 && primary->mark == mark && is_claimed) {
    if (std::exchange(shown_, mark) != mark) shown_at_ = primary->offset;
    if (is_missing_at_replica(servers, *primary)) return repair(servers, *primary, mark);
    if (propose_sequence(servers, *primary)) return;
    // A worker with an older map may have created the key again.
    const WriteView write = write_of(servers, *primary, mark);
    if (write.sequence == WriteView::Sequence::kDelete && servers.clear(backend))
      servers.command(backend, write);
    return;
  }
  shown_ = {};
  if (primary->view == 0 && shard.was_none && !shard.is_fencing &&
      !mutated(cluster::ShardMutation::kNoFenceAfterLostMark)) {
    cluster::Shard next = shard;
    next.is_fencing = true;
    return servers.propose(std::move(next));
  }
  // After `member recover` the old view tells whether a replica has been promoted (Promotion).
  const bool is_early = servers.now() - servers.primary_term_seen_at() < kFirstPollOfReplicas;
  for (const cluster::ShardReplica& replica : shard.replicas) {
    const PollStatus& poll_status = servers.poll_status(replica.server.backend);
    if (is_early && !poll_status.seen && !poll_status.miss) return;
  }
  const bool had_mark = primary->is_forged || (primary->has_known_data && primary->settings.claim);
  if (primary->view == 0 && had_mark) return repair(servers, *primary, mark);
  if (servers.clear(backend)) servers.command(backend, write_of(servers, *primary, mark));
}

bool MarkKeeper::propose_sequence(ShardServers& servers, const ServerState& primary) {
  const uint32_t since = servers.shard().sequence_since;
  const bool is_needed = needs_sequence(servers);
  const bool is_lost = is_needed && since != 0 && primary.sequence == 0;
  if (is_needed == (since != 0) && !is_lost) return false;
  if (!servers.may_decide() || (is_lost && servers.now() < next_sequence_)) return false;
  cluster::Shard next = servers.shard();
  ++next.view;
  if (is_lost) {
    sequence_pause_ = std::clamp(2 * sequence_pause_, kFirstSequencePause, kLongestSequencePause);
    next_sequence_ = servers.now() + sequence_pause_;
  } else {
    next.sequence_since = is_needed ? next.view : 0;
  }
  servers.propose(std::move(next));
  return true;
}

/// A script that turns replication off can change the mark at the replicas alone.
bool MarkKeeper::is_missing_at_replica(const ShardServers& servers,
                                       const ServerState& primary) const {
  if (mutated(cluster::ShardMutation::kIgnoreMarkOfReplica)) return false;
  return std::ranges::any_of(servers.backends(), [&](cluster::BackendSerial backend) {
    const ServerState* seen = servers.seen(backend);
    return seen != nullptr && seen->has_known_data && seen->is_linked && !seen->hides_view &&
           seen->replid == primary.replid && seen->offset >= shown_at_ &&
           seen->offset <= primary.offset && seen->view < primary.view;
  });
}

void MarkKeeper::repair(ShardServers& servers, const ServerState& primary,
                        const cluster::DataMark& mark) {
  const cluster::BackendSerial backend = servers.shard().primary.backend;
  if (servers.is_confirmed(backend)) {
    if (servers.command(backend, write_of(servers, primary, mark)) != 0) shown_ = {};
    return;
  }
  if (servers.now() < next_repair_ || !servers.may_decide()) return;
  const bool may_be_evicted = !primary.mark.origin && primary.settings.max_memory != 0 &&
                              primary.settings.policy.starts_with("allkeys");
  const bool is_new_change = !may_be_evicted && servers.poll_status(backend).refusal.empty();
  if (primary.view != 0) {
    servers.confirm_leadership(backend);
  } else if (servers.clear(backend)) {
    servers.command(backend, write_of(servers, primary, mark));
  }
  if (servers.may_decide()) return;
  next_repair_ = servers.now() + kBetweenRepairs;
  if (is_new_change) changes_.note(servers.now());
}

}  // namespace quorate::failover
