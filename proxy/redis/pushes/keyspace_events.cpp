#include "proxy/redis/pushes/keyspace_events.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>
#include <vector>

#include "proxy/redis/common/hidden_keys.h"
#include "proxy/redis/pushes/feeds.h"

namespace quorate::redis {

namespace {

/// Events wait for a plan this much longer than commands do.
constexpr base::Duration kTimeForPlan = std::chrono::seconds(10);

/// Returns true if the plan gives the key to this server, or to its shard.
bool is_server_of_key(const relay::ServingPlan& plan, const relay::BackendPlan& server,
                      std::string_view key) {
  const PoolPlan* pool = plan.find_pool(server.pool);
  if (pool == nullptr || pool->is_quorum() || pool->follows_servers ||
      pool->placement.spec().distribution == ring::Distribution::kRandom) {
    return true;
  }
  // A server gets another id with another login.
  const auto is_it = [&](cluster::BackendId id) {
    const relay::BackendPlan& other = *plan.backends[id];
    return id == server.id || (other.label == server.label && other.database == server.database);
  };
  base::Random unused(0);
  const auto node = pool->placement.owner(key, unused);
  return is_it(pool->nodes[node]) ||
         (!pool->shards.empty() && std::ranges::any_of(pool->shards[node].replicas, is_it));
}

/// A worker may skip plans. Below cluster version 4, the map does not count the changes of a ring.
bool has_cut_over(const relay::MigrationPlan& before, const relay::MigrationPlan& after) {
  return (before.is_paused() || after.fence != before.fence) &&
         (after.ring_changes != before.ring_changes ||
          after.state == cluster::MigrationState::kCleaning);
}

}  // namespace

bool may_bring_events(const Topic& topic) {
  if (topic.kind == TopicKind::kChannel) return is_keyspace_channel(topic.name);
  return topic.kind == TopicKind::kPattern && topic.name.find_first_of("_*?[\\") == 0;
}

// --- the plan ---

void KeyspaceEvents::on_plan() {
  const Plan plan = relay_.pools.shared_plan();
  std::erase_if(pools_, [&](const auto& entry) {
    const PoolPlan* now = plan->find_pool(entry.first);
    return now == nullptr || !now->may_migrate() ||
           now->migration.fence_name != entry.second.plan->pools[entry.first]->migration.fence_name;
  });
  for (const auto& now : plan->pools) {
    if (now == nullptr || !now->may_migrate()) continue;
    Pool& pool = pools_[now->id];
    if (pool.plan && has_cut_over(pool.plan->pools[now->id]->migration, now->migration))
      on_cutover(now->id, pool);
    pool.plan = plan;
  }
  run();
}

void KeyspaceEvents::on_cutover(cluster::PoolId id, Pool& pool) {
  const PoolPlan& before = *pool.plan->pools[id];
  const PoolPlan& now = *relay_.pools[id].plan;
  // The worker has not listened to a new node that other proxies may have used already.
  for (const cluster::BackendId node : now.holders) {
    link::Backend& backend = relay_.backends[node];
    if (!before.holders.contains(node) && backend.feed().state() == link::LinkState::kClosed)
      fan_out_.close_affected_subscribers(backend);
  }
  if (!pool.former) pool.former = pool.plan;
  pool.cutover = now.migration.fence;
  for (auto& [server, feed] : pool.feeds) feed.ping = feeds_.send_ping(relay_.backends[server]);
}

// --- events of feeds ---

void KeyspaceEvents::before_subscribe(link::Backend& backend, const Topic& topic) {
  const auto pool = pools_.find(backend.pool());
  if (pool == pools_.end() || !may_bring_events(topic)) return;
  if (!pool->second.feeds.try_emplace(backend.number()).second) return;
  feeds_.send_own(backend, "SUBSCRIBE",
                  event_marker_channel(relay_.backends.migration_of(backend).fence_name));
}

void KeyspaceEvents::on_own_message(const link::Backend& backend, std::string_view channel,
                                    std::string_view text) {
  const auto pool = pools_.find(backend.pool());
  if (pool == pools_.end()) return;
  const auto found = pool->second.feeds.find(backend.number());
  const auto marker = EventMarker::read(text);
  if (found == pool->second.feeds.end() || !marker ||
      channel != event_marker_channel(relay_.backends.migration_of(backend).fence_name)) {
    return;
  }
  Feed& feed = found->second;
  if (marker->epoch < feed.marker) return;  // from a runner that was frozen
  feed.marker = marker->epoch;
  if (marker->is_in_pause) {
    feed.pause = marker->epoch;
    ++feed.pauses;
  }
  run(pool->first, pool->second);
}

bool KeyspaceEvents::admits(const link::Backend& backend, const FeedMessage& message,
                            const KeyspaceEvent& event) {
  const relay::BackendPlan& server = relay_.backends.plan_of(backend.number());
  if (is_event_of_hidden_key(*relay_.pools[backend.pool()].plan, event) ||
      (server.has_one_database() && event.database != server.database)) {
    return false;
  }
  const auto found = pools_.find(backend.pool());
  if (found == pools_.end() || (!found->second.waits && found->second.judged.empty())) {
    // After a switchover, the plan lacks the former primary while its feed still counts.
    const cluster::BackendId primary = relay_.primaries.primary_of(backend).number();
    return is_server_of_key(relay_.pools.plan(), relay_.backends.plan_of(primary), event.key);
  }
  Pool& pool = found->second;
  const auto feed = pool.feeds.find(backend.number());
  pool.waiting.push_back({.message = std::string(message.bytes),
                          .server = backend.number(),
                          .is_from_replica = &relay_.primaries.primary_of(backend) != &backend,
                          .seen = feed != pool.feeds.end() ? feed->second : Feed{}});
  pool.bytes += sizeof(Event) + message.bytes.size();
  if (pool.bytes > fan_out_.max_waiting_bytes(1)) give_up(found->first, pool);
  if (!pool.waits || pool.deadline == base::kNever) run(found->first, pool);
  return false;
}

void KeyspaceEvents::on_answered(const link::Backend& backend, uint64_t request) {
  const auto pool = pools_.find(backend.pool());
  if (pool == pools_.end()) return;
  const auto feed = pool->second.feeds.find(backend.number());
  if (feed == pool->second.feeds.end() || feed->second.ping != request) return;
  feed->second.ping = 0;
  run(pool->first, pool->second);
}

void KeyspaceEvents::on_feed_lost(const link::Backend& backend) {
  const auto found = pools_.find(backend.pool());
  if (found == pools_.end()) return;
  Pool& pool = found->second;
  const auto feed = pool.feeds.extract(backend.number());
  if (feed.empty()) return;
  for (Event& event : pool.waiting) {
    if (event.server == backend.number() && !event.at_loss) event.at_loss = feed.mapped();
  }
  relay_.turn.wake_at(relay_.turn.now());  // the relay may be in the middle of adopting a plan
  // A source that has left the ring may have had events from before the cutover on their way.
  const PoolPlan& before = *(pool.former ? pool.former : pool.plan)->pools[found->first];
  const PoolPlan* now = relay_.pools.plan().find_pool(found->first);
  if (now != nullptr && has_cut_over(before.migration, now->migration) &&
      before.holders.contains(backend.number()) && feed.mapped().pause != now->migration.fence &&
      (!pool.former || feed.mapped().ping != 0)) {
    fan_out_.close_keyspace_subscribers(found->first);
  }
}

// --- the events that wait ---

bool KeyspaceEvents::any_in(uint32_t pool) const {
  const auto found = pools_.find(static_cast<cluster::PoolId>(pool));
  return found != pools_.end() && found->second.bytes != 0;
}

void KeyspaceEvents::run() {
  for (auto& [id, pool] : pools_) run(id, pool);
}

void KeyspaceEvents::run(cluster::PoolId id, Pool& pool) {
  const PoolPlan& plan = *pool.plan->pools[id];
  pool.waits =
      plan.migration.is_paused() || std::ranges::any_of(pool.feeds, [&](const auto& one) {
        return one.second.ping != 0 || (one.second.marker != 0 && one.second.marker >= plan.epoch);
      });
  if (!pool.waits) judge(id, pool);
  while (!pool.judged.empty() && !fan_out_.is_interrupted()) {
    const Event event = std::move(pool.judged.front());
    pool.judged.pop_front();
    pool.bytes -= sizeof(Event) + event.message.size();
    feeds_.pass_on(relay_.backends[event.server], event.message, event.is_from_replica);
  }
  if (pool.waiting.empty()) {
    pool.deadline = base::kNever;
  } else if (pool.deadline <= relay_.turn.now()) {
    give_up(id, pool);
  } else {
    pool.deadline =
        std::min(pool.deadline, relay_.turn.now() + plan.limits.busy_timeout + kTimeForPlan);
    relay_.turn.wake_at(pool.deadline);
  }
}

KeyspaceEvents::Ring KeyspaceEvents::ring_for(cluster::PoolId id, const Pool& pool,
                                              const Event& event) {
  if (!pool.former) return Ring::kCurrent;
  const PoolPlan& former = *pool.former->pools[id];
  const auto found = pool.feeds.find(event.server);
  const Feed last = event.at_loss.value_or(found != pool.feeds.end() ? found->second : event.seen);
  if (pool.plan->pools[id]->migration.ring_changes > former.migration.ring_changes + 1)
    return Ring::kUnknown;
  if (last.pause == pool.cutover)
    return event.seen.pauses == last.pauses ? Ring::kCurrent : Ring::kFormer;
  if (event.seen.marker >= pool.cutover) return Ring::kCurrent;
  // A feed that is lost has brought no marker of the cutover, so all its events were earlier.
  if (event.at_loss) return Ring::kFormer;
  // Otherwise the feed is newer than the marker, or the runner has published none.
  return last.pause != 0 && last.pause >= former.epoch ? Ring::kUnknown : Ring::kEither;
}

void KeyspaceEvents::judge(cluster::PoolId id, Pool& pool) {
  const auto is_unknown = [&](const Event& one) {
    return ring_for(id, pool, one) == Ring::kUnknown;
  };
  if (std::ranges::any_of(pool.waiting, is_unknown)) give_up(id, pool);
  std::vector<Event> later;  // a key's events at its new owner follow those at its old one
  for (Event& event : pool.waiting) {
    const auto message = read_feed_message(event.message);
    const std::string_view key = read_keyspace_event(message->channel, message->payload)->key;
    const relay::BackendPlan& server = relay_.backends.plan_of(event.server);
    const Ring ring = ring_for(id, pool, event);
    if (ring != Ring::kCurrent && is_server_of_key(*pool.former, server, key)) {
      pool.judged.push_back(std::move(event));
    } else if (ring != Ring::kFormer && is_server_of_key(*pool.plan, server, key)) {
      later.push_back(std::move(event));
    } else {
      pool.bytes -= sizeof(Event) + event.message.size();
    }
  }
  std::ranges::move(later, std::back_inserter(pool.judged));
  pool.waiting.clear();
  pool.former.reset();
}

void KeyspaceEvents::give_up(cluster::PoolId id, Pool& pool) {
  std::vector<std::string_view> messages;
  for (const auto* events : {&pool.judged, &pool.waiting}) {
    for (const Event& event : *events) messages.push_back(event.message);
  }
  fan_out_.close_subscribers_of(id, messages);
  pool.judged.clear();
  pool.waiting.clear();
  pool.bytes = 0;
  pool.deadline = base::kNever;
}

}  // namespace quorate::redis
