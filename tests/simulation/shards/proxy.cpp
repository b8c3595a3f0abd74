#include "tests/simulation/shards/proxy.h"

#include <algorithm>
#include <utility>

namespace quorate::shard_simulation {
namespace {

constexpr size_t kMostCommands = 4;

}  // namespace

Proxy::Proxy(Site& site, size_t number)
    : site_(site),
      agenda_(site.agenda),
      number_(number),
      replies_(agenda_, [this] { return frozen_until_; }),
      echoes_(agenda_, [this] { return frozen_until_; }) {
  adopt(site.map);
}

// ---- Plans.

void Proxy::on_commit() {
  agenda_.after(agenda_.latency(), [this, map = site_.map] {
    if (agenda_.now() >= deaf_until_ && map->index > plan_->index) adopt(map);
  });
}

void Proxy::deafen(Instant until) {
  deaf_until_ = std::max(deaf_until_, until);
  agenda_.at(deaf_until_, [this] { on_commit(); });
}

void Proxy::adopt(const Map& map) {
  plan_ = map;
  const cluster::Shard& shard = shard_in(map);
  std::vector<cluster::BackendId> awaited;
  std::vector<Feed> feeds;
  for (const cluster::Follower& follower : shard.followers) {
    if (follower.stage == cluster::FollowerStage::kJoining) continue;
    awaited.push_back(cluster::number(follower.server.backend));
    const auto known = std::ranges::find(feeds_, follower.server, &Feed::named);
    feeds.push_back(known != feeds_.end()
                        ? *known
                        : Feed{follower.server, &site_.server_of(map, follower.server.backend)});
  }
  feeds_ = std::move(feeds);
  if (std::ranges::count(feeds_, 0, &Feed::subscription) > 0) subscribe_later();
  if (ledger_.adopt({cluster::number(shard.primary.backend), shard.view, shard.since, awaited})) {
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
                        !has_followers(pool_in(plan_).rules.consistency);
  if (server.process() == 0 || !is_named) return false;
  const auto mark = server.is_loading() ? std::nullopt : server.mark();
  if (!check_.judge(mark, known_fences_[&server]).refusal.empty()) return false;
  if (server.is_neighbour()) agenda_.violate("a proxy uses a server of another shard");
  link_ = &links_.emplace_back(Link{server, server.connect(number_, check_.view),
                                    Pipe(agenda_, [&server] { return server.writes_at(); })});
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
  for (size_t i = 0; i < commands_.size(); ++i) agenda_.count(kUnknownEnds);
  commands_.clear();
  ledger_.give_up();
}

void Proxy::lose_feeds() {
  for (Feed& feed : feeds_) {
    feed.subscription = 0;
    ledger_.on_feed_lost(cluster::number(feed.named.backend));
  }
  subscribe_later();
  release();
}

void Proxy::subscribe_later() {
  if (std::exchange(will_subscribe_, true)) return;
  agenda_.after(agenda_.between(1ms, 40ms), [this] {
    will_subscribe_ = false;
    for (Feed& feed : feeds_) {
      const bool is_there =
          feed.server->process() != 0 && feed.server->run_id() == feed.named.run_id;
      if (feed.subscription != 0 || !is_there) continue;
      feed.subscription = ++numbers_;
      ledger_.on_feed_ready();
    }
    repeats_ = 0;
    release();
  });
}

void Proxy::on_died(const Server& server) {
  agenda_.after(agenda_.between(100us, 20ms), [this, &server] {
    if (link_ != nullptr && !link_->is_open()) lose_link();
    if (std::ranges::count(feeds_, &server, &Feed::server) > 0) lose_feeds();
  });
}

void Proxy::on_killed_clients() {
  if (link_ == nullptr || link_->is_open()) return;
  agenda_.count(kFencedProxies);
  agenda_.after(agenda_.latency(), [this, link = link_] {
    if (link == link_) lose_link();
  });
}

void Proxy::on_published(const Server& server, uint64_t round) {
  const auto feed = std::ranges::find(feeds_, &server, &Feed::server);
  if (feed == feeds_.end() || feed->subscription == 0 || feed->named.run_id != server.run_id()) {
    return;
  }
  echoes_.send([this, round, subscription = feed->subscription] {
    const auto same = std::ranges::find(feeds_, subscription, &Feed::subscription);
    if (same != feeds_.end()) ledger_.on_echo(cluster::number(same->named.backend), round);
    release();
  });
}

// ---- Commands.

void Proxy::begin(std::optional<size_t> element) {
  const cluster::Shard& shard = shard_in(plan_);
  const bool is_ejected =
      plan_->backends.at(shard.primary.backend).state == cluster::BackendState::kEjected;
  if (is_ejected || shard.heir != cluster::BackendSerial{} || frozen_until_ > agenda_.now() ||
      commands_.size() == kMostCommands || !dial()) {
    return;
  }
  const bool waits = pool_in(plan_).rules.consistency == cluster::Consistency::kAll;
  const Command& command =
      commands_.emplace_back(Command{++numbers_, element, waits, agenda_.one_in(4), shard.since,
                                     agenda_.now(), site_.oracle.shown()});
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
  commands_.back().round = ledger_.next();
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
  if (command->is_on_side_link) command->round = ledger_.next();
  if (!relay::EchoLedger::must_wait(command->element.has_value(), false)) command->round = 0;
  ledger_.await(command->round);
  repeats_ = 0;
  release();
}

void Proxy::send_round() {
  const Round round = ledger_.begin_round(agenda_.now());
  Link* link = link_;
  link->out.send([this, link, round] {
    if (link->is_open()) link->server.publish(number_, round);
  });
  link->out.send([this, link, round] {
    if (!link->is_open()) return;
    replies_.send([this, round, view = link->server.view()] {
      ledger_.on_view(round, view == 0 ? std::nullopt : std::optional(view));
      release();
    });
  });
}

void Proxy::release() {
  std::erase_if(commands_, [&](const Command& command) {
    if (!command.reply || command.round > ledger_.released()) return false;
    agenda_.count(kAcknowledged);
    agenda_.say("proxy %zu answers %s %zu with %zu elements, under map %u", number_,
                command.element ? "write" : "read", command.element.value_or(0),
                command.reply->count(), shard_in(plan_).index);
    site_.oracle.judge_reply(command.since, command.before, *command.reply);
    if (command.element) {
      last_written_ = std::max(last_written_, command.began);
      site_.oracle.note_acknowledged(*command.element);
    }
    return true;
  });
  if (ledger_.due_at() == base::kNever) return;
  // Rounds that fail are repeated ever more slowly, which only saves the simulation time.
  const Instant due = std::max(ledger_.due_at(), agenda_.now()) + 20ms * repeats_ * repeats_;
  if (due >= round_at_) return;
  round_at_ = due;
  agenda_.at(due, [this, due] {
    if (due != round_at_) return;
    round_at_ = base::kNever;
    if (ledger_.due_at() == base::kNever || link_ == nullptr) return;
    ++repeats_;
    send_round();
  });
}

}  // namespace quorate::shard_simulation
