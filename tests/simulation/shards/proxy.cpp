#include "tests/simulation/shards/proxy.h"

#include <algorithm>
#include <utility>

#include "proxy/relay/shards/suspect_requests.h"

namespace quorate::shard_simulation {
namespace {

constexpr size_t kMaxCommands = 4;
constexpr Duration kWaitLimit = 3s;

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
  const auto before =
      std::exchange(check_, mark_check_of(*map, map->backends.at(shard.primary.backend)));
  const relay::AckTracker::Config config{cluster::number(shard.primary.backend), shard.view,
                                         shard.since, awaited, shard.lacks_copies()};
  const bool is_new_term = tracker_.adopt(config);
  sequence_.adopt(shard.sequence_since != 0, shard.view, shard.since);
  markers_.adopt(config, is_new_term, !shard.primary.run_id.empty());
  for (Feed& feed : feeds_) {
    if (std::ranges::count(feeds, feed.named, &Feed::named) != 0) continue;
    if (markers_.is_settling() && feed.named.backend == shard.primary.backend) {
      feeds.push_back(feed);
      if (is_new_term) ping(feed);
    } else {
      close(feed);
    }
  }
  feeds_ = std::move(feeds);
  if (std::ranges::count(feeds_, 0, &Feed::subscription) > 0) subscribe_later();
  if (is_new_term) {
    give_up(in_doubt_);
    mark_suspects();
    in_doubt_.swap(commands_);
    if (!markers_.is_settling()) give_up(in_doubt_);
    lose_link();
  }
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
  if (server.process() == 0 || !is_named || (check_.refuses_replica && server.is_replica()))
    return false;
  const auto mark = server.is_loading() ? std::nullopt : server.mark();
  if (!check_.judge(mark, known_fences_[&server]).refusal.empty()) return false;
  if (server.is_neighbour()) scheduler_.violate("a proxy uses a server of another shard");
  link_ =
      &links_.emplace_back(Link{server, server.connect(number_, check_.view),
                                Pipe(scheduler_, [this, &server, place = links_.size()] {
                                  return std::max(server.writes_at(), links_[place].delayed_until);
                                })});
  link_->began_without_copies = !check_.has_copies;
  link_->began_without_mark = !mark;
  return true;
}

Instant Proxy::oldest_sent_at() const {
  const auto oldest = std::ranges::find_if(
      commands_, [](const Command& one) { return !one.reply && !one.is_lost; });
  return oldest != commands_.end() ? oldest->sent_at : base::kNever;
}

void Proxy::mark_suspects() {
  const relay::OldestTurn turn{oldest_sent_at(), heard_};
  for (Command& command : commands_) {
    if (command.harm && !command.reply && !command.is_lost)
      command.is_suspect = turn.includes(command.sent_at);
  }
}

void Proxy::lose_link() {
  mark_suspects();
  // The commands that were sent may still run.
  if (link_ != nullptr)
    link_->out.send([link = link_] { link->server.disconnect(link->connection); });
  link_ = nullptr;
  if (!markers_.has_feed() || commands_.empty()) {
    give_up(commands_);
    return tracker_.give_up();
  }
  tracker_.on_view(tracker_.next() - 1, std::nullopt);
  tracker_.await(tracker_.next());
  for (Command& command : commands_) {
    command.is_lost = !command.reply;
    if (command.is_lost) command.round = tracker_.next();
  }
  scheduler_.after(kWaitLimit, [this, last = commands_.back().number] {
    if (std::ranges::count(commands_, last, &Command::number) == 0) return;
    give_up(commands_);
    tracker_.give_up();
  });
  release();
}

void Proxy::delay_requests(Instant until) {
  if (link_ != nullptr) link_->delayed_until = until;
}

void Proxy::give_up(std::vector<Command>& commands) {
  for (size_t i = 0; i < commands.size(); ++i) scheduler_.count(kUnknownEnds);
  commands.clear();
}

void Proxy::restart() {
  give_up(commands_);
  lose_feeds();
  lose_link();
}

void Proxy::close(Feed& feed) {
  feed.subscription = 0;
  feed.server->disconnect(feed.connection);
  markers_.on_feed_lost(cluster::number(feed.named.backend));
}

void Proxy::lose_feeds(const Server* only) {
  for (Feed& feed : feeds_) {
    if (only != nullptr && feed.server != only) continue;
    close(feed);
    tracker_.on_feed_lost(cluster::number(feed.named.backend));
  }
  if (!markers_.is_settling()) settle();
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
      markers_.on_feed_ready(cluster::number(feed.named.backend));
      // Like the link on which a worker loads scripts at a replica.
      feed.connection = feed.server->connect(number_, shard_in(plan_).view);
    }
    repeats_ = 0;
    release();
  });
}

void Proxy::on_died(const Server& server) {
  scheduler_.after(scheduler_.between(100us, 20ms), [this, &server] {
    if (link_ != nullptr && !link_->is_open()) lose_link();
    if (std::ranges::count(feeds_, &server, &Feed::server) > 0) lose_feeds(&server);
  });
}

void Proxy::on_killed_clients() {
  if (link_ == nullptr || link_->is_open()) return;
  scheduler_.count(kFencedProxies);
  scheduler_.after(scheduler_.latency(), [this, link = link_] {
    if (link == link_) lose_link();
  });
}

void Proxy::on_published(const Server& server, const relay::AckMessage& message) {
  const auto feed = std::ranges::find(feeds_, &server, &Feed::server);
  if (feed == feeds_.end() || feed->subscription == 0 || feed->named.run_id != server.run_id()) {
    return;
  }
  acks_.send([this, message, subscription = feed->subscription] {
    const auto same = std::ranges::find(feeds_, subscription, &Feed::subscription);
    if (same == feeds_.end()) return;
    const cluster::BackendId replica = cluster::number(same->named.backend);
    if (message.position != 0) markers_.on_marker(replica, message.connection, message.position);
    if (message.round == 0) return;
    markers_.on_ack(replica, message.round);
    tracker_.on_ack(replica, message.round);
    release();
  });
}

// ---- Settlement.

void Proxy::ping(const Feed& feed) {
  const Instant at = std::max(scheduler_.now(), feed.server->reads_at()) + scheduler_.latency();
  scheduler_.at(at, [this, feed, since = shard_in(plan_).since] {
    if (feed.server->process() == 0 || feed.server->run_id() != feed.named.run_id) return;
    acks_.send([this, feed, since] {
      if (std::ranges::count(feeds_, feed.subscription, &Feed::subscription) == 0) return;
      markers_.on_pong(cluster::number(feed.named.backend), since);
      if (markers_.has_pong()) settle();
    });
  });
}

void Proxy::settle() {
  for (Command& command : std::exchange(in_doubt_, {})) {
    command.place.round = command.reply ? command.round : 0;
    const relay::Applied outcome = markers_.outcome_of(command.place);
    if (outcome == relay::Applied::kYes && command.reply && is_held(command.element)) {
      tracker_.await(command.round = tracker_.next());
      commands_.push_back(command);
    } else if (outcome == relay::Applied::kYes && command.reply) {
      scheduler_.count(kSettledReplies);
      answer(command);
    } else if (outcome == relay::Applied::kNo || !command.element) {
      if (command.element) check_not_applied(*command.element);
      if (!command.is_suspect) resend(command, markers_.history(), scheduler_.now() + kWaitLimit);
    } else {
      scheduler_.count(kUnknownEnds);
    }
  }
  markers_.end_settlement();
  const auto promoted = std::ranges::find(feeds_, shard_in(plan_).primary.backend,
                                          [](const Feed& feed) { return feed.named.backend; });
  if (promoted == feeds_.end()) return;
  close(*promoted);
  feeds_.erase(promoted);
}

void Proxy::check_not_applied(size_t element) {
  const Server& server = site_.server_of(plan_, shard_in(plan_).primary.backend);
  scheduler_.after(30ms, [=, this, &server, since = shard_in(plan_).since] {
    if (shard_in(site_.map).since == since && server.from_source()[element])
      scheduler_.violate("a write has reached the new primary after its settlement");
  });
}

void Proxy::resend(const Command& command, uint8_t history, Instant deadline) {
  if (command.element && history != markers_.history()) return scheduler_.count(kUnknownEnds);
  if (is_held(command.element) || !can_send()) {
    if (scheduler_.now() < deadline)
      scheduler_.after(50ms, [=, this] { resend(command, history, deadline); });
    return;
  }
  scheduler_.count(kResent);
  scheduler_.say("proxy %zu sends command %zu again", number_, command.element.value_or(0));
  if (command.element) site_.oracle.note_resent(*command.element);
  send(command.element, command.began, command.before, command.harm);
}

// ---- Commands.

bool Proxy::can_send() {
  const cluster::Shard& shard = shard_in(plan_);
  return plan_->backends.at(shard.primary.backend).state != cluster::BackendState::kEjected &&
         shard.failover_target == cluster::BackendSerial{} && frozen_until_ <= scheduler_.now() &&
         dial();
}

void Proxy::begin(std::optional<size_t> element) {
  if (commands_.size() < kMaxCommands && !is_held(element) && can_send())
    send(element, scheduler_.now(), site_.oracle.shown());
}

void Proxy::begin_deadly(std::optional<size_t> element, const Harm& harm) {
  // A known limit: behind a server's long silence, no request is suspect.
  if (oldest_sent_at() > scheduler_.now() - 20ms && !is_held(element) && can_send())
    send(element, scheduler_.now(), site_.oracle.shown(), harm);
}

void Proxy::send(std::optional<size_t> element, Instant began, const Elements& before,
                 const Harm& harm) {
  const bool waits = pool_in(plan_).spec.consistency == cluster::Consistency::kAll;
  Command& command =
      commands_.emplace_back(Command{++numbers_, element, waits, scheduler_.one_in(4),
                                     shard_in(plan_).since, shard_in(plan_).view, began, before});
  command.sent_at = scheduler_.now();
  command.harm = harm;
  const bool has_markers = waits && element;
  const uint64_t marker = has_markers ? publish(0, true) : 0;
  command.place = {links_.size(), ++link_->requests, marker};
  link_->out.send([this, link = link_, element, harm, number = command.number] {
    Server& server = link->server;
    if (!link->is_open()) return;
    if (harm) return harm(server);
    if (element && link->began_without_copies &&
        site_.cannot_fence(server, link->began_without_mark))
      site_.oracle.excuse(*element);
    const bool is_done = element ? server.add(*element) : !server.is_loading();
    replies_.send(
        [this, link, number, reply = is_done ? std::optional(server.elements()) : std::nullopt] {
          if (link == link_) on_reply(number, reply);
        });
  });
  if (has_markers && command.is_on_side_link) publish(0, true);
  if (!waits || command.is_on_side_link) return;
  command.round = tracker_.next();
  send_round(has_markers);
}

void Proxy::on_reply(uint64_t number, std::optional<Elements> reply) {
  const auto command = std::ranges::find(commands_, number, &Command::number);
  heard_ = scheduler_.now();
  if (command == commands_.end()) return;
  if (!reply || !command->waits) {
    if (reply && command->element) {
      last_written_ = command->began;
      scheduler_.say("proxy %zu answers write %zu without waiting, under map %u", number_,
                     *command->element, shard_in(plan_).index);
      site_.oracle.note_acknowledged(*command->element);
    }
    commands_.erase(command);
    return;
  }
  command->reply = reply;
  if (command->is_on_side_link) command->round = tracker_.next();
  if (!relay::AckTracker::must_wait(command->element.has_value(), false)) command->round = 0;
  tracker_.await(command->round);
  if (command->element) sequence_.on_write(command->round);
  repeats_ = 0;
  release();
}

uint64_t Proxy::publish(Round round, bool is_marker) {
  const uint64_t position = ++link_->requests;
  const relay::AckMessage message{round, links_.size(), is_marker ? position : 0};
  if (is_marker) markers_.on_marker_sent(message.connection, position);
  link_->out.send([this, link = link_, message] {
    if (link->is_open()) link->server.publish(number_, message);
  });
  return position;
}

void Proxy::send_round(bool is_marker) {
  const Round round = tracker_.begin_round(scheduler_.now());
  Link* link = link_;
  markers_.on_round_sent(round);
  if (std::exchange(deletes_sequence_, false)) {
    link->out.send([link] {
      if (link->is_open()) link->server.delete_sequence();
    });
  }
  // The relay misses the write in front of a round if that write takes several turns.
  if (sequence_.needs_increment(is_marker && round % 8 != 0)) {
    link->out.send([this, link, round] {
      if (!link->is_open()) return;
      replies_.send([this, link, round, number = link->server.increment()] {
        if (link == link_) sequence_.on_number(round, number);
      });
    });
  }
  publish(round, is_marker);
  link->out.send([this, link, round] {
    if (!link->is_open()) return;
    replies_.send([this, link, round, view = link->server.view()] {
      if (link == link_) on_view(round, view == 0 ? std::nullopt : std::optional(view));
    });
  });
}

void Proxy::on_view(Round round, std::optional<uint32_t> view) {
  using Next = relay::SequenceTracker::Next;
  tracker_.on_view(round, view);
  const Next next = sequence_.on_view(round, view);
  if (next == Next::kDeleteKey) deletes_sequence_ = true;
  if (next != Next::kNothing) tracker_.await(tracker_.next());
  release();
}

void Proxy::answer(const Command& command) {
  scheduler_.count(kAcknowledged);
  scheduler_.say("proxy %zu answers %s %zu with %zu elements, under map %u", number_,
                 command.element ? "write" : "read", command.element.value_or(0),
                 command.reply->count(), shard_in(plan_).index);
  if (site_.may_be_deceived(shard_in(plan_).view)) return;
  const Elements before = site_.oracle.without_later_losses(command.before, command.began);
  if (!tracker_.holds_writes()) {
    site_.oracle.judge_reply(command.since, before, *command.reply);
  } else if (command.since == shard_in(site_.map).since) {
    site_.oracle.judge_early_read(command.since, before, *command.reply);
  }
  if (command.element) {
    site_.check_copies(plan_, *command.element);
    last_written_ = std::max(last_written_, command.began);
    site_.oracle.note_acknowledged(*command.element);
  }
}

void Proxy::release() {
  std::erase_if(commands_, [&](const Command& command) {
    if (command.reply && is_held(command.element)) return false;
    if (!command.reply && !command.is_lost) return false;
    if (command.round > sequence_.limit(tracker_.released())) return false;
    if (command.reply && command.element) {
      // A settled write of the former primary lies before the first mark of this primary term.
      site_.note_position(*command.element,
                          std::max(sequence_.written(), {shard_in(plan_).since, 0}),
                          shard_in(plan_), command.view);
    }
    command.reply ? answer(command) : scheduler_.count(kUnknownEnds);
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
    if (tracker_.due_at() == base::kNever) return;
    ++repeats_;
    dial() ? send_round(false) : release();
  });
}

}  // namespace quorate::shard_simulation
