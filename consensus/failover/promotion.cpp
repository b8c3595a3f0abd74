#include "consensus/failover/promotion.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/in_sync_replicas.h"
#include "consensus/failover/managed_servers.h"
#include "consensus/failover/mark_judgment.h"
#include "consensus/failover/unclean_election.h"

namespace quorate::failover {
namespace {

constexpr std::chrono::milliseconds kOffsetStableTime{50};
constexpr std::chrono::milliseconds kWhileChoosing{10};
constexpr std::chrono::seconds kUntilPrimaryIsGone{1};

void propose_primary_term(ShardServers& servers, cluster::BackendSerial backend,
                          const ServerState& seen, uint32_t view) {
  cluster::Shard next = servers.shard();
  if (next.is_new && seen.keys == 0) {
    next.unverified.clear();
    std::ranges::copy_if(servers.backends(), std::back_inserter(next.unverified),
                         [&](cluster::BackendSerial one) { return one != backend; });
    next.is_provisional = !next.unverified.empty();
  }
  next.view = next.since = view;
  next.primary = {backend, seen.run_id};
  next.replicas.clear();
  next.failover_target = {};
  next.replid = next.mark_key ? seen.replid : "";
  begin_managing(servers, next, backend, seen);
  if (cluster::ManagedServer* known = next.find_managed(backend)) known->has_diverged = false;
  servers.propose(std::move(next));
}

/// Returns true if the replica `one` should rather be promoted than `other`. REQUIRES: both were
/// seen.
bool is_better(const ShardServers& servers, cluster::BackendSerial one,
               cluster::BackendSerial other) {
  // Offsets say nothing about a replica that has already been promoted, but its view does.
  const bool have_views = servers.seen(one)->view != 0 && servers.seen(other)->view != 0;
  const auto rank = [&](cluster::BackendSerial backend) {
    const ServerState& seen = *servers.seen(backend);
    // An older release comes first, because the other replicas can replicate from it.
    return std::tuple(servers.poll_status(backend).refusal.empty(), have_views ? seen.view : 0,
                      ~seen.settings.priority, seen.offset,
                      servers.state_of(backend) == cluster::BackendState::kUp,
                      ~seen.software.release);
  };
  return rank(one) > rank(other);
}

bool has_stable_offset(ShardServers& servers, cluster::BackendSerial backend,
                       const ServerState& seen) {
  const PollStatus& poll_status = servers.poll_status(backend);
  if (!seen.is_linked || poll_status.asked_at - poll_status.moved_at >= kOffsetStableTime)
    return true;
  servers.hurry(backend, kWhileChoosing);
  return false;
}

/// Returns true if a replica has been the primary in a view that the map has forgotten (`member
/// recover`).
bool has_forgotten_primary_term(const ShardServers& servers) {
  const ServerState* primary = servers.sound_primary();
  if (primary == nullptr || primary->view == 0) return false;
  return std::ranges::any_of(servers.shard().replicas, [&](const cluster::ShardReplica& replica) {
    const ServerState* seen = servers.seen(replica.server.backend);
    return seen != nullptr && !seen->is_replica && seen->view > primary->view &&
           seen->view <= servers.shard().view && is_candidate(replica) &&
           can_become_primary(servers, replica, *seen);
  });
}

/// Returns the view that an abandoned promotion may have written at another replica than `chosen`,
/// or 0. Two servers with different data must not show the same view.
uint32_t view_of_other_promotion(const ShardServers& servers, cluster::BackendSerial chosen) {
  const cluster::Shard& shard = servers.shard();
  const auto may_be_promoted = [&](const cluster::ShardServer& one) {
    const ServerState* seen = servers.seen(one.backend);
    return one.backend != chosen &&
           (seen == nullptr || !seen->is_replica || seen->run_id != one.run_id);
  };
  const auto is_candidate_with_view = [&](const cluster::ShardReplica& one) {
    return is_candidate(one) && may_be_promoted(one.server);
  };
  const auto is_removed_with_view = [&](const cluster::ManagedServer& one) {
    return servers.state_of(one.server.backend) == cluster::BackendState::kRemoved &&
           may_be_promoted(one.server);
  };
  const bool may_have = std::ranges::any_of(shard.replicas, is_candidate_with_view) ||
                        std::ranges::any_of(shard.managed, is_removed_with_view);
  return may_have && shard.sequence_since != 0 ? shard.view + 1 : 0;
}

/// Returns true if no voter reaches the primary, and no replica can replace it. `min_up` may keep
/// such a primary from being ejected.
bool is_last_copy_gone(const ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const PollStatus& poll_status = servers.poll_status(shard.primary.backend);
  const auto could_replace = [&](const cluster::ShardReplica& replica) {
    const PollStatus& known = servers.poll_status(replica.server.backend);
    return is_candidate(replica) && !known.miss &&
           (!known.seen || known.seen->run_id == replica.server.run_id);
  };
  return shard.mark_key && poll_status.miss && !servers.answers_others(shard.primary.backend) &&
         poll_status.silent_from <= servers.now() - kUntilPrimaryIsGone &&
         std::ranges::none_of(shard.replicas, could_replace);
}

/// The map must not show a failover that cannot come: an operator may have to give the data up.
void drop_restarted(ShardServers& servers, LogicalTime began) {
  for (const cluster::ShardReplica& replica : servers.shard().replicas) {
    const ServerState* seen = servers.seen(replica.server.backend, began);
    if (seen != nullptr && is_candidate(replica) && !seen->is_loading &&
        seen->run_id != replica.server.run_id) {
      return drop_replica(servers, replica.server.backend);
    }
  }
}

/// A server that an operator has given up in vain counts again at the next failure.
void forget_given_up(ShardServers& servers) {
  if (servers.shard().given_up.empty() || servers.sound_primary() == nullptr) return;
  cluster::Shard next = servers.shard();
  next.given_up.clear();
  servers.propose(std::move(next));
}

}  // namespace

bool is_candidate(const cluster::ShardReplica& replica) {
  return replica.stage == cluster::ReplicaStage::kInSync ||
         mutated(cluster::ShardMutation::kPromoteJoiningReplica);
}

bool can_become_primary(const ShardServers& servers, const cluster::ShardReplica& replica,
                        const ServerState& seen) {
  if (seen.run_id != replica.server.run_id && !mutated(cluster::ShardMutation::kIgnoreProcess))
    return false;
  if (seen.is_loading || seen.hides_view || seen.is_foreign) return false;
  if (mutated(cluster::ShardMutation::kPromoteFlushedReplica)) return true;
  if (replica.stage == cluster::ReplicaStage::kInSync && !shares_history(servers.shard(), seen))
    return false;
  if (seen.view != 0) return seen.view >= servers.shard().since;
  // Eviction has taken the key, unless a full resync has emptied the server: that resets the
  // offset.
  return seen.offset > 1 &&
         seen.offset >= servers.poll_status(replica.server.backend).linked_offset;
}

void promote(ShardServers& servers, cluster::BackendSerial backend, const ServerState& seen) {
  uint32_t view = servers.shard().view;
  if (!seen.is_replica && seen.view > view) {
    // An adopted server must lose the claim of its former cluster before the map names it.
    if (!seen.first_error.empty() || !is_of_others(servers.map(), seen.settings.claim))
      return propose_primary_term(servers, backend, seen, seen.view);
    view = seen.view;
  }
  // A view that cannot be read would be written again without end.
  if ((!seen.is_replica && seen.hides_view) || !servers.clear(backend)) return;
  // A replica refuses to queue a write, so these are two commands.
  servers.command(backend,
                  seen.is_replica ? ServerAction{Detach{}}
                                  : ServerAction{WriteView{servers.mark(view + 1, view + 1)}},
                  /*promotes=*/true);
}

bool Promotion::step(ShardServers& servers) {
  election_.forget_refusals();
  switch (next_state(servers)) {
    case State::kServing:
      unverified_servers_.step(servers);
      forget_given_up(servers);
      return false;
    case State::kOpening: open_shard(servers, election_); return true;
    case State::kChoosing: return true;
    case State::kPromoting: {
      const PollStatus& poll_status = servers.poll_status(chosen_->backend);
      if (servers.shard().view < used_view_) {
        cluster::Shard next = servers.shard();
        next.view = used_view_;
        servers.propose(std::move(next));
      } else if (poll_status.seen)
        promote(servers, chosen_->backend, *poll_status.seen);
      // A server that refuses its promotion must not keep the shard from going on with its primary.
      return is_lost_ || poll_status.refusal.empty();
    }
    case State::kBlocked: break;
    case State::kAwaitingPrimary: drop_restarted(servers, election_.began()); break;
    case State::kUnclean: elect_unclean(servers, election_, is_demoted_); break;
  }
  return is_lost_;
}

Promotion::State Promotion::next_state(ShardServers& servers) {
  if (keeps_chosen(servers)) return State::kPromoting;
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial primary = shard.primary.backend;
  const bool was_lost = std::exchange(is_lost_, is_primary_lost(servers));
  if (!is_lost_ && servers.state_of(primary) != cluster::BackendState::kEjected &&
      !is_last_copy_gone(servers) && !has_forgotten_primary_term(servers) &&
      !is_waiting_in_vain(servers)) {
    election_ = {};
    return State::kServing;
  }
  // A replica may have got further writes between its last poll and the primary's restart.
  const bool needs_new_polls =
      is_lost_ && !was_lost && shard.mark_key && std::ranges::none_of(shard.replicas, is_candidate);
  if (election_.began() == 0 || needs_new_polls || election_.is_outdated(servers))
    election_.begin(servers);
  if (!shard.is_open()) return State::kOpening;
  if (!is_lost_ || !mutated(cluster::ShardMutation::kRestartedPrimaryStays)) {
    if (const std::optional<State> state = choose_replica(servers)) return *state;
  }
  const PollStatus& poll_status = servers.poll_status(primary);
  if (poll_status.miss) {
    election_.wait_for(servers, primary, "does not answer, and no replica is in sync");
    election_.wait_for_all(servers);
    return is_given_up(shard, primary) || is_waiting_in_vain(servers) ? State::kUnclean
                                                                      : State::kAwaitingPrimary;
  }
  if (poll_status.seen && poll_status.seen->is_foreign) return State::kAwaitingPrimary;
  return is_lost_ ? State::kUnclean : State::kBlocked;
}

bool Promotion::is_primary_lost(const ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const PollStatus& poll_status = servers.poll_status(shard.primary.backend);
  if (const auto& seen = poll_status.seen) {
    // A primary takes a new replication id when its first replica comes, and shows no former one.
    const bool had_other_stream =
        shard.mark_key && !shard.replid.empty() && !seen->former_replid.empty();
    const bool has_left_stream =
        !shares_history(shard, *seen) &&
        (had_other_stream || std::ranges::any_of(shard.replicas, is_candidate));
    const bool has_foreign_data = !seen->is_loading && seen->view < shard.since && has_left_stream;
    is_demoted_ = seen->is_replica || seen->is_foreign || has_foreign_data;
  }
  const bool has_restarted =
      !poll_status.run_id.empty() && poll_status.run_id != shard.primary.run_id;
  return shard.primary.run_id.empty() || has_restarted || is_demoted_ ||
         shard.has_pending_rollback();
}

bool Promotion::keeps_chosen(const ShardServers& servers) {
  if (!chosen_) return false;
  const PollStatus& poll_status = servers.poll_status(chosen_->backend);
  const cluster::ShardReplica* replica = servers.shard().find_replica(chosen_->backend);
  const bool is_fit =
      replica != nullptr && replica->server == *chosen_ && is_candidate(*replica) &&
      !poll_status.miss && poll_status.refusal.empty() &&
      servers.state_of(chosen_->backend) != cluster::BackendState::kEjected &&
      (!poll_status.seen || can_become_primary(servers, *replica, *poll_status.seen));
  if (!is_fit) chosen_.reset();
  return is_fit;
}

std::optional<Promotion::State> Promotion::choose_replica(ShardServers& servers) {
  const bool has_time = election_.has_time(servers);
  const cluster::ShardReplica* best = nullptr;
  bool is_blocked = false;
  bool must_wait = false;
  for (const cluster::ShardReplica& replica : servers.shard().replicas) {
    if (!is_candidate(replica)) continue;
    const cluster::BackendSerial backend = replica.server.backend;
    const PollStatus& poll_status = servers.poll_status(backend);
    const ServerState* seen = servers.seen(backend, election_.began());
    if (poll_status.asked < election_.began() || (seen == nullptr && !poll_status.miss)) {
      servers.hurry(backend);
      must_wait = must_wait || has_time;
    } else if (seen == nullptr) {
      if (poll_status.miss == Miss::kRefused || is_given_up(servers.shard(), backend)) continue;
      election_.wait_for(servers, backend,
                         "has the newest data of its shard, but does not answer: the shard waits "
                         "until it does, or until it is removed");
      election_.wait_for_all(servers);
    } else if (seen->run_id == replica.server.run_id && (seen->is_loading || seen->hides_view)) {
      // It shows its data soon.
    } else if (!can_become_primary(servers, replica, *seen) || !has_priority(*seen)) {
      continue;
    } else if (servers.state_of(backend) == cluster::BackendState::kEjected) {
      election_.block(backend, "has the newest data of its shard, but is ejected");
    } else if (auto words = refusal_for_promotion(*seen)) {
      election_.block(backend, *std::move(words));
    } else {
      must_wait = must_wait || (has_time && !has_stable_offset(servers, backend, *seen));
      if (best == nullptr || is_better(servers, backend, best->server.backend)) best = &replica;
      continue;
    }
    is_blocked = true;
  }
  if (must_wait) return State::kChoosing;
  if (best == nullptr) return is_blocked ? std::optional(State::kBlocked) : std::nullopt;
  election_.forget_refusals();
  chosen_ = best->server;
  if (std::exchange(last_chosen_, chosen_->backend) != chosen_->backend)
    used_view_ = view_of_other_promotion(servers, chosen_->backend);
  return State::kPromoting;
}

}  // namespace quorate::failover
