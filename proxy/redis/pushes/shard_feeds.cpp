#include "proxy/redis/pushes/shard_feeds.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <span>

#include "consensus/base/text.h"
#include "proxy/redis/pushes/feeds.h"

namespace quorate::redis {

namespace {

/// A silent primary is ejected after busy_timeout. Its failover gets this much more time.
constexpr base::Duration kTimeForFailover = std::chrono::seconds(10);
constexpr base::Duration kJoinPause = std::chrono::seconds(1);

void remove_joiners(FeedMerger& merger, std::span<const cluster::BackendId> servers) {
  for (const cluster::BackendId id : servers) {
    if (!merger.is_source(id)) merger.remove(id);
  }
}

/// A proxy with an old plan publishes at the former primary, which does not replicate that any
/// more. Under "async" nobody sends such a message again, so it goes to the front of `promoted`.
void keep_late_messages(MessageQueue& former, MessageQueue& promoted) {
  former.forget_markers_below(UINT64_MAX);
  promoted.forget_markers_below(UINT64_MAX);
  MessageQueue rest = std::exchange(promoted, {});
  std::vector<std::string_view> later;
  while (rest.has_message()) later.push_back(rest.pop());
  std::multiset<std::string_view> replicated(later.begin(), later.end());
  while (former.has_message()) {
    const FeedMessage message = *read_feed_message(former.pop());
    if (replicated.extract(message.bytes).empty() && !is_keyspace_channel(message.channel))
      promoted.push(message.bytes);
  }
  for (const std::string_view message : later) promoted.push(message);
}

}  // namespace

// --- the plan ---

bool ShardFeeds::merges_feeds(const PoolPlan& pool) const {
  return pool.consistency == cluster::Consistency::kAll ||
         (pool.consistency == cluster::Consistency::kAsync && feeds_.has_events(pool.id));
}

void ShardFeeds::on_plan() {
  auto former = std::exchange(shards_, {});
  servers_by_pool_.clear();
  servers_.resize(relay_.backends.size());
  std::vector<cluster::BackendId> former_servers;
  for (cluster::BackendId id = 0; id < servers_.size(); ++id) {
    if (std::exchange(servers_[id].shard, nullptr) != nullptr) former_servers.push_back(id);
  }
  for (const auto& pool : relay_.pools.plan().pools) {
    if (pool == nullptr || !merges_feeds(*pool)) continue;
    for (const relay::ShardPlan& plan : pool->shards) {
      shards_.insert(former.extract({pool->id, plan.name}));
      Shard& shard = shards_[{pool->id, plan.name}];
      if (!awaits_handover(shard, plan)) adopt(shard, *pool, plan);
      for (const cluster::BackendId id : shard.servers) {
        servers_[id].shard = &shard;
        servers_by_pool_[pool->id].push_back(id);
      }
    }
  }
  for (auto& [key, shard] : former) end(shard, key.second);
  for (const cluster::BackendId id : former_servers) {
    if (servers_[id].shard != nullptr) continue;
    servers_[id] = {};
    link::Backend& backend = relay_.backends[id];
    if (backend.removed() || relay_.primaries.has_other_primary(backend))
      relay_.closer.give_up(backend.feed());
  }
  run();
}

bool ShardFeeds::awaits_handover(Shard& shard, const relay::ShardPlan& plan) {
  if (shard.servers.empty() || shard.servers.front() == plan.primary) return false;
  const cluster::BackendId former = shard.servers.front();
  if (!feeds_.has_events(shard.pool) || !relay_.backends[former].available() ||
      !shard.merger.is_source(former) || !std::ranges::contains(shard.servers, plan.primary)) {
    return false;
  }
  if (!shard.handover) ping_next(shard.handover.emplace(Handover{{former, plan.primary}}));
  return !shard.handover->servers.empty();
}

void ShardFeeds::ping_next(Handover& handover) {
  if (!handover.servers.empty()) {
    link::Backend& backend = relay_.backends[handover.servers.front()];
    if (backend.feed().state() != link::LinkState::kClosed) {
      handover.ping = feeds_.send_ping(backend);
      return;
    }
  }
  handover.servers.clear();
  relay_.turn.wake_at(relay_.turn.now());  // a link cannot be closed while it is being read
}

void ShardFeeds::adopt(Shard& shard, const PoolPlan& pool, const relay::ShardPlan& plan) {
  if (!shard.servers.empty() && shard.servers.front() != plan.primary)
    shard.lacks_primary_since = base::kNever;
  if (std::exchange(shard.view, plan.view) != plan.view) shard.next_join = {};
  shard.pool = pool.id;
  shard.has_standbys = pool.consistency != cluster::Consistency::kAll;
  shard.handover.reset();
  shard.servers.clear();
  shard.servers.push_back(plan.primary);
  for (const cluster::BackendId replica : plan.awaited) {
    if (merges_feeds(pool)) shard.servers.push_back(replica);
  }
  shard.max_wait = pool.limits.busy_timeout + kTimeForFailover;
  shard.merger.adopt({.primary = plan.primary,
                      .view = plan.view,
                      .since = plan.since,
                      .awaited = std::span(shard.servers).subspan(1),
                      .max_bytes = fan_out_.max_waiting_bytes(pool.shards.size()),
                      .max_wait = shard.max_wait,
                      .on_promotion = shard.has_standbys ? keep_late_messages : nullptr});
  const bool has_ended =
      std::exchange(shard.is_switching_over, plan.is_switching_over) && !plan.is_switching_over;
  if (!has_ended || !shard.has_standbys) return;
  // A standby that lacks the marker has not taken over, and may be slow for a long time.
  for (const cluster::BackendId id : std::span(shard.servers).subspan(1)) {
    if (servers_[id].switchover_marker != shard.switchover_marker) shard.merger.remove(id);
  }
}

void ShardFeeds::end(Shard& shard, std::string_view name) {
  wake_waiters(shard);
  const auto& pools = relay_.pools.plan().pools;
  if (shard.pool >= pools.size() || pools[shard.pool] == nullptr) return;
  const PoolPlan& pool = *pools[shard.pool];
  const auto plan = std::ranges::find(pool.shards, name, &relay::ShardPlan::name);
  if (plan == pool.shards.end()) return;
  adopt(shard, pool, *plan);  // only the primary's feed goes on
  report_gap(shard);
  while (const auto message = shard.merger.next(relay_.turn.now()))
    fan_out_.deliver(shard.pool, *message);
}

const std::vector<cluster::BackendId>& ShardFeeds::servers_of(uint32_t pool) const {
  const auto found = servers_by_pool_.find(pool);
  return found != servers_by_pool_.end() ? found->second : relay_.pools[pool].plan->nodes;
}

bool ShardFeeds::is_standby(const link::Backend& backend) const {
  const Shard* shard = shard_of(backend);
  return shard != nullptr && shard->has_standbys && shard->servers.front() != backend.number();
}

bool ShardFeeds::has_source(const link::Backend& backend) const {
  return merges(backend) && shard_of(backend)->merger.has_source();
}

// --- events of feeds ---

void ShardFeeds::on_progress(const link::Backend& backend) {
  if (Shard* shard = shard_of(backend)) run(*shard);
}

void ShardFeeds::on_confirmed(const link::Backend& backend, bool is_complete) {
  Server& server = servers_[backend.number()];
  // An "async" shard without a replica needs no marker.
  server.has_refused = !is_complete && (!server.shard->has_standbys || is_standby(backend));
  // A link cannot be closed while it is being read.
  if (server.has_refused) return relay_.turn.wake_at(relay_.turn.now());
  server.request = 0;
  server.gets_markers = true;
  FeedMerger& merger = server.shard->merger;
  if (!merger.has(backend.number()) && !is_standby(backend)) {
    merger.join(backend.number(), last_marker_ + 1);
    if (backend.number() != server.shard->servers.front())
      server.shard->unchecked_join = ++last_join_;
  }
  run(*server.shard);
}

// In a newer view, a replica may be joining. It can then have a full resync that spares its feeds.
void ShardFeeds::on_view(const link::Backend& backend, uint32_t join,
                         std::optional<uint32_t> view) {
  Shard* shard = shard_of(backend);
  if (shard == nullptr || shard->servers.front() != backend.number() || shard->unchecked_join == 0)
    return;
  if (!view || *view > shard->view) {
    remove_joiners(shard->merger, std::span(shard->servers).subspan(1));
    shard->next_join = relay_.turn.now() + kJoinPause;
  }
  if (join == shard->unchecked_join || !shard->merger.has_joiner()) shard->unchecked_join = 0;
  send_marker(*shard);
  run(*shard);
}

void ShardFeeds::on_answered(const link::Backend& backend, uint64_t request) {
  Shard* shard = shard_of(backend);
  if (shard == nullptr || !shard->handover || shard->handover->ping != request) return;
  auto& servers = shard->handover->servers;
  if (servers.empty() || servers.front() != backend.number()) return;
  servers.erase(servers.begin());
  ping_next(*shard->handover);
}

void ShardFeeds::on_feed_lost(const link::Backend& backend) {
  Shard* shard = shard_of(backend);
  if (shard == nullptr) return;
  servers_[backend.number()] = {.shard = shard};
  shard->merger.remove(backend.number());
  if (shard->handover && std::ranges::contains(shard->handover->servers, backend.number()))
    shard->handover->servers.clear();
  relay_.turn.wake_at(relay_.turn.now());  // the relay may be in the middle of adopting a plan
}

void ShardFeeds::on_message(const link::Backend& backend, std::string_view message, bool is_local) {
  Shard& shard = *shard_of(backend);
  shard.merger.on_message(backend.number(), message);
  if (is_local) shard.merger.request(++last_marker_);
  run(shard);
}

void ShardFeeds::on_own_message(const link::Backend& backend, std::string_view channel,
                                std::string_view text) {
  Shard* shard = shard_of(backend);
  if (shard == nullptr) return;
  if (channel == kEventChannel && text.starts_with(kSwitchoverMarker))
    return on_switchover(*shard, backend, text);
  const auto marker = base::parse_integer<FeedMerger::Marker>(text);
  if (channel != channel_ || !marker || *marker > last_marker_) return;
  shard->merger.on_marker(backend.number(), *marker);
  // The primary has replicated a later marker, so the switchover has failed.
  if (is_standby(backend) && *marker > shard->switchover_marker) {
    for (const cluster::BackendId id : std::span(shard->servers).subspan(1))
      shard->merger.remove(id);
  }
  run(*shard);
}

void ShardFeeds::on_switchover(Shard& shard, const link::Backend& backend, std::string_view text) {
  constexpr size_t kMaxBytes = 32;  // a client's script can forge the marker
  if (text.size() > kMaxBytes || !shard.merger.has_source()) return;
  FeedMerger& merger = shard.merger;
  if (shard.switchover != text) {
    shard.switchover = text;
    shard.switchover_marker = ++last_marker_;
    const auto replicas = std::span(shard.servers).subspan(1);
    // This marker has not waited for the primary's view.
    if (shard.unchecked_join != 0) remove_joiners(merger, replicas);
    for (const cluster::BackendId id : replicas) {
      if (shard.has_standbys && servers_[id].gets_markers && !merger.has(id))
        merger.join(id, last_marker_);
    }
    // The primary's next events may be those of a replica, and no other feed would show that.
    if (std::ranges::none_of(replicas, [&merger](auto id) { return merger.has(id); }))
      fan_out_.close_keyspace_subscribers(shard.pool);
  }
  if (is_standby(backend) && feeds_.lacks_topics(backend)) merger.remove(backend.number());
  servers_[backend.number()].switchover_marker = shard.switchover_marker;
  merger.on_marker(backend.number(), shard.switchover_marker);
  run(shard);
}

// --- the work after an event ---

void ShardFeeds::on_time() {
  for (cluster::BackendId id = 0; id < servers_.size(); ++id) {
    if (servers_[id].has_refused)
      relay_.closer.drop(relay_.backends[id].feed(), relay::LinkLoss::kGreeting);
  }
  const bool has_ended_handover = std::ranges::any_of(shards_, [](const auto& entry) {
    return entry.second.handover && entry.second.handover->servers.empty();
  });
  has_ended_handover ? on_plan() : run();
}

void ShardFeeds::run() {
  for (auto& [key, shard] : shards_) run(shard);
}

void ShardFeeds::run(Shard& shard) {
  report_gap(shard);
  const link::Link& of_primary = relay_.backends[shard.servers.front()].feed();
  if (!shard.merger.has_source() && of_primary.state() == link::LinkState::kReady)
    shard.merger.start();
  while (!fan_out_.is_interrupted()) {
    const auto message = shard.merger.next(relay_.turn.now());
    if (!message) break;
    fan_out_.deliver(shard.pool, *message);
  }
  add_feeds(shard);
  watch_primary(shard);
  if (shard.merger.marker_due_at() <= relay_.turn.now()) send_marker(shard);
  if (shard.merger.marker_due_at() > relay_.turn.now())
    relay_.turn.wake_at(shard.merger.marker_due_at());
  if (shard.merger.passed() >= shard.awaited) wake_waiters(shard);
}

void ShardFeeds::report_gap(Shard& shard) {
  if (!shard.merger.take_gap()) return;
  shard.lacks_primary_since = base::kNever;
  if (shard.has_standbys)
    return fan_out_.close_affected_subscribers(relay_.backends[shard.servers.front()]);
  // A script may publish on any channel, in any shard that has keys.
  if (!relay_.pools[shard.pool].plan->is_off_ring(shard.servers.front()))
    fan_out_.close_all_subscribers(shard.pool);
}

/// Subscribes to the markers behind all topics, so that the reply confirms the topics too.
void ShardFeeds::add_feeds(Shard& shard) {
  for (const cluster::BackendId id : shard.servers) {
    Server& server = servers_[id];
    const bool is_in_place = shard.merger.has(id) || is_standby(relay_.backends[id]);
    if (server.request != 0 || (server.gets_markers && is_in_place)) continue;
    if (!feeds_.has_sent_all(relay_.backends[id])) continue;
    if (server.gets_markers && id != shard.servers.front() && relay_.turn.now() < shard.next_join) {
      relay_.turn.wake_at(shard.next_join);
      continue;
    }
    if (channel_.empty())
      base::append_number(channel_.append(cluster::kAckChannelPrefix), relay_.random.next());
    server.request = feeds_.send_own(relay_.backends[id], "SUBSCRIBE", channel_);
  }
}

/// A replica's keyspace events are not those of its primary. So they serve only until a failover.
void ShardFeeds::watch_primary(Shard& shard) {
  const base::Instant now = relay_.turn.now();
  const bool lacks = shard.merger.has_source() && !shard.merger.is_source(shard.servers.front());
  base::Instant& since = shard.lacks_primary_since;
  if (since != base::kNever && (!lacks || now - since >= shard.max_wait)) {
    fan_out_.close_keyspace_subscribers(shard.pool);
    since = base::kNever;
  }
  if (!lacks) return;
  since = std::min(since, now);
  relay_.turn.wake_at(since + shard.max_wait);
}

void ShardFeeds::send_marker(Shard& shard) {
  const cluster::BackendId primary = shard.servers.front();
  if (shard.handover) return;
  // The primary's feed would miss the marker. Its reply, or its timeout, runs the shard again.
  if (shard.merger.is_source(primary) && !servers_[primary].gets_markers) return;
  // A request that cannot be sent is like a marker that is lost.
  shard.merger.on_marker_sent(last_marker_ + 1, relay_.turn.now());
  if (shard.unchecked_join != 0)
    return feeds_.ask_for_view(relay_.backends[primary], shard.unchecked_join);
  feeds_.publish_own(relay_.backends[primary], channel_, std::to_string(++last_marker_));
}

// --- commands that wait ---

bool ShardFeeds::await_messages(Session& session) {
  if (!servers_by_pool_.contains(session.listener_pool)) return false;
  FeedMerger::Marker& marker = session.subscriber->awaited_marker;
  if (marker == 0) marker = ++last_marker_;
  Shard* late = nullptr;
  for (auto& [key, shard] : shards_) {
    if (shard.pool != session.listener_pool) continue;
    shard.merger.request(marker);
    if (shard.merger.passed() >= marker) continue;
    if (shard.merger.marker_due_at() <= relay_.turn.now()) send_marker(shard);
    late = &shard;
  }
  if (late == nullptr) {
    marker = 0;
    return false;
  }
  late->awaited = late->waiters.empty() ? marker : std::min(late->awaited, marker);
  late->waiters.push_back(session.id);
  return true;
}

bool ShardFeeds::await_joiners(Session& session) {
  const auto has_joiner = [&](const auto& entry) {
    return entry.second.pool == session.listener_pool && entry.second.merger.has_joiner();
  };
  if (std::ranges::any_of(shards_, has_joiner)) return await_messages(session);
  session.subscriber->awaited_marker = 0;
  return false;
}

void ShardFeeds::wake_waiters(Shard& shard) {
  for (const base::SlabId id : std::exchange(shard.waiters, {})) relay_.clients.on_answer(id);
}

}  // namespace quorate::redis
