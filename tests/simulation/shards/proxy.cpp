#include "tests/simulation/shards/proxy.h"

#include <algorithm>
#include <utility>

namespace quorate::shard_simulation {
namespace {

constexpr size_t kMaxCommands = 4;

}  // namespace

Proxy::Proxy(Site& site, size_t number)
    : site_(site),
      scheduler_(site.scheduler),
      number_(number),
      replies_(scheduler_, [this] { return frozen_until_; }),
      acks_(scheduler_, [this] { return frozen_until_; }) {
  adopt(site.map);
}

// ---- Plans.

void Proxy::on_commit() {
  scheduler_.after(scheduler_.latency(), [this, map = site_.map] {
    if (scheduler_.now() >= deaf_until_ && map->index > plan_->index) adopt(map);
  });
}

void Proxy::deafen(Instant until) {
  deaf_until_ = std::max(deaf_until_, until);
  scheduler_.at(deaf_until_, [this] { on_commit(); });
}

void Proxy::adopt(const Map& map) {
  plan_ = map;
  const cluster::Shard& shard = shard_in(map);
  std::vector<cluster::BackendId> awaited;
  std::vector<Feed> feeds;
  for (const cluster::ShardReplica& replica : shard.replicas) {
    if (replica.stage == cluster::ReplicaStage::kJoining) continue;
    awaited.push_back(cluster::number(replica.server.backend));
    const auto known = std::ranges::find(feeds_, replica.server, &Feed::named);
    feeds.push_back(known != feeds_.end()
                        ? *known
                        : Feed{replica.server, &site_.server_of(map, replica.server.backend)});
  }
  feeds_ = std::move(feeds);
  if (std::ranges::count(feeds_, 0, &Feed::subscription) > 0) subscribe_later();
  if (tracker_.adopt({cluster::number(shard.primary.backend), shard.view, shard.since, awaited})) {
    lose_link();
  }
  const auto before =
      std::exchange(check_, mark_check_of(*map, map->backends.at(shard.primary.backend)));
  if (link_ != nullptr && check_.fence != 0 && check_.fence != before.fence) {
    link_->out.send(
        [link = link_, view = check_.view] { link->server.rename(link->connection, view); });
  }
  repeats_ = 0;
  release();
}

// ---- Connections.

bool Proxy::dial() {
  const cluster::ShardServer& named = shard_in(plan_).primary;
  Server& server = site_.server_of(plan_, named.backend);
  if (link_ != nullptr) return true;
  const bool is_named = named.run_id.empty() || named.run_id == server.run_id() ||
                        !has_shard_replicas(pool_in(plan_).spec.consistency);
  if (server.process() == 0 || !is_named) return false;
  const auto mark = server.is_loading() ? std::nullopt : server.mark();
  if (!check_.judge(mark, known_fences_[&server]).refusal.empty()) return false;
  if (server.is_neighbour()) scheduler_.violate("a proxy uses a server of another shard");
  link_ = &links_.emplace_back(Link{server, server.connect(number_, check_.view),
                                    Pipe(scheduler_, [&server] { return server.writes_at(); })});
  return true;
}

void Proxy::lose_link() {
  // The commands that were sent may still run.
  if (link_ != nullptr)
    link_->out.send([link = link_] { link->server.disconnect(link->connection); });
  link_ = nullptr;
  time_out();
}

void Proxy::time_out() {
  for (size_t i = 0; i < commands_.size(); ++i) scheduler_.count(kUnknownEnds);
  commands_.clear();
  tracker_.give_up();
}

void Proxy::lose_feeds() {
  for (Feed& feed : feeds_) {
    feed.subscription = 0;
    tracker_.on_feed_lost(cluster::number(feed.named.backend));
  }
  subscribe_later();
  release();
}

void Proxy::subscribe_later() {
  if (std::exchange(will_subscribe_, true)) return;
  scheduler_.after(scheduler_.between(1ms, 40ms), [this] {
    will_subscribe_ = false;
    for (Feed& feed : feeds_) {
      const bool is_there =
          feed.server->process() != 0 && feed.server->run_id() == feed.named.run_id;
      if (feed.subscription != 0 || !is_there) continue;
      feed.subscription = ++numbers_;
      tracker_.on_feed_ready();
    }
    repeats_ = 0;
    release();
  });
}

void Proxy::on_died(const Server& server) {
  scheduler_.after(scheduler_.between(100us, 20ms), [this, &server] {
    if (link_ != nullptr && !link_->is_open()) lose_link();
    if (std::ranges::count(feeds_, &server, &Feed::server) > 0) lose_feeds();
  });
}

void Proxy::on_killed_clients() {
  if (link_ == nullptr || link_->is_open()) return;
  scheduler_.count(kFencedProxies);
  scheduler_.after(scheduler_.latency(), [this, link = link_] {
    if (link == link_) lose_link();
  });
}

void Proxy::on_published(const Server& server, uint64_t round) {
  const auto feed = std::ranges::find(feeds_, &server, &Feed::server);
  if (feed == feeds_.end() || feed->subscription == 0 || feed->named.run_id != server.run_id()) {
    return;
  }
  acks_.send([this, round, subscription = feed->subscription] {
    const auto same = std::ranges::find(feeds_, subscription, &Feed::subscription);
    if (same != feeds_.end()) tracker_.on_ack(cluster::number(same->named.backend), round);
    release();
  });
}

// ---- Commands.

void Proxy::begin(std::optional<size_t> element) {
  const cluster::Shard& shard = shard_in(plan_);
  const bool is_ejected =
      plan_->backends.at(shard.primary.backend).state == cluster::BackendState::kEjected;
  if (is_ejected || shard.failover_target != cluster::BackendSerial{} ||
      frozen_until_ > scheduler_.now() || commands_.size() == kMaxCommands || !dial()) {
    return;
  }
  const bool waits = pool_in(plan_).spec.consistency == cluster::Consistency::kAll;
  const Command& command =
      commands_.emplace_back(Command{++numbers_, element, waits, scheduler_.one_in(4), shard.since,
                                     scheduler_.now(), site_.oracle.shown()});
  link_->out.send([this, link = link_, element, number = command.number] {
    Server& server = link->server;
    if (!link->is_open()) return;
    const bool is_done = element ? server.add(*element) : !server.is_loading();
    replies_.send(
        [this, number, reply = is_done ? std::optional(server.elements()) : std::nullopt] {
          on_reply(number, reply);
        });
  });
  if (!waits || command.is_on_side_link) return;
  commands_.back().round = tracker_.next();
  send_round();
}

void Proxy::on_reply(uint64_t number, std::optional<Elements> reply) {
  const auto command = std::ranges::find(commands_, number, &Command::number);
  if (command == commands_.end()) return;
  if (!reply || !command->waits) {
    if (reply && command->element) {
      last_written_ = command->began;
      site_.oracle.note_acknowledged(*command->element);
      if (!check_.has_copies) site_.oracle.note_without_copies(*command->element);
    }
    commands_.erase(command);
    return;
  }
  command->reply = reply;
  if (command->is_on_side_link) command->round = tracker_.next();
  if (!relay::AckTracker::must_wait(command->element.has_value(), false)) command->round = 0;
  tracker_.await(command->round);
  repeats_ = 0;
  release();
}

void Proxy::send_round() {
  const Round round = tracker_.begin_round(scheduler_.now());
  Link* link = link_;
  link->out.send([this, link, round] {
    if (link->is_open()) link->server.publish(number_, round);
  });
  link->out.send([this, link, round] {
    if (!link->is_open()) return;
    replies_.send([this, round, view = link->server.view()] {
      tracker_.on_view(round, view == 0 ? std::nullopt : std::optional(view));
      release();
    });
  });
}

void Proxy::release() {
  std::erase_if(commands_, [&](const Command& command) {
    if (!command.reply || command.round > tracker_.released()) return false;
    scheduler_.count(kAcknowledged);
    scheduler_.say("proxy %zu answers %s %zu with %zu elements, under map %u", number_,
                   command.element ? "write" : "read", command.element.value_or(0),
                   command.reply->count(), shard_in(plan_).index);
    site_.oracle.judge_reply(command.since, command.before, *command.reply);
    if (command.element) {
      last_written_ = std::max(last_written_, command.began);
      site_.oracle.note_acknowledged(*command.element);
    }
    return true;
  });
  if (tracker_.due_at() == base::kNever) return;
  // Rounds that fail are repeated ever more slowly, which only saves the simulation time.
  const Instant due = std::max(tracker_.due_at(), scheduler_.now()) + 20ms * repeats_ * repeats_;
  if (due >= round_at_) return;
  round_at_ = due;
  scheduler_.at(due, [this, due] {
    if (due != round_at_) return;
    round_at_ = base::kNever;
    if (tracker_.due_at() == base::kNever || link_ == nullptr) return;
    ++repeats_;
    send_round();
  });
}

}  // namespace quorate::shard_simulation
