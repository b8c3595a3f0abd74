#include "proxy/relay/shards/replica_acks.h"

#include <algorithm>
#include <string_view>

#include "consensus/base/text.h"
#include "consensus/cluster/shard.h"
#include "proxy/relay/shards/ack_messages.h"
#include "proxy/relay/shards/waiting_replies.h"

namespace quorate::relay {

using link::Link;
using link::Pending;
using link::PendingKind;
using link::ReplyPiece;

namespace {

/// The waiting replies of all shards and workers take at most max_memory divided by this.
constexpr size_t kWaitingDivisor = 8;

/// Returns true if the reply tells nothing about the data. A server that sends one of these errors
/// would refuse the round, too.
bool tells_no_data(const Pending& pending, std::string_view reply) {
  if (pending.runs_script) return false;
  if (reply.starts_with('-')) {
    return reply.starts_with("-BUSY ") || reply.starts_with("-UNKILLABLE ") ||
           reply.starts_with("-LOADING ");
  }
  return !pending.is_write && (reply == "+QUEUED\r\n" || reply == "+OK\r\n");
}

/// The replies of several shards arrive in any order, so the later slot is kept.
void note_waiting(Session& session, uint32_t slot) {
  uint32_t& last = session.last_waiting_slot;
  if (!session.slots.is_open(last) || static_cast<int32_t>(slot - last) > 0) last = slot;
}

}  // namespace

// --- replies ---

bool ReplicaAcks::concerns(const Pending& pending, const PoolPlan& plan) const {
  const bool reaches_client =
      pending.kind == PendingKind::kClient || (pending.kind == PendingKind::kReceiver &&
                                               core_.receivers[pending.receiver].serves_clients());
  return reaches_client && AckTracker::must_wait(pending.is_write, plan.reads_early);
}

bool ReplicaAcks::takes(Link& link, const ReplyPiece& piece) {
  const Pending& pending = link.pendings().front();
  const PoolPlan& plan = *core_.backends.pool_of(link).plan;
  if (!piece.last || link.redis.is_carry_acked || !concerns(pending, plan)) return false;
  if (piece.first && tells_no_data(pending, piece.view())) return false;
  Session* session =
      link.is_lent() ? core_.clients.find_live(link.owner) : core_.joins.session_of(pending);
  if (session == nullptr) return false;
  if (pending.needs_no_acks) [[unlikely]] {
    // A failover may send a waiting read again, unless it knows of a later write.
    // If a reload has removed the last rule, note_waiting() may have missed that read.
    const bool may_follow_read =
        !plan.has_other_consistency || session->slots.is_open(session->last_waiting_slot);
    if (!pending.is_write || !may_follow_read) return false;
  } else if (plan.has_other_consistency) [[unlikely]] {
    if (const auto slot = core_.joins.slot_of(pending)) note_waiting(*session, *slot);
  }

  const Server& server = servers_[link.backend()];
  if (link.opening() > server.demoted_at) {
    if (server.is_primary) [[likely]] {
      if (server.shard->awaits_first_promotion()) [[unlikely]]
        return false;
      list(*server.shard);
      server.shard->hold(link, *session, piece);
      return true;
    }
    // The server is a replica, or its shard has left the pool.
    const link::Backend& backend = core_.backends.of(link);
    const bool is_read_of_replica =
        !pending.is_write && (plan.reads_from_replicas || core_.backends.is_replica(backend));
    if (is_read_of_replica || backend.removed()) return false;
  }
  // No replica will confirm a former primary. Only this request ends, because the server may still
  // refuse the later ones, which are then certainly not executed.
  WaitingReplies unconfirmed(core_);
  unconfirmed.set_primary(core_.backends.of(link), limits::kWaitingReplyBytes);
  unconfirmed.hold(link, *session, piece, 0);
  if (ShardAcks* shard = settler_of(link)) shard->take_late(unconfirmed);
  unconfirmed.lose();
  return true;
}

ShardAcks* ReplicaAcks::settler_of(const Link& link) const {
  ShardAcks* shard = servers_[link.backend()].shard;
  return shard != nullptr && shard->former_primary() == &core_.backends.of(link) ? shard : nullptr;
}

ShardAcks* ReplicaAcks::sender_of(cluster::BackendId backend, const Pending& pending) {
  ShardAcks* shard = servers_[backend].shard;
  if (shard == nullptr || shard->serial() != pending.detail) return nullptr;
  list(*shard);
  return shard;
}

void ReplicaAcks::on_reply(Link& link, Pending& pending, const ReplyPiece& piece) {
  if (!piece.last) return;
  // A busy server refuses a marker, and may then execute the writes behind it.
  if (pending.opcode == kMarkerOpcode &&
      (piece.view().starts_with(':') || mutated(SettlementMutation::kRefusedMarkerCounts)))
    link.redis.last_marker = link.front_position();
  if (ShardAcks* shard = sender_of(link.backend(), pending)) {
    shard->on_answer(&link, pending, piece.first ? piece.view() : std::string_view());
  }
}

void ReplicaAcks::on_no_reply(link::Backend& backend, const Pending& pending, RequestEnd) {
  if (ShardAcks* shard = sender_of(backend.number(), pending))
    shard->on_answer(nullptr, pending, {});
}

bool ReplicaAcks::on_push(Link& link, const ReplyPiece& piece) {
  if (link.kind() != link::LinkKind::kAcks) return false;
  if (ShardAcks* shard = servers_[link.backend()].shard) {
    list(*shard);
    shard->on_feed_reply(link, piece.whole() ? piece.view() : std::string_view());
  }
  return true;
}

void ReplicaAcks::take_requests(Link& link, LinkLoss loss) {
  // No server executes an incomplete upload, so the new primary may get it in any mode.
  if (core_.primaries.has_other_primary(core_.backends.of(link)))
    core_.uploads.dispatch_again(link);
  if (link.backend() >= servers_.size()) return;
  if (link.kind() != link::LinkKind::kMain && !link.is_lent()) return;
  const Server& server = servers_[link.backend()];
  const bool is_current = server.is_primary && link.opening() > server.demoted_at;
  if (!is_current && settler_of(link) == nullptr) return;
  server.shard->take_requests(link, loss);
  list(*server.shard);
}

void ReplicaAcks::on_link_closing(const Link& link, LinkLoss loss) {
  ShardAcks* shard = link.backend() < servers_.size() ? servers_[link.backend()].shard : nullptr;
  if (shard == nullptr) return;
  shard->on_link_closing(link, loss);
  list(*shard);
}

void ReplicaAcks::on_time() {
  for (auto& [name, shard] : shards_) {
    if (shard.on_time()) list(shard);
  }
}

std::vector<WorkerReport::Writes> ReplicaAcks::writes() const {
  std::vector<WorkerReport::Writes> all;
  for (const auto& [name, shard] : shards_) {
    const SequenceTracker& sequence = shard.sequence();
    if (sequence.written().view != 0)
      all.push_back({name.first, name.second, sequence.written(), sequence.written_before()});
  }
  return all;
}

// --- the end of a turn ---

void ReplicaAcks::list(ShardAcks& shard) {
  if (!std::exchange(shard.listed, true)) listed_.push_back(&shard);
}

void ReplicaAcks::release() {
  // A delivery may list another shard, so the loop uses no iterator.
  for (size_t i = 0; i < listed_.size(); ++i) listed_[i]->release();
}

void ReplicaAcks::send_rounds() {
  for (Link* link : core_.turn.attention_links) {
    if (!link->redis.awaits_acks || !servers_[link->backend()].is_primary) continue;
    if (ShardAcks& own = *servers_[link->backend()].shard;
        own.primary().is_idle && !link->pendings().empty()) [[unlikely]] {
      own.end_idle_time();
      list(own);
    }
    if (!examine(*link) || link->is_lent() || !link->takes_requests()) continue;
    // A user's bytes could forge the answer to a round, and so release the replies of other users.
    if (link->user != link::kNoUser) continue;
    ShardAcks& shard = *servers_[link->backend()].shard;
    shard.on_commands(*link);
    list(shard);
  }
  while (!listed_.empty()) {
    ShardAcks& shard = *listed_.back();
    listed_.pop_back();
    shard.listed = false;
    shard.end_turn();
  }
  for (Link* link : core_.turn.attention_links) {
    if (link->redis.needs_end_marker) end_writes(*link);
  }
}

void ReplicaAcks::on_first_write(Link& link) {
  if (link.backend() >= servers_.size() || !servers_[link.backend()].is_primary) return;
  link.redis.needs_end_marker = true;
  if (!mutated(link.is_lent() ? SettlementMutation::kNoMarkerOnLentLink
                              : SettlementMutation::kNoFirstMarker))
    servers_[link.backend()].shard->send_marker(link);
}

void ReplicaAcks::end_writes(Link& link) {
  if (core_.uploads.uploader_of(link) != nullptr) return;  // a later turn completes the write
  link.redis.needs_end_marker = false;
  const Server& server = servers_[link.backend()];
  if (!server.is_primary || !link.takes_requests() || link.pendings().empty()) return;
  // A blocking command must stay the last request of its link.
  const Pending& last = link.pendings().back();
  if (!last.is_blocking && last.end <= link.requests().end()) server.shard->send_marker(link);
}

bool ReplicaAcks::examine(Link& link) {
  const PoolPlan& plan = *core_.backends.pool_of(link).plan;
  auto& pendings = link.pendings();
  const uint32_t fresh = link.pushed() - std::exchange(link.redis.examined, link.pushed());
  const bool is_by_key = plan.has_other_consistency;
  bool waits = false;
  for (uint32_t i = pendings.size() - std::min(fresh, pendings.size()); i < pendings.size(); ++i) {
    if (pendings[i].needs_no_acks || !concerns(pendings[i], plan)) continue;
    if (!is_by_key) return true;
    pendings[i].needs_no_acks = has_only_async_keys(link, i, plan);
    waits = waits || !pendings[i].needs_no_acks;
  }
  return waits;
}

bool ReplicaAcks::has_only_async_keys(Link& link, uint32_t index, const PoolPlan& plan) {
  const Pending& pending = link.pendings()[index];
  uint64_t begin = index == 0 ? link.front_begin() : link.pendings()[index - 1].end;
  const auto& markers = link.sync.in_flight;
  for (uint32_t i = markers.size(); i > 0 && markers[i - 1].end > begin; --i) {
    if (markers[i - 1].end < pending.end) begin = markers[i - 1].end;
  }
  const link::RequestQueue& requests = link.requests();
  const bool is_kept = !pending.is_upload && begin >= requests.kept() && begin < pending.end &&
                       pending.end <= requests.end();
  if (!is_kept || pending.end - begin > limits::kReadBytes) return false;
  scratch_.resize(static_cast<size_t>(pending.end - begin));
  requests.copy_out(begin, scratch_.size(), scratch_.data());
  return core_.dialects.of(link.flavor()).has_only_async_keys(plan, scratch_);
}

// --- the plan ---

void ReplicaAcks::on_plan() {
  const auto& pools = core_.pools.plan().pools;
  size_t count = 0;
  for (const auto& pool : pools) {
    if (pool != nullptr && pool->may_hold_replies()) count += pool->shards.size();
  }
  if (count == 0 && shards_.empty()) return;
  const size_t max_bytes =
      std::clamp(core_.memory.share(kWaitingDivisor) / std::max<size_t>(count, 1),
                 limits::kOutputHighWater, limits::kWaitingReplyBytes);
  servers_.resize(core_.backends.size());
  update_shards(max_bytes);

  for (Server& server : servers_) server = {.demoted_at = server.demoted_at};
  for (const auto& pool : pools) {
    if (pool == nullptr || !pool->may_hold_replies()) continue;
    for (const ShardPlan& plan : pool->shards) {
      auto found = shards_.find({pool->id, plan.name});
      if (found == shards_.end()) {
        std::string channel(cluster::kAckChannelPrefix);
        base::append_number(channel, secret_, 16);
        base::append_number(channel.append("."), ++last_serial_);
        found =
            shards_.try_emplace({pool->id, plan.name}, core_, *this, last_serial_, channel).first;
        found->second.adopt(plan, max_bytes);
      }
      ShardAcks& shard = found->second;
      servers_[plan.primary].shard = &shard;
      servers_[plan.primary].is_primary = true;
      for (const cluster::BackendId replica : plan.awaited) servers_[replica].shard = &shard;
      if (const link::Backend* former = shard.former_primary())
        servers_[former->number()].shard = &shard;
      if (!shard.primary().is_idle) shard.open_feeds();
      list(shard);
    }
  }
  core_.backends.for_each([this](link::Backend& backend) {
    const bool awaits = core_.pools[backend.pool()].plan->may_hold_replies();
    backend.for_each_link([awaits](Link& link) { link.redis.awaits_acks = awaits; });
  });
}

void ReplicaAcks::update_shards(size_t max_bytes) {
  for (auto entry = shards_.begin(); entry != shards_.end();) {
    const auto& [pool_id, name] = entry->first;
    ShardAcks& shard = entry->second;
    bool stays = false;
    if (const PoolPlan* pool = core_.pools.plan().find_pool(pool_id)) {
      const auto plan = std::ranges::find(pool->shards, name, &ShardPlan::name);
      if (plan != pool->shards.end()) {
        adopt(shard, *plan, max_bytes);
        stays = pool->may_hold_replies();
      }
    }
    if (stays) {
      ++entry;
      continue;
    }
    shard.close();
    for (Server& server : servers_) {
      if (server.shard == &shard) server = {.demoted_at = server.demoted_at};
    }
    std::erase(listed_, &shard);
    entry = shards_.erase(entry);
  }
}

void ReplicaAcks::adopt(ShardAcks& shard, const ShardPlan& plan, size_t max_bytes) {
  link::Backend& before = shard.primary();
  if (!shard.adopt(plan, max_bytes)) return;
  servers_[before.number()].demoted_at = core_.backends.last_opening();
  if (&before != &shard.primary()) return;
  // The server is primary again, so new commands would use the connections of its earlier term.
  for (Link* link : before.links()) core_.closer.give_up(*link);
}

}  // namespace quorate::relay
