#include "proxy/redis/pushes/switchover_events.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/redis/pushes/expiry_events.h"
#include "proxy/redis/pushes/feeds.h"

namespace quorate::redis {

namespace {

/// An attempt to switch over, and the move of the feed. A proxy that is cut off learns of no end.
constexpr std::chrono::seconds kLongestSwitchover{6};

bool is_async(const PoolPlan* pool) {
  return pool != nullptr && pool->consistency == cluster::Consistency::kAsync;
}

}  // namespace

void SwitchoverEvents::end_if(auto is_over) {
  for (auto found = std::ranges::find_if(switchovers_, is_over); found != switchovers_.end();
       found = std::ranges::find_if(switchovers_, is_over)) {
    Switchover switchover = std::move(*found);
    switchovers_.erase(found);
    if (relay_.pools.plan().find_pool(switchover.former->pool()) != nullptr) deliver(switchover);
    for (link::Backend* replica : switchover.replicas) {
      if (relay_.primaries.has_other_primary(*replica)) relay_.closer.give_up(replica->feed());
    }
  }
}

void SwitchoverEvents::on_plan() {
  const relay::ServingPlan& plan = relay_.pools.plan();
  end_if([&](const Switchover& one) {
    return !is_async(plan.find_pool(one.former->pool())) ||
           (!one.former->is_switching_over() && !relay_.primaries.has_other_primary(*one.former));
  });
  for (const auto& pool : plan.pools) {
    if (!is_async(pool.get())) continue;
    for (const relay::ShardPlan& shard : pool->shards) {
      if (shard.is_switching_over) begin(shard);
    }
  }
}

void SwitchoverEvents::begin(const relay::ShardPlan& shard) {
  link::Backend& former = relay_.backends[shard.primary];
  if (std::ranges::count(switchovers_, &former, &Switchover::former) != 0) return;
  const auto topics = topics_.of_pool(former.pool());
  if (std::none_of(topics.begin(), topics.end(), may_bring_events)) return;
  Switchover switchover{.former = &former, .deadline = relay_.turn.now() + kLongestSwitchover};
  for (const cluster::BackendId id : shard.awaited) {
    link::Backend& replica = relay_.backends[id];
    // An open feed belongs to the move of an earlier switchover.
    if (replica.feed().state() == link::LinkState::kClosed && feeds_.open_feed(replica))
      switchover.replicas.push_back(&replica);
  }
  relay_.turn.wake_at(switchover.deadline);
  switchovers_.push_back(std::move(switchover));
}

bool SwitchoverEvents::any_in(uint32_t pool) const {
  return std::ranges::any_of(switchovers_,
                             [pool](const Switchover& one) { return one.former->pool() == pool; });
}

bool SwitchoverEvents::takes(const link::Backend& backend, const FeedMessage& message) {
  const auto found = std::ranges::find_if(switchovers_, [&](const Switchover& one) {
    return one.former == &backend || std::ranges::count(one.replicas, &backend) != 0;
  });
  if (found == switchovers_.end()) return false;
  const auto event = read_keyspace_event(message.channel, message.payload);
  if (found->former == &backend) {
    if (found->held.empty() && (!event || event->name != "del")) return false;
    found->held.push(message.bytes);
  } else if (event && is_expiry(*event)) {
    found->ended.push(message.bytes);
  }
  if (found->held.bytes() + found->ended.bytes() > fan_out_.max_waiting_bytes(1)) deliver(*found);
  return true;
}

void SwitchoverEvents::deliver(Switchover& switchover) {
  MessageQueue ended = std::exchange(switchover.ended, {});
  MessageQueue held = std::exchange(switchover.held, {});
  keep_expiry_events(ended, held);
  while (held.has_message()) feeds_.on_message(*switchover.former, *read_feed_message(held.pop()));
}

void SwitchoverEvents::end(const link::Backend& former) {
  end_if([&former](const Switchover& one) { return one.former == &former; });
}

void SwitchoverEvents::on_time() {
  end_if([this](const Switchover& one) { return one.deadline <= relay_.turn.now(); });
  for (const Switchover& one : switchovers_) relay_.turn.wake_at(one.deadline);
}

}  // namespace quorate::redis
