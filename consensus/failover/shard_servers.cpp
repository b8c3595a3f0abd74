#include "consensus/failover/shard_servers.h"

#include <algorithm>
#include <utility>

#include "consensus/base/pacing.h"
#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/mark_judgment.h"

namespace quorate::failover {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kBetweenPolls{100};
/// Keeps the leader of steady shards at 333 polls a second.
constexpr milliseconds kTimePerSteadyPoll{3};
constexpr milliseconds kUntilSteady{2'000};
/// The least time between polls of a server that fails them at once.
constexpr milliseconds kAfterFailedPoll{20};
constexpr milliseconds kAfterFailedProposal{20};
constexpr milliseconds kAfterRefusedCommand{1'000};
constexpr milliseconds kRefusalIsNews{5'000};

/// Returns nullopt if the action leaves the server's claim as it is.
std::optional<cluster::Claim> claim_after(const cluster::ClusterMap& map,
                                          const cluster::Shard& shard, const ServerState& seen,
                                          const ServerAction& action) {
  const auto* write = std::get_if<WriteView>(&action);
  if (write != nullptr && write->mark.origin) return claim_of(map, write->mark.view);
  if (std::holds_alternative<ReplicaOf>(action)) return claim_of(map, 0);
  if (std::holds_alternative<Release>(action)) return cluster::Claim();
  // This tells the leader's REPLICAOF NO ONE from an operator's.
  const uint32_t view = std::min(seen.view, shard.view);
  if (std::holds_alternative<Detach>(action) && view > seen.settings.claim.view)
    return claim_of(map, view);
  return std::nullopt;
}

}  // namespace

void ShardServers::open(const cluster::ClusterMap& map, const cluster::Pool& pool,
                        const cluster::Shard& shard, base::Instant now, Failover::Output& output) {
  map_ = &map;
  pool_ = &pool;
  shard_ = &shard;
  output_ = &output;
  now_ = now;
  const bool is_new_map = std::exchange(matched_, map.index) != map.index;
  if (is_new_map) match_servers();
  const cluster::Claim of_primary = claim_of_primary(shard);
  const bool is_new_claim = std::exchange(judged_claim_, of_primary) != of_primary;
  for (auto& [backend, entry] : entries_) {
    if (now - entry.poll_status.refused_at >= kRefusalIsNews) entry.poll_status.refusal.clear();
    const bool is_new_answer = !std::exchange(entry.is_judged, true);
    if (entry.poll_status.seen && (is_new_map || is_new_claim || is_new_answer))
      judge_mark(map, pool, shard, backend, of_primary, *entry.poll_status.seen);
  }
}

void ShardServers::match_servers() {
  std::map<cluster::BackendSerial, std::string_view> wanted;
  backends_.clear();
  for (const cluster::Backend* server : cluster::servers_of(*map_, *pool_, *shard_)) {
    backends_.push_back(server->serial);
    const bool is_primary = server->serial == shard_->primary.backend;
    if (cluster::has_shard_replicas(pool_->spec.consistency) || (is_primary && shard_->is_open())) {
      wanted.emplace(server->serial, server->spec.address);
    }
  }
  for (const cluster::ManagedServer& one : shard_->managed)
    wanted.emplace(one.server.backend, one.address);
  std::erase_if(entries_, [&](const auto& entry) {
    if (wanted.contains(entry.first)) return false;
    output_->finished.push_back(entry.first);
    return true;
  });
  for (const auto& [backend, address] : wanted) {
    Entry& entry = entries_[backend];
    if (entry.address != address) entry = {.address = std::string(address)};
  }
}

bool ShardServers::notice_primary_term() {
  if (shard_->since == since_ && shard_->primary == primary_) return false;
  since_ = shard_->since;
  primary_ = shard_->primary;
  primary_term_seen_ = tick();
  primary_term_seen_at_ = now_;
  for (auto& [backend, entry] : entries_) {
    entry.poll_status = {};
    entry.poll_at = now_;
  }
  return true;
}

bool ShardServers::may_decide() const {
  return proposal_ == 0 && shard_->index > outdated_index_ && now_ >= rest_until_;
}

bool ShardServers::is_steady() const {
  const ServerState* primary = sound_primary();
  if (!may_decide() || primary == nullptr || primary->view != shard_->view || shard_->is_fencing ||
      shard_->failover_target != cluster::BackendSerial{}) {
    return false;
  }
  return std::ranges::all_of(entries_, [this](const auto& one) {
    const auto& [backend, entry] = one;
    const PollStatus& known = entry.poll_status;
    if (state_of(backend) != cluster::BackendState::kUp || !known.seen || !known.refusal.empty() ||
        known.silent_from <= now_ - kBetweenPolls) {
      return false;
    }
    // The voters' health checks find a restart before the next poll does.
    const std::string& run_id = map_->backends.at(backend).run_id;
    if (!run_id.empty() && run_id != known.run_id) return false;
    const cluster::ShardReplica* replica = shard_->find_replica(backend);
    return backend == shard_->primary.backend ||
           (replica != nullptr && replica->stage == cluster::ReplicaStage::kInSync &&
            known.seen->is_linked);
  });
}

base::Instant ShardServers::close(size_t servers_in_cluster) {
  if (proposal_ == 0 && shard_->index > outdated_index_) pinned_ = {};
  if (std::exchange(steady_index_, shard_->index) != shard_->index || !is_steady())
    steady_from_ = now_;
  const base::Duration longer = base::paced(kBetweenPolls, servers_in_cluster, kTimePerSteadyPoll);
  const bool is_slow = longer > kBetweenPolls && now_ - steady_from_ >= kUntilSteady;
  base::Instant wake = now_ + (is_slow ? longer : kBetweenPolls);
  if (rest_until_ > now_) wake = std::min(wake, rest_until_);
  for (auto& [backend, entry] : entries_) {
    if (entry.request == 0 && backend != pinned_) {
      const base::Instant answered = entry.poll_status.answered_at;
      const bool is_hurried = entry.poll_at < answered + kBetweenPolls;
      const base::Instant due =
          is_slow && !is_hurried ? base::end_of_batch(answered + longer) : entry.poll_at;
      if (due <= now_) {
        poll(backend, entry);
      } else {
        wake = std::min(wake, due);
      }
    }
    if (entry.request != 0) wake = std::min(wake, now_ + kBetweenPolls);
  }
  return wake;
}

void ShardServers::finish(Failover::Output& output) const {
  for (const auto& [backend, entry] : entries_) output.finished.push_back(backend);
}

void ShardServers::poll(cluster::BackendSerial backend, Entry& entry) {
  // A primary in a switchover holds PUBLISH back, and the whole poll with it.
  const bool publishes = backend == shard_->primary.backend && !shard_->replicas.empty() &&
                         shard_->failover_target == cluster::BackendSerial{} &&
                         sound_primary() != nullptr &&
                         state_of(backend) != cluster::BackendState::kEjected;
  const cluster::ShardReplica* replica = shard_->find_replica(backend);
  const bool counts_writes =
      backend == shard_->primary.backend
          ? !shard_->is_open() || state_of(backend) == cluster::BackendState::kDraining
          : replica == nullptr || replica->stage == cluster::ReplicaStage::kAwaited ||
                !(entry.poll_status.seen && entry.poll_status.seen->is_replica);
  entry.request = tick();
  entry.request_at = now_;
  entry.action.reset();
  entry.is_confirmed = false;
  entry.poll_status.silent_from = std::min(entry.poll_status.silent_from, now_);
  output_->requests.push_back(
      {{number_, entry.request},
       pool_->serial,
       backend,
       entry.address,
       Poll{publishes, std::exchange(entry.prompts, false), counts_writes, entry.fence,
            entry.fence != 0 && backend != shard_->primary.backend &&
                !mutated(cluster::ShardMutation::kOldConnectionsStay)}});
  entry.fence = 0;
}

// ---- Answers.

std::map<cluster::BackendSerial, ShardServers::Entry>::iterator ShardServers::find_request(
    LogicalTime request) {
  const auto found = std::ranges::find_if(
      entries_, [&](const auto& entry) { return entry.second.request == request; });
  if (found == entries_.end()) return found;
  found->second.request = 0;
  return request > primary_term_seen_ ? found : entries_.end();
}

void ShardServers::on_connected(LogicalTime request) {
  for (auto& [backend, entry] : entries_) {
    if (entry.request == request) entry.connected = tick();
  }
}

cluster::BackendSerial ShardServers::on_poll_reply(LogicalTime request, ServerState server_state,
                                                   base::Instant now) {
  const auto found = find_request(request);
  if (found == entries_.end()) return {};
  Entry& entry = found->second;
  PollStatus& poll_status = entry.poll_status;
  if (server_state.run_id != poll_status.run_id) {
    const LogicalTime restarted = poll_status.run_id.empty() ? 0 : tick();
    poll_status = {.run_id = server_state.run_id, .restarted = restarted, .moved_at = now};
  }
  if (std::exchange(poll_status.offset, server_state.offset) != server_state.offset)
    poll_status.moved_at = now;
  if (server_state.is_linked) poll_status.linked_offset = server_state.offset;
  poll_status.switching_from =
      server_state.is_switching_over ? std::min(poll_status.switching_from, now) : base::kNever;
  poll_status.silent_from = base::kNever;
  poll_status.claim = server_state.settings.claim;
  poll_status.seen = std::move(server_state);
  entry.is_judged = false;
  poll_status.miss.reset();
  poll_status.asked = request;
  poll_status.asked_at = entry.request_at;
  poll_status.answered_at = now;
  entry.poll_at = now + kBetweenPolls;
  return found->first;
}

bool ShardServers::answer_same_voter(cluster::BackendSerial one,
                                     cluster::BackendSerial other) const {
  if (!answers_others(one) || !answers_others(other)) return false;
  const std::vector<raft::MemberId>& voters = answering_others_.at(one);
  return std::ranges::find_first_of(voters, answering_others_.at(other)) != voters.end();
}

void ShardServers::on_poll_failed(LogicalTime request, Miss miss, std::string_view why,
                                  base::Instant now) {
  const auto found = find_request(request);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  PollStatus& poll_status = entry.poll_status;
  // A connection that was lost says little, so the second try comes at once.
  entry.poll_at = poll_status.miss ? now + kBetweenPolls : now;
  poll_status.seen.reset();
  poll_status.miss = miss;
  poll_status.why_missed = why;
  poll_status.asked = request;
  poll_status.asked_at = entry.request_at;
  poll_status.answered_at = now;
}

void ShardServers::on_command_end(LogicalTime request, CommandEnd end, std::string_view error,
                                  base::Instant now) {
  const auto found = find_request(request);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  if (!entry.action) return;
  if (end == CommandEnd::kDone) {
    entry.done.at(*entry.action) = request;
    if (entry.poll_status.refused_action == *entry.action) entry.poll_status.refusal.clear();
  } else if (end == CommandEnd::kRefused) {
    entry.poll_status.refusal = error.empty() ? "an error" : error.substr(0, 160);
    entry.poll_status.refused_action = *entry.action;
    entry.poll_status.refused_at = now;
  }
}

void ShardServers::on_proposal_end(LogicalTime proposal, bool is_applied, base::Instant now) {
  if (proposal != proposal_) return;
  proposal_ = 0;
  if (!is_applied) {
    rest_until_ = now + kAfterFailedProposal;
    return;
  }
  applied_ = proposal;
  outdated_index_ = proposed_index_;
  if (const auto entry = entries_.find(pinned_); entry != entries_.end())
    entry->second.is_confirmed = true;
}

// ---- For the parts that decide.

cluster::BackendState ShardServers::state_of(cluster::BackendSerial backend) const {
  const auto found = map_->backends.find(backend);
  if (found == map_->backends.end()) return cluster::BackendState::kRemoved;
  const cluster::BackendState state = found->second.state;
  // Until the primary has saved, the files of a replica may be the only ones with some keys.
  const bool drains = pool_->spec.is_becoming_none && backend != shard_->primary.backend &&
                      (shard_->find_replica(backend) == nullptr ||
                       !map_->backends.at(shard_->primary.backend).saves.is_pending());
  return drains && state == cluster::BackendState::kUp ? cluster::BackendState::kDraining : state;
}

const PollStatus& ShardServers::poll_status(cluster::BackendSerial backend) const {
  static const PollStatus nothing;
  const auto found = entries_.find(backend);
  return found == entries_.end() ? nothing : found->second.poll_status;
}

cluster::Claim ShardServers::claim_of_primary(const cluster::Shard& shard) const {
  const PollStatus& known = poll_status(shard.primary.backend);
  return known.run_id == shard.primary.run_id ? known.claim : cluster::Claim();
}

const ServerState* ShardServers::seen(cluster::BackendSerial backend, LogicalTime after) const {
  const PollStatus& known = poll_status(backend);
  return known.seen && known.asked > after ? &*known.seen : nullptr;
}

const ServerState* ShardServers::sound_primary(LogicalTime after) const {
  const ServerState* primary = seen(primary_.backend, after);
  const bool is_sound = primary != nullptr && primary->run_id == primary_.run_id &&
                        !primary->is_replica && !primary->is_loading &&
                        !primary->is_switching_over && !primary->is_foreign;
  return is_sound ? primary : nullptr;
}

void ShardServers::hurry(cluster::BackendSerial backend, base::Duration pause) {
  const auto found = entries_.find(backend);
  if (found == entries_.end() || found->second.request != 0) return;
  Entry& entry = found->second;
  if (entry.poll_status.miss) pause = std::max<base::Duration>(pause, kAfterFailedPoll);
  entry.poll_at = std::min(entry.poll_at, entry.poll_status.answered_at + pause);
}

void ShardServers::prompt(cluster::BackendSerial backend) {
  if (const auto found = entries_.find(backend); found != entries_.end())
    found->second.prompts = true;
}

bool ShardServers::list_clients(cluster::BackendSerial backend, uint32_t fence) {
  const auto found = entries_.find(backend);
  if (found == entries_.end() || found->second.request != 0) return false;
  found->second.fence = fence;
  hurry(backend);
  return true;
}

cluster::DataMark ShardServers::mark(uint32_t view, uint32_t fence) const {
  return with_mac({view, fence, {map_->cluster, pool_->serial, pool_->spec.name, shard_->name}},
                  map_->generation, shard_->mark_key);
}

bool ShardServers::can_send(cluster::BackendSerial backend, const Entry& entry,
                            bool stops_writes) const {
  return entry.request == 0 && entry.poll_status.seen && !entry.poll_status.seen->is_foreign &&
         proposal_ == 0 &&
         (stops_writes || !cluster::has_unread_writes(*pool_, {backend, entry.poll_status.run_id}));
}

bool ShardServers::clear(cluster::BackendSerial backend) {
  const auto found = entries_.find(backend);
  const ServerState* server_state = seen(backend);
  if (server_state == nullptr || !can_send(backend, found->second)) return false;
  const uint32_t view = server_state->view;
  const bool is_older = view != 0 && std::max(view, server_state->mark.fence) <= shard_->view;
  if (is_older || found->second.is_confirmed) return true;
  if (mutated(view == 0 ? cluster::ShardMutation::kRewriteViewAtOnce
                        : cluster::ShardMutation::kCommandWithoutCondition)) {
    return true;
  }
  // A server that refuses its commands must not fill the log.
  const PollStatus& known = found->second.poll_status;
  if (!known.refusal.empty() && now_ - known.refused_at < kAfterRefusedCommand) return false;
  cluster::Shard next = *shard_;
  if (next.is_open()) next.view = std::max(next.view, view);
  // The missing key may have held the next view, from a leader that died before its commit.
  if (view == 0 && next.is_open() && server_state == sound_primary()) ++next.view;
  propose(std::move(next));
  pinned_ = backend;
  return false;
}

bool ShardServers::is_confirmed(cluster::BackendSerial backend) const {
  const auto found = entries_.find(backend);
  return found != entries_.end() && found->second.is_confirmed;
}

bool ShardServers::confirm_leadership(cluster::BackendSerial backend) {
  const auto found = entries_.find(backend);
  if (found == entries_.end() || !can_send(backend, found->second)) return false;
  if (found->second.is_confirmed) return true;
  const PollStatus& known = found->second.poll_status;
  if (!known.refusal.empty() && now_ - known.refused_at < kAfterRefusedCommand) return false;
  propose(*shard_);
  pinned_ = backend;
  return false;
}

LogicalTime ShardServers::command(cluster::BackendSerial backend, const ServerAction& action,
                                  bool promotes) {
  const ServerState* server_state = seen(backend);
  if (server_state == nullptr) return 0;
  Entry& entry = entries_.at(backend);
  PollStatus& known = entry.poll_status;
  const bool rests = !known.refusal.empty() && known.refused_action == action.index() &&
                     now_ - known.refused_at < kAfterRefusedCommand;
  const auto* set = std::get_if<SetLimits>(&action);
  const bool stops_writes = set != nullptr && set->limits.min_replicas == kNoWriteReplicas;
  if (rests || !can_send(backend, entry, stops_writes)) return 0;
  if (entry.connected > applied_ && !mutated(cluster::ShardMutation::kCommandOnNewConnection)) {
    propose(*shard_);
    return 0;
  }

  ServerCommand command{action};
  // A former primary that is promoted before its fence is complete: see fencing.h.
  const cluster::ManagedServer* managed = shard_->find_managed(backend);
  // The change in which an operator has named the server has ended that fence.
  const bool is_named = shard_->primary == cluster::ShardServer{backend} && shard_->is_fencing;
  command.kills_clients = promotes && managed != nullptr && (managed->fence != 0 || is_named) &&
                          managed->server.run_id == server_state->run_id &&
                          !mutated(cluster::ShardMutation::kInSyncBeforeFence);
  if (server_state->first_error.empty() && is_conditional(action)) {
    command.max_memory = server_state->settings.max_memory;
    if (std::holds_alternative<WriteView>(action)) {
      command.min_replicas = server_state->settings.limits.min_replicas;
    }
    // The primary of a pool that has become `none` is still the cluster's.
    const bool stays = std::holds_alternative<Release>(action) &&
                       backend == shard_->primary.backend &&
                       state_of(backend) != cluster::BackendState::kRemoved;
    // Before cluster version 4, this removes the claim of a lost cluster.
    if ((shard_->mark_key || server_state->settings.claim) && !stays)
      command.claim = claim_after(*map_, *shard_, *server_state, action);
  }
  known.seen.reset();
  entry.request = tick();
  entry.action = action.index();
  entry.is_confirmed = false;
  entry.poll_at = now_;
  output_->requests.push_back(
      {{number_, entry.request}, pool_->serial, backend, entry.address, command});
  return entry.request;
}

bool ShardServers::is_done(cluster::BackendSerial backend, LogicalTime command) const {
  const auto found = entries_.find(backend);
  return command != 0 && found != entries_.end() &&
         std::ranges::contains(found->second.done, command);
}

void ShardServers::propose(cluster::Shard next) {
  if (proposal_ != 0) return;
  proposal_ = tick();
  proposed_index_ = next.index;
  pinned_ = {};
  output_->proposals.push_back({{number_, proposal_}, {pool_->serial, std::move(next)}});
}

}  // namespace quorate::failover
