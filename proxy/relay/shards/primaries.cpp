#include "proxy/relay/shards/primaries.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorate::relay {

using link::Backend;

namespace {

/// The longest time between two attempts of a waiting command. A new plan ends the wait at once.
constexpr std::chrono::milliseconds kLookForPrimary{50};
/// Enough for a replica to follow a new primary, and less than the timeouts of most clients.
constexpr base::Duration kWaitForCopies = std::chrono::seconds(2);

}  // namespace

void Primaries::adopt(const PoolPlan* before, const PoolPlan& plan, Changes& changes) {
  servers_.resize(backends_.size());
  if (plan.protocol != cluster::Protocol::kRedis) return adopt_cache(before, plan);
  for (size_t place = 0; before != nullptr && place < before->shards.size(); ++place) {
    const ShardPlan& old = before->shards[place];
    servers_[old.primary].has_failover_target = false;
    backends_[old.primary].set_switching_over(false);
    const auto shard = std::ranges::find(plan.shards, old.name, &ShardPlan::name);
    if (shard == plan.shards.end()) continue;
    if (shard->primary != old.primary) {
      move(old, shard->primary, changes);
    } else if (shard->since != old.since && backends_[old.primary].down()) {
      // The group has admitted a new process of the primary, which this worker has refused so far.
      servers_[old.primary].new_until = turn_.now() + plan.limits.wait_limit();
      servers_[old.primary].last_asked = {};
      turn_.wake_at(turn_.now());
    }
    if (shard->is_switching_over != old.is_switching_over) servers_[old.primary].last_asked = {};
    for (const cluster::BackendId reader : before->replicas[place]) {
      if (reader != shard->primary && !std::ranges::contains(shard->awaited, reader)) {
        changes.dropped.push_back(reader);
      }
    }
  }
  for (const ShardPlan& shard : plan.shards) {
    servers_[shard.primary].primary = shard.primary;
    servers_[shard.primary].has_failover_target = shard.has_failover_target;
    backends_[shard.primary].set_switching_over(shard.is_switching_over);
    for (const cluster::BackendId replica : shard.replicas)
      servers_[replica].primary = shard.primary;
  }
  adopt_copies(before, plan);
}

void Primaries::adopt_copies(const PoolPlan* before, const PoolPlan& plan) {
  for (size_t place = 0; before != nullptr && place < before->shards.size(); ++place) {
    const ShardPlan& old = before->shards[place];
    const auto shard = std::ranges::find(plan.shards, old.name, &ShardPlan::name);
    const bool goes_on = shard != plan.shards.end() && shard->lacks_copies &&
                         shard->primary == old.primary && shard->since == old.since;
    if (!goes_on) set_lacks_copies(backends_[old.primary], false);
  }
  for (const ShardPlan& shard : plan.shards) {
    Backend& primary = backends_[shard.primary];
    if (!shard.lacks_copies || primary.lacks_copies()) continue;
    set_lacks_copies(primary, true);
    servers_[shard.primary].refuses_from =
        turn_.now() + std::min(kWaitForCopies, plan.limits.wait_limit());
  }
}

void Primaries::set_lacks_copies(Backend& backend, bool lacks) {
  if (lacks == backend.lacks_copies()) return;
  backend.set_lacks_copies(lacks);
  lacking_ = lacks ? lacking_ + 1 : lacking_ - 1;
}

SendDecision Primaries::admit_write(const Backend& backend) {
  // A primary that is away gets no write anyway, and has a wait and an error of its own.
  if (!backend.lacks_copies() || !backend.available()) return {};
  if (turn_.now() >= servers_[backend.number()].refuses_from)
    return {.refusal = std::string(kTooFewCopies)};
  resume_soon();
  return {.pause = kLookForPrimary};
}

void Primaries::adopt_cache(const PoolPlan* before, const PoolPlan& plan) {
  for (size_t place = 0; before != nullptr && place < before->shards.size(); ++place) {
    servers_[before->shards[place].primary].is_cache_with_replica = false;
  }
  for (const ShardPlan& shard : plan.shards) {
    servers_[shard.primary].is_cache_with_replica =
        shard.has_failover_target && plan.has_shard_replicas();
  }
}

void Primaries::move(const ShardPlan& before, cluster::BackendId new_primary, Changes& changes) {
  for (Server& server : servers_) {
    if (server.primary == before.primary) server.primary = new_primary;
  }
  servers_[new_primary] = {.primary = new_primary,
                           .new_until = turn_.now() + backends_[new_primary].limits().wait_limit()};
  const Backend& former = backends_[before.primary];
  changes.moves.push_back({before.primary, before.is_switching_over && former.available()});
}

bool Primaries::waits_after_failure(const Backend& backend) {
  if (backend.is_paused()) return wait(backend);
  if (backend.number() < servers_.size() && servers_[backend.number()].fenced_at == turn_.now()) {
    resume_soon(turn_.now() + std::chrono::milliseconds(1));
    return true;
  }
  if (!is_in_shard(backend) || has_other_primary(backend)) return false;
  // A drill has failed this request alone, so no other primary will come.
  if (backend.request_fault() && backend.available()) return false;
  const Server& server = servers_[backend.number()];
  return (server.has_failover_target || turn_.now() < server.new_until) && wait(backend);
}

bool Primaries::wait(const Backend& backend) {
  Server& server = servers_[backend.number()];
  const base::Duration limit = backend.limits().wait_limit();
  // A pause without any waiting command separates two failures.
  const base::Instant last = std::exchange(server.last_asked, turn_.now());
  if (last == base::Instant{} || turn_.now() - last > limit + kLookForPrimary) {
    server.deadline = turn_.now() + limit;
  }
  if (turn_.now() >= server.deadline) return false;
  resume_soon();
  return true;
}

void Primaries::resume_soon(base::Instant latest) {
  resume_at_ = std::min({resume_at_, latest, turn_.now() + kLookForPrimary});
  turn_.wake_at(resume_at_);
}

void Primaries::schedule_soon(const Session& session) {
  stepping_.push_back(session.id);
  resume_soon();
}

void Primaries::update_pause(Backend& backend, const MigrationPlan& migration) {
  if (backend.newer_fence != 0 && (backend.newer_fence <= migration.fence || backend.removed())) {
    backend.newer_fence = 0;
    backend.last_refusal.clear();
    backend.end_backoff(turn_.now());
  }
  const bool pauses = migration.is_paused() || backend.newer_fence != 0;
  if (pauses == backend.is_paused()) return;
  backend.set_paused(pauses);
  servers_[backend.number()].last_asked = {};
}

void Primaries::on_ready(const Backend& backend) {
  if (!is_in_shard(backend) || backend.is_switching_over() || backend.is_paused()) return;
  if (std::exchange(servers_[backend.number()].last_asked, {}) != base::Instant{}) resume_all();
}

void Primaries::on_time() {
  if (turn_.now() >= resume_at_) return resume_all();
  if (resume_at_ != base::kNever) turn_.wake_at(resume_at_);
}

void Primaries::resume_all() {
  if (std::exchange(resume_at_, base::kNever) == base::kNever) return;
  clients_.for_each([this](Session& session) {
    if (session.wait == Wait::kPrimary) clients_.resume(session);
  });
  for (const base::SlabId id : std::exchange(stepping_, {})) {
    if (Session* session = clients_.find_live(id)) clients_.schedule(*session);
  }
}

}  // namespace quorate::relay
