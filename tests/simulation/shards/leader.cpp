#include "tests/simulation/shards/leader.h"

#include <algorithm>
#include <array>
#include <utility>
#include <variant>

namespace quorate::shard_simulation {
namespace {

using failover::OrderEnd;

constexpr Duration kErrandTimeout = 1s;
constexpr std::array<const char*, std::variant_size_v<failover::Deed>> kDeedNames = {
    "write view", "set limits", "invite", "follow",  "lock",
    "detach",     "hand over",  "abort",  "release", "kill clients"};

}  // namespace

Leader::Leader(Site& site, size_t number)
    : site_(site),
      agenda_(site.agenda),
      number_(number),
      succession_([this] {
        return cluster::Nonce{agenda_.draw(), 1};
      }),
      cut_until_(site.servers.size()) {
  map_ = site.map;
  hear({}, [] {});
}

void Leader::on_commit() {
  if (is_deposed_ || is_stopped_) return;
  hear(agenda_.latency(), [this, map = site_.map] {
    if (map->index > map_->index) map_ = map;
  });
}

void Leader::hear(Duration delay, Action action) {
  agenda_.after(delay, [this, action = std::move(action)]() mutable {
    if (is_stopped_) return;
    if (frozen_until_ > agenda_.now())
      return hear(frozen_until_ - agenda_.now(), std::move(action));
    action();
    step();
  });
}

void Leader::step() {
  failover::Succession::Output output = succession_.step(*map_, agenda_.now());
  for (const cluster::BackendSerial backend : output.finished) current_.erase(backend);
  for (failover::Errand& errand : output.errands) send(std::move(errand));
  for (failover::ShardProposal& proposal : output.proposals) propose(std::move(proposal));
  if (output.wake <= agenda_.now()) agenda_.violate("succession wants to run without a pause");
  if (output.wake >= wake_ && wake_ > agenda_.now()) return;
  wake_ = output.wake;
  agenda_.at(wake_, [this, wake = wake_] {
    if (wake == wake_ && !is_stopped_) frozen_until_ > wake ? hear({}, [] {}) : step();
  });
}

void Leader::propose(failover::ShardProposal proposal) {
  // A former leader's proposal may reach its successor. An answer may be lost.
  const Duration delay = is_deposed_ ? agenda_.between(1ms, 500ms) : agenda_.between(1ms, 8ms);
  agenda_.after(delay, [this, map = map_, proposal = std::move(proposal)] {
    const auto refusal = cluster::validate(*site_.map, proposal.change);
    if (refusal && map == site_.map) {
      agenda_.violate("the map refuses a proposal: " + refusal->text);
    }
    const bool is_applied = site_.commit(proposal.change) && !agenda_.one_in(40);
    hear(agenda_.latency(), [this, is_applied, ticket = proposal.ticket] {
      succession_.settled(ticket, is_applied, agenda_.now());
    });
  });
}

void Leader::send(failover::Errand errand) {
  Server& server = site_.server_at(errand.address);
  Connection*& connection = current_[errand.backend];
  const auto* order = std::get_if<failover::Order>(&errand.what);
  if (connection == nullptr || !connection->is_open) {
    if (order != nullptr) {
      return hear({}, [this, ticket = errand.ticket] {
        succession_.ordered(ticket, OrderEnd::kOvertaken, {}, agenda_.now());
      });
    }
    connection = &connections_.emplace_back(Connection{server, server.process()});
  }
  connection->ticket = errand.ticket;
  Server* named = nullptr;
  if (order != nullptr) {
    if (const auto* deed = std::get_if<failover::Follow>(&order->deed)) {
      named = &site_.server_of(map_, deed->primary);
    } else if (const auto* hand_over = std::get_if<failover::HandOver>(&order->deed)) {
      named = &site_.server_of(map_, hand_over->heir);
    }
  }
  const bool is_held = is_deposed_ && order != nullptr && agenda_.one_in(3);
  const Instant deadline = agenda_.now() + kErrandTimeout;
  agenda_.after(is_held ? agenda_.between(1ms, 900ms) : agenda_.latency(),
                [this, to = connection, errand = std::move(errand), named, deadline] {
                  arrive(*to, errand, named, deadline);
                });
}

void Leader::end_unanswered(Connection& connection, bool is_look, Duration delay) {
  if (!std::exchange(connection.is_open, false)) return;
  const bool is_refused = connection.process == 0 && delay < 100ms;
  hear(delay, [this, is_look, is_refused, ticket = connection.ticket] {
    if (!is_look) return succession_.ordered(ticket, OrderEnd::kUnknown, {}, agenda_.now());
    succession_.missed(ticket, is_refused ? failover::Miss::kRefused : failover::Miss::kSilent,
                       "no answer", agenda_.now());
  });
}

void Leader::arrive(Connection& connection, const failover::Errand& errand, Server* named,
                    Instant deadline) {
  Server& server = connection.server;
  const auto* look = std::get_if<failover::Look>(&errand.what);
  const auto* order = std::get_if<failover::Order>(&errand.what);
  const bool writes =
      look != nullptr ? look->publishes : std::holds_alternative<failover::WriteView>(order->deed);
  const Instant open =
      std::max(cut_until_[server.number()], writes ? server.writes_at() : server.reads_at());
  if (open > agenda_.now()) {
    if (open > deadline) end_unanswered(connection, look != nullptr, deadline - agenda_.now());
    if (look != nullptr && !connection.is_open) return;
    return agenda_.at(open,
                      [=, this, &connection] { arrive(connection, errand, named, deadline); });
  }
  if (server.process() == 0 || server.process() != connection.process) {
    return end_unanswered(connection, look != nullptr, agenda_.latency());
  }
  if (look != nullptr) {
    connection.watched = server.touches();
    if (look->publishes) server.publish(Entry::kNobody, 0);
    return hear(agenda_.latency(),
                [this, ticket = errand.ticket, seen = server.look(*look)]() mutable {
                  succession_.saw(ticket, std::move(seen), agenda_.now());
                });
  }
  const bool is_overtaken = connection.watched != server.touches() && is_conditional(order->deed);
  const std::string error = is_overtaken ? "" : server.obey(*order, named);
  if (is_overtaken) agenda_.count(kOvertakenOrders);
  if (is_deposed_) agenda_.count(kFormerLeadersOrders);
  agenda_.say("leader %zu to server %zu: %s %s (view %u)", number_, server.number(),
              kDeedNames.at(order->deed.index()), is_overtaken ? "overtaken" : error.c_str(),
              server.view());
  site_.review();
  if (!connection.is_open) return;
  const OrderEnd end = is_overtaken    ? OrderEnd::kOvertaken
                       : error.empty() ? OrderEnd::kDone
                                       : OrderEnd::kRefused;
  hear(agenda_.latency(), [this, end, error, ticket = errand.ticket] {
    succession_.ordered(ticket, end, error, agenda_.now());
  });
}

}  // namespace quorate::shard_simulation
