#include "proxy/control/shards/io/server_requests.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "backends/io/dialer.h"
#include "backends/redis/requirements.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_tree.h"
#include "consensus/base/pacing.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/config/address.h"
#include "proxy/control/plan/server_plan.h"

namespace quorate::control {
namespace {

using failover::CommandEnd;

constexpr base::Duration kTimeout = std::chrono::seconds(1);
/// A connection without requests is closed after this time.
constexpr base::Duration kLongestIdleTime = std::chrono::minutes(1);
constexpr base::Duration kBetweenTrials = std::chrono::seconds(1);
/// An operator may take a right away at any time. A failover must not be the first to notice.
constexpr base::Duration kBetweenTrialsOfReplica = std::chrono::seconds(10);
constexpr base::Duration kTimePerTrial = std::chrono::milliseconds(100);
/// Enough for the CLIENT LIST of 100,000 connections.
constexpr size_t kMaxPollBytes = size_t{64} << 20;

/// The meaning of each action, for the log.
struct ActionText {
  std::string operator()(const failover::WriteView& action) const {
    return "write view " + std::to_string(action.mark.view);
  }
  std::string operator()(const failover::SetLimits& action) const {
    return "set the limits of replication; min-replicas-to-write is " +
           std::to_string(action.limits.min_replicas);
  }
  std::string operator()(const failover::SetReplicaPassword&) const {
    return "accept a new replica password";
  }
  std::string operator()(const failover::ReplicaOf&) const { return "replicate from the primary"; }
  std::string operator()(const failover::ForgetPassword&) const {
    return "forget the replica password";
  }
  std::string operator()(const failover::Detach&) const { return "stop replicating"; }
  std::string operator()(const failover::FailoverTo&) const { return "switch over"; }
  std::string operator()(const failover::FailoverAbort&) const { return "abort the switchover"; }
  std::string operator()(const failover::Release&) const { return "leave the shard"; }
  std::string operator()(const failover::SetDisklessLoad& action) const {
    return "set repl-diskless-load to " + action.value;
  }
  std::string operator()(const failover::RewriteConfig&) const {
    return "repeat CONFIG REWRITE, because an earlier one may have saved the replication password";
  }
  std::string operator()(const failover::KillClients& action) const {
    if (action.ids.empty()) return "close all connections, because CLIENT LIST is denied";
    return "close " + std::to_string(action.ids.size()) + " connections of proxies with an old map";
  }
};

redis::ReplicationAddress replication_address(const cluster::ClusterMap& map,
                                              cluster::BackendSerial backend) {
  const auto found = map.backends.find(backend);
  if (found == map.backends.end()) return {};
  const cluster::BackendSpec& spec = found->second.spec;
  const auto address =
      config::parse_address(spec.replicate_from.empty() ? spec.address : spec.replicate_from);
  if (!address.ok()) return {};
  return {address.value().host, address.value().port};
}

/// Returns the host under which the server at `replica` knows a present or future primary. Redis
/// resolves a name on its main thread whenever the link is down. Without DNS, it would hang just
/// when it must take over.
std::string primary_host(const cluster::Backend& primary, const redis::ReplicationAddress& address,
                         const redis::ReplicationAddress& replica) {
  const auto numeric = [](const redis::ReplicationAddress& one) {
    return io::last_good_address({.host = one.host, .port = one.port});
  };
  const auto is_local = [](const std::string& ip) { return ip.starts_with("127.") || ip == "::1"; };
  const std::string ip = numeric(address);
  // Only the servers may know the meaning of replicate_from. A loopback address has a meaning
  // only on this host, and a link-local address only with its interface.
  const bool is_usable = !ip.empty() && primary.spec.replicate_from.empty() &&
                         !ip.starts_with("fe80:") &&
                         (!is_local(ip) || is_local(numeric(replica)) || is_local(replica.host));
  return is_usable ? ip : address.host;
}

}  // namespace

ServerRequests::ServerRequests(uv_loop_t* loop, io::ReadBuffer& buffer,
                               const config::Settings& settings,
                               const std::unique_ptr<failover::Failover>& failover,
                               std::function<void()> on_answer)
    : settings_(settings),
      failover_(failover),
      on_answer_(std::move(on_answer)),
      async_client_(loop, buffer) {}

void ServerRequests::run(const failover::ServerRequest& request, const cluster::ClusterMap& map) {
  Server& server = servers_[request.backend];
  // A request is still open only if its shard is gone. Its replies must not answer the new request.
  if (server.is_asked || server.address != request.address) async_client_.end(server.connection);
  server.request = request;
  server.is_asked = true;
  if (const auto* given = std::get_if<failover::ServerCommand>(&request.what))
    return command(server, *given, map);
  server.is_postponed = !find_server(server, request, map);
  if (server.is_postponed) return async_client_.end(server.connection);
  async_client_.renew_login(server.connection, server.plan);
  if (!async_client_.is_open(server.connection)) {
    server.connection = async_client_.open_redis(
        server.plan, kTimeout, [this, &server](const auto& why) { on_failure(server, why); });
    async_client_.set_max_bytes(server.connection, kMaxPollBytes);
    server.next_trial = {};
    server.is_named = server.is_fenced = false;
    leader_.cluster = map.cluster.high;
    leader_.generation = map.generation;
  }
  const auto& asked = std::get<failover::Poll>(request.what);
  const base::Instant now = common::monotonic_now();
  const bool is_trial_old =
      now - server.tried_at >= base::paced(kBetweenTrialsOfReplica, servers_.size(), kTimePerTrial);
  now >= server.next_trial || (server.is_linked && is_trial_old) ? try_commands(server, asked)
                                                                 : poll(server, asked);
}

void ServerRequests::try_commands(Server& server, const failover::Poll& asked) {
  const auto go_on = [this, &server, asked](failover::Capabilities found) {
    const bool is_fine = found.refusal.empty() && found.warning.empty();
    server.tried_at = common::monotonic_now();
    server.next_trial = is_fine ? base::kNever : server.tried_at + kBetweenTrials;
    server.capabilities = std::move(found);
    server.is_fenced ? poll(server, asked) : kill_earlier_connections(server, asked);
  };
  async_client_.set_timeout(server.connection, kTimeout);
  async_client_.ask(
      server.connection, redis::kBeginTrial, 1, [this, &server, go_on](const auto& begun) {
        if (auto refusal = redis::refusal_of_trial(begun[0])) return go_on({*refusal});
        // `async` and `all` need the same, because one command turns one into the other.
        constexpr auto kMode = cluster::Consistency::kAll;
        const redis::Pipeline commands = redis::trial_commands(kMode, server.names);
        async_client_.ask(
            server.connection, commands.bytes, commands.count(),
            [go_on](const auto& replies) { go_on(redis::read_trial(kMode, replies)); });
      });
}

void ServerRequests::kill_earlier_connections(Server& server, const failover::Poll& asked) {
  using Replies = client::AsyncClient::Replies;
  const auto go_on = [this, &server, asked](const Replies& replies) {
    const auto busy = std::ranges::find_if(replies, redis::is_transient_error);
    if (busy != replies.end())
      return on_failure(server,
                        {.text = redis::describe_error("CLIENT", wire::tree_of(*busy).text)});
    if (wire::tree_of(replies.back()).is_error()) server.is_fenced = false;
    poll(server, asked);
  };
  redis::Pipeline commands{.renamed = &server.names};
  commands.add({"HELLO", "2", "SETNAME",
                redis::leader_name(leader_, static_cast<uint64_t>(server.connection))});
  commands.add({wire::own_spelling("CLIENT"), "LIST", "TYPE", "normal"});
  async_client_.set_timeout(server.connection, kTimeout);
  async_client_.ask(server.connection, commands.bytes, commands.count(),
                    [this, &server, go_on](const Replies& replies) {
                      if (!std::exchange(server.is_named, true))
                        failover_->on_connected(server.request.ticket);
                      server.is_fenced = true;
                      const failover::KillClients earlier{redis::earlier_leader_connections(
                          wire::tree_of(replies.back()).text, leader_, [this](uint64_t number) {
                            return async_client_.is_open(client::ConnectionId{number});
                          })};
                      if (earlier.ids.empty()) return go_on(replies);
                      const redis::Pipeline kills =
                          redis::commands_of({earlier}, {}, {}, server.names);
                      async_client_.ask(server.connection, kills.bytes, kills.count(), go_on);
                    });
}

void ServerRequests::retry_postponed(const cluster::ClusterMap& map) {
  for (auto& [serial, server] : servers_) {
    if (server.is_postponed) run(failover::ServerRequest(server.request), map);
  }
}

void ServerRequests::forget(cluster::BackendSerial backend) {
  const auto found = servers_.find(backend);
  if (found == servers_.end()) return;
  async_client_.end(found->second.connection);
  // The server may go on as another backend, which must then kill this connection.
  for (auto& [serial, other] : servers_) {
    if (other.address != found->second.address) continue;
    other.is_fenced = false;
    other.next_trial = {};
  }
  servers_.erase(found);
}

void ServerRequests::begin_term(uint64_t term) {
  for (const auto& [serial, server] : servers_) async_client_.end(server.connection);
  servers_.clear();
  leader_.term = term;
}

void ServerRequests::close() {
  async_client_.close();
  servers_.clear();
}

/// The serving plan is of no use here: it lacks the servers that have left the map, and the pools
/// that this proxy does not serve.
bool ServerRequests::find_server(Server& server, const failover::ServerRequest& request,
                                 const cluster::ClusterMap& map) {
  const auto pool = map.pools.find(request.pool);
  if (pool != map.pools.end()) server.pool = pool->second.spec.name;
  server.address = request.address;
  const config::PoolSettings* own = settings_.find_pool(server.pool);
  relay::BackendPlan plan = server_plan(own, request.address);
  if (plan.tls != server.plan.tls) async_client_.end(server.connection);
  server.plan = std::move(plan);
  if (own != nullptr) server.names.lines = own->rename_commands;
  return own != nullptr || (pool != map.pools.end() && pool->second.is_plain_text);
}

void ServerRequests::poll(Server& server, const failover::Poll& poll) {
  if (poll.prompts) prompt(server);
  server.is_watched = false;
  const redis::Pipeline commands = redis::commands_of(poll, server.names);
  async_client_.set_timeout(server.connection, kTimeout);
  async_client_.ask(server.connection, commands.bytes, commands.count(),
                    [this, &server, poll](const client::AsyncClient::Replies& replies) {
                      auto seen = redis::read_poll(poll, replies);
                      if (!seen.ok()) return on_failure(server, {.text = seen.error()});
                      server.is_watched = seen.value().is_watched;
                      failover::ServerState server_state = std::move(seen).value().server_state;
                      server_state.capabilities = server.capabilities;
                      server.is_linked = server_state.is_linked;
                      server.announced_host = server_state.settings.announced_host;
                      failover_->on_poll_reply(end_request(server), std::move(server_state),
                                               common::monotonic_now());
                      on_answer_();
                    });
}

void ServerRequests::prompt(const Server& server) {
  const client::ConnectionId connection =
      async_client_.open_redis(server.plan, kTimeout, [](const base::Error&) {});
  async_client_.ask(
      connection, redis::prompt_commands().bytes, 1,
      [this, connection](const client::AsyncClient::Replies&) { async_client_.end(connection); });
}

void ServerRequests::command(Server& server, const failover::ServerCommand& command,
                             const cluster::ClusterMap& map) {
  const bool is_conditional = failover::is_conditional(command.action);
  if (!async_client_.is_open(server.connection) || (is_conditional && !server.is_watched)) {
    return end_command(server, {CommandEnd::kOvertaken});
  }
  const cluster::BackendSerial named = redis::other_server_of(command);
  redis::ReplicationAddress own = replication_address(map, server.request.backend);
  redis::ReplicationAddress other = replication_address(map, named);
  if (named != cluster::BackendSerial{} && other.port == 0) {
    return end_command(server, {CommandEnd::kRefused,
                                "the other server has no host and port: set its replicate_from"});
  }
  if (is_conditional) server.is_watched = false;  // EXEC ends the WATCH
  if (other.port != 0) {
    const std::string host = primary_host(map.backends.at(named), other, own);
    if (own.port != 0) own.host = primary_host(map.backends.at(server.request.backend), own, other);
    // FAILOVER TO needs the host that the other server has announced, and then replicates from that
    // host.
    const auto failover_target = servers_.find(named);
    const bool is_switchover = std::holds_alternative<failover::FailoverTo>(command.action) &&
                               failover_target != servers_.end() &&
                               !failover_target->second.announced_host.empty();
    other.host = is_switchover ? failover_target->second.announced_host : host;
  }
  failover::ServerCommand sent = command;
  if (auto* failover_to = std::get_if<failover::FailoverTo>(&sent.action))
    failover_to->publishes = !std::exchange(server.refuses_marker, false);
  const redis::Pipeline commands = redis::commands_of(sent, own, other, server.names);
  async_client_.set_timeout(server.connection, kTimeout);
  async_client_.ask(
      server.connection, commands.bytes, commands.count(),
      [this, &server, command, commands](const client::AsyncClient::Replies& replies) {
        end_command(server, redis::read_command_result(command, commands, replies));
      });
}

void ServerRequests::on_failure(Server& server, const base::Error& why) {
  async_client_.end(server.connection);
  if (!server.is_asked) return;
  if (std::holds_alternative<failover::ServerCommand>(server.request.what)) {
    return end_command(server, {CommandEnd::kUnknown, redis::sanitized(why.text)});
  }
  const failover::Miss miss = why.kind == base::ErrorKind::kNothingListens
                                  ? failover::Miss::kRefused
                                  : failover::Miss::kSilent;
  failover_->on_poll_failed(end_request(server), miss, redis::sanitized(why.text),
                            common::monotonic_now());
  on_answer_();
}

void ServerRequests::end_command(Server& server, const redis::CommandResult& result) {
  const failover::ServerAction& action =
      std::get<failover::ServerCommand>(server.request.what).action;
  const std::string text = std::visit(ActionText(), action);
  if (result.refuses_marker) {
    server.refuses_marker = true;
    common::log_warn("server refused PUBLISH, so the switchover closes the subscribers of events",
                     {{"pool", server.pool}, {"backend", server.address}});
  }
  if (result.end == CommandEnd::kDone) {
    server.last_failure.clear();
    const bool fences = std::holds_alternative<failover::KillClients>(action);
    (fences ? common::log_warn : common::log_debug)(
        fences ? "proxies fenced" : "server obeyed",
        {{"pool", server.pool}, {"backend", server.address}, {"command", text}});
  } else if (result.end != CommandEnd::kOvertaken &&
             std::exchange(server.last_failure, result.error) != result.error) {
    common::log_warn(result.end == CommandEnd::kRefused ? "server refused a command"
                                                        : "server did not answer a command",
                     {{"pool", server.pool},
                      {"backend", server.address},
                      {"command", text},
                      {"why", result.error}});
  }
  failover_->on_command_end(end_request(server), result.end, result.error, common::monotonic_now());
  on_answer_();
}

failover::Ticket ServerRequests::end_request(Server& server) {
  async_client_.set_timeout(server.connection, kLongestIdleTime);
  server.is_asked = false;
  return server.request.ticket;
}

}  // namespace quorate::control
