#include "proxy/relay/shards/leads.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorate::relay {

using link::Backend;

namespace {

/// The longest time between two attempts of a waiting command. A new plan ends the wait at once.
constexpr std::chrono::milliseconds kLookForLead{50};

}  // namespace

void Leads::adopt(const PoolPlan* before, const PoolPlan& plan, Changes& changes) {
  seats_.resize(backends_.size());
  if (plan.protocol != cluster::Protocol::kRedis) return adopt_cache(before, plan);
  for (size_t place = 0; before != nullptr && place < before->shards.size(); ++place) {
    const ShardPlan& old = before->shards[place];
    seats_[old.primary].has_successor = false;
    backends_[old.primary].set_hands_over(false);
    const auto shard = std::ranges::find(plan.shards, old.name, &ShardPlan::name);
    if (shard == plan.shards.end()) continue;
    if (shard->primary != old.primary) {
      move(old, shard->primary, changes);
    } else if (shard->since != old.since && backends_[old.primary].down()) {
      // The group has admitted a new process of the primary, which this worker has refused so far.
      seats_[old.primary].new_until = turn_.now() + plan.limits.wait_limit();
      seats_[old.primary].last_asked = {};
      turn_.wake_at(turn_.now());
    }
    if (shard->hands_over != old.hands_over) seats_[old.primary].last_asked = {};
    for (const cluster::BackendId reader : before->replicas[place]) {
      if (reader != shard->primary && std::ranges::count(shard->awaited, reader) == 0) {
        changes.dropped.push_back(reader);
      }
    }
  }
  for (const ShardPlan& shard : plan.shards) {
    seats_[shard.primary].lead = shard.primary;
    seats_[shard.primary].has_successor = shard.has_successor;
    backends_[shard.primary].set_hands_over(shard.hands_over);
    for (const cluster::BackendId follower : shard.followers) seats_[follower].lead = shard.primary;
  }
}

void Leads::adopt_cache(const PoolPlan* before, const PoolPlan& plan) {
  for (size_t place = 0; before != nullptr && place < before->shards.size(); ++place) {
    seats_[before->shards[place].primary].is_followed_cache = false;
  }
  for (const ShardPlan& shard : plan.shards) {
    seats_[shard.primary].is_followed_cache = shard.has_successor && plan.has_followers();
  }
}

void Leads::move(const ShardPlan& before, cluster::BackendId successor, Changes& changes) {
  for (Seat& seat : seats_) {
    if (seat.lead == before.primary) seat.lead = successor;
  }
  seats_[successor] = {.lead = successor,
                       .new_until = turn_.now() + backends_[successor].limits().wait_limit()};
  const Backend& former = backends_[before.primary];
  changes.moves.push_back({before.primary, before.hands_over && former.available()});
}

bool Leads::waits_after_failure(const Backend& backend) {
  if (!is_in_shard(backend) || is_led(backend)) return false;
  // A drill has failed this request alone, so no other primary will come.
  if (backend.request_fault() && backend.available()) return false;
  const Seat& seat = seats_[backend.number()];
  return (seat.has_successor || turn_.now() < seat.new_until) && wait(backend);
}

bool Leads::wait(const Backend& backend) {
  Seat& seat = seats_[backend.number()];
  const base::Duration limit = backend.limits().wait_limit();
  // A pause without any waiting command separates two failures.
  const base::Instant last = std::exchange(seat.last_asked, turn_.now());
  if (last == base::Instant{} || turn_.now() - last > limit + kLookForLead) {
    seat.deadline = turn_.now() + limit;
  }
  if (turn_.now() >= seat.deadline) return false;
  resume_soon();
  return true;
}

void Leads::resume_soon(base::Instant latest) {
  resume_at_ = std::min({resume_at_, latest, turn_.now() + kLookForLead});
  turn_.wake_at(resume_at_);
}

void Leads::schedule_soon(const Session& session) {
  stepping_.push_back(session.id);
  resume_soon();
}

void Leads::on_ready(const Backend& backend) {
  if (!is_in_shard(backend) || backend.hands_over()) return;
  if (std::exchange(seats_[backend.number()].last_asked, {}) != base::Instant{}) resume_all();
}

void Leads::on_time() {
  if (turn_.now() >= resume_at_) return resume_all();
  if (resume_at_ != base::kNever) turn_.wake_at(resume_at_);
}

void Leads::resume_all() {
  if (std::exchange(resume_at_, base::kNever) == base::kNever) return;
  clients_.for_each([this](Session& session) {
    if (session.wait == Wait::kLead) clients_.resume(session);
  });
  for (const base::SlabId id : std::exchange(stepping_, {})) {
    if (Session* session = clients_.find_live(id)) clients_.schedule(*session);
  }
}

}  // namespace quorate::relay
