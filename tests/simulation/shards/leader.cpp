#include "tests/simulation/shards/leader.h"

#include <algorithm>
#include <array>
#include <utility>
#include <variant>

#include "consensus/cluster/failover_mutation.h"

namespace quorate::shard_simulation {
namespace {

using failover::CommandEnd;

constexpr Duration kRequestTimeout = 1s;
constexpr std::array<const char*, std::variant_size_v<failover::ServerAction>> kActionNames = {
    "write view",
    "set limits",
    "invite",
    "replicaof",
    "lock",
    "detach",
    "failover to",
    "abort",
    "release",
    "kill clients",
    "set diskless load",
    "rewrite config"};

bool changes_role_or_mark(const failover::ServerAction& action) {
  return std::holds_alternative<failover::WriteView>(action) ||
         std::holds_alternative<failover::ReplicaOf>(action) ||
         std::holds_alternative<failover::Detach>(action);
}

}  // namespace

Leader::Leader(Site& site, size_t number, const Map& older)
    : site_(site),
      scheduler_(site.scheduler),
      number_(number),
      failover_([this] { return cluster::Nonce{scheduler_.draw(), 1}; }),
      cut_until_(site.servers.size()) {
  is_of_older_generation_ = older != nullptr;
  map_ = older != nullptr ? older : site.map;
  hear({}, [] {});
}

void Leader::on_commit() {
  if (is_former_ || is_stopped_) return;
  hear(scheduler_.latency(), [this, map = site_.map] {
    if (map->index > map_->index) map_ = map;
  });
}

void Leader::hear(Duration delay, Action action) {
  scheduler_.after(delay, [this, action = std::move(action)]() mutable {
    if (is_stopped_) return;
    if (frozen_until_ > scheduler_.now())
      return hear(frozen_until_ - scheduler_.now(), std::move(action));
    action();
    step();
  });
}

void Leader::step() {
  failover::Failover::Output output = failover_.step(*map_, scheduler_.now());
  for (const cluster::BackendSerial backend : output.finished) forget(backend);
  for (failover::ServerRequest& request : output.requests) send(std::move(request));
  for (failover::ShardProposal& proposal : output.proposals) propose(std::move(proposal));
  if (output.wake <= scheduler_.now()) scheduler_.violate("failover wants to run without a pause");
  if (output.wake >= wake_ && wake_ > scheduler_.now()) return;
  wake_ = output.wake;
  scheduler_.at(wake_, [this, wake = wake_] {
    if (wake == wake_ && !is_stopped_) frozen_until_ > wake ? hear({}, [] {}) : step();
  });
}

void Leader::propose(failover::ShardProposal proposal) {
  if (is_of_older_generation_) {
    return hear(scheduler_.between(1ms, 8ms), [this, proposal = std::move(proposal)] {
      auto next = std::make_shared<cluster::ClusterMap>(*map_);
      const bool is_applied = cluster::apply(*next, map_->index + 1, proposal.change).ok();
      map_ = std::move(next);
      failover_.on_proposal_end(proposal.ticket, is_applied, scheduler_.now());
    });
  }
  // A former leader's proposal may reach its successor. An answer may be lost.
  const Duration delay = is_former_ ? scheduler_.between(1ms, 500ms) : scheduler_.between(1ms, 8ms);
  is_proposing_ = true;
  scheduler_.after(delay, [this, map = map_, proposal = std::move(proposal)] {
    is_proposing_ = false;
    const auto refusal = cluster::validate(*site_.map, proposal.change);
    if (refusal && map == site_.map) {
      scheduler_.violate("the map refuses a proposal: " + refusal->text);
    }
    const bool is_applied = site_.commit(proposal.change) && !scheduler_.one_in(40);
    hear(scheduler_.latency(), [this, is_applied, ticket = proposal.ticket] {
      failover_.on_proposal_end(ticket, is_applied, scheduler_.now());
    });
  });
}

void Leader::send(failover::ServerRequest request) {
  Server& server = site_.server_at(request.address);
  Connection*& connection = current_[request.backend];
  const auto* command = std::get_if<failover::ServerCommand>(&request.what);
  if (connection == nullptr || !connection->is_open) {
    if (command != nullptr) {
      return hear({}, [this, ticket = request.ticket] {
        failover_.on_command_end(ticket, CommandEnd::kOvertaken, {}, scheduler_.now());
      });
    }
    connection = &connections_.emplace_back(
        Connection{server, server.process(), {map_->generation, number_}});
  }
  connection->ticket = request.ticket;
  progress_.at(server.number()).command = command != nullptr ? 1 + command->action.index() : 0;
  Server* named = nullptr;
  if (command != nullptr) {
    if (const auto* action = std::get_if<failover::ReplicaOf>(&command->action)) {
      named = &site_.server_of(map_, action->primary);
    } else if (const auto* failover_to = std::get_if<failover::FailoverTo>(&command->action)) {
      named = &site_.server_of(map_, failover_to->failover_target);
    }
  }
  const bool is_held = is_former_ && command != nullptr && scheduler_.one_in(3);
  const Instant deadline = scheduler_.now() + kRequestTimeout;
  scheduler_.after(is_held ? scheduler_.between(1ms, 900ms) : scheduler_.latency(),
                   [this, to = connection, request = std::move(request), named, deadline] {
                     arrive(*to, request, named, deadline);
                   });
}

void Leader::kill_earlier_connections(Connection& connection) {
  if (!std::exchange(connection.is_named, true)) {
    site_.named_connections.push_back(&connection);
    hear({}, [this, ticket = connection.ticket] { failover_.on_connected(ticket); });
  }
  // These two faults matter only at a server that denies CLIENT LIST.
  if (connection.server.denies_client_list() ||
      cluster::mutated(cluster::ShardMutation::kCommandWithoutCondition) ||
      cluster::mutated(cluster::ShardMutation::kRewriteViewAtOnce)) {
    return;
  }
  connection.is_fenced = true;
  std::erase_if(site_.named_connections, [&](Connection* other) {
    other->is_killed =
        &other->server == &connection.server &&
        (other->term < connection.term || (other->term == connection.term && !other->is_open));
    return other->is_killed;
  });
}

void Leader::forget(cluster::BackendSerial backend) {
  const auto forgotten = current_.extract(backend);
  if (!forgotten || forgotten.mapped() == nullptr) return;
  forgotten.mapped()->is_open = false;
  for (const auto& [serial, other] : current_) {
    if (other != nullptr && &other->server == &forgotten.mapped()->server) other->is_fenced = false;
  }
}

void Leader::end_unanswered(Connection& connection, bool is_poll, Duration delay) {
  if (!std::exchange(connection.is_open, false)) return;
  const bool is_refused = connection.process == 0 && delay < 100ms;
  hear(delay, [this, is_poll, is_refused, ticket = connection.ticket] {
    if (!is_poll)
      return failover_.on_command_end(ticket, CommandEnd::kUnknown, {}, scheduler_.now());
    failover_.on_poll_failed(ticket,
                             is_refused ? failover::Miss::kRefused : failover::Miss::kSilent,
                             "no answer", scheduler_.now());
  });
}

void Leader::arrive(Connection& connection, const failover::ServerRequest& request, Server* named,
                    Instant deadline) {
  Server& server = connection.server;
  const auto* poll = std::get_if<failover::Poll>(&request.what);
  const auto* command = std::get_if<failover::ServerCommand>(&request.what);
  const bool writes = poll != nullptr
                          ? poll->publishes
                          : std::holds_alternative<failover::WriteView>(command->action);
  const Instant open =
      std::max(cut_until_[server.number()], writes ? server.writes_at() : server.reads_at());
  if (open > scheduler_.now()) {
    if (open > deadline) end_unanswered(connection, poll != nullptr, deadline - scheduler_.now());
    if (poll != nullptr && !connection.is_open) return;
    // TCP sends lost bytes again after a growing pause, so a new connection can overtake them.
    return scheduler_.at(connection.is_open ? open : open + scheduler_.between({}, 2s),
                         [=, this, &connection] { arrive(connection, request, named, deadline); });
  }
  if (poll != nullptr) ++progress_.at(server.number()).polls;
  if (server.process() == 0 || server.process() != connection.process || connection.is_killed) {
    return end_unanswered(connection, poll != nullptr, scheduler_.latency());
  }
  if (poll != nullptr) {
    if (!connection.is_fenced) kill_earlier_connections(connection);
    connection.watched = server.touches();
    site_.cases.on_polled(server);
    if (poll->publishes) server.publish(Entry::kNobody, {});
    return hear(scheduler_.latency(),
                [this, ticket = request.ticket, seen = server.poll(*poll)]() mutable {
                  failover_.on_poll_reply(ticket, std::move(seen), scheduler_.now());
                });
  }
  const bool is_overtaken =
      connection.watched != server.touches() && is_conditional(command->action);
  if (is_of_older_generation_ && !is_overtaken && changes_role_or_mark(command->action))
    scheduler_.violate("an older generation takes a server back");
  const auto is_later = [&](const Connection* other) {
    return &other->server == &server && other->is_fenced && other->term > connection.term;
  };
  if (!is_of_older_generation_ && std::ranges::any_of(site_.named_connections, is_later))
    scheduler_.violate("a former leader's command runs after a poll of its successor");
  // Without CLIENT LIST, a later connection cannot stop a late command.
  const auto& all = site_.named_connections;
  if (std::any_of(std::ranges::find(all, &connection), all.end(), [&](const Connection* other) {
        return other != &connection && &other->server == &server && !other->is_fenced;
      })) {
    site_.may_keep_settings |= is_former_ || !connection.is_open;
  }
  const std::string error = is_overtaken ? "" : server.obey(*command, named);
  if (command->min_replicas != 0) server.set_min_replicas(command->min_replicas);  // behind EXEC
  if (is_overtaken) scheduler_.count(kOvertakenCommands);
  if (is_former_) scheduler_.count(kFormerLeadersCommands);
  scheduler_.say("leader %zu to server %zu: %s %s (view %u)", number_, server.number(),
                 kActionNames.at(command->action.index()),
                 is_overtaken ? "overtaken" : error.c_str(), server.view());
  site_.cases.on_command(server, *command, is_overtaken);
  site_.review();
  if (!connection.is_open) return;
  const CommandEnd end = is_overtaken    ? CommandEnd::kOvertaken
                         : error.empty() ? CommandEnd::kDone
                                         : CommandEnd::kRefused;
  hear(scheduler_.latency(), [this, end, error, ticket = request.ticket] {
    failover_.on_command_end(ticket, end, error, scheduler_.now());
  });
}

}  // namespace quorate::shard_simulation
