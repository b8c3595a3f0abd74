#include "backends/redis/shard_command.h"

#include <algorithm>
#include <string_view>
#include <variant>

#include "backends/redis/events/keyspace_event.h"
#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_tree.h"
#include "consensus/failover/server_state.h"
#include "consensus/ring/md5.h"

namespace quorate::redis {
namespace {

using failover::CommandEnd;

/// Appends the commands of a action.
struct ActionWriter {
  Pipeline& commands;
  const ReplicationAddress& own;
  const ReplicationAddress& other;

  void set(std::string_view name, std::string_view value) const {
    commands.add({"CONFIG", "SET", name, value});
  }
  void set(std::string_view name, uint64_t value) const { set(name, std::to_string(value)); }
  void announce(const ReplicationAddress& address) const {
    set("replica-announce-ip", address.host);
    set("replica-announce-port", address.port);
  }
  void log_in(std::string_view password) const {
    set("masteruser", failover::kReplicaUser);
    set("masterauth", password);
  }

  void operator()(const failover::WriteView& action) const {
    if (action.sequence == failover::WriteView::Sequence::kBegin) {
      commands.add({wire::own_spelling("SET"), cluster::kSequenceKey,
                    std::to_string(cluster::kFirstSequence)});
    } else if (action.sequence == failover::WriteView::Sequence::kDelete) {
      commands.add({wire::own_spelling("DEL"), cluster::kSequenceKey});
    }
    if (!action.mark.origin) return commands.add({wire::own_spelling("DEL"), cluster::kViewKey});
    commands.add({wire::own_spelling("SET"), cluster::kViewKey, to_text(action.mark)});
  }
  void operator()(const failover::SetLimits& action) const {
    const cluster::ServerLimits& limits = action.limits;
    set("min-replicas-max-lag", limits.max_lag_s);
    set("min-replicas-to-write", limits.min_replicas);
    set("replica-serve-stale-data", limits.serves_stale ? "yes" : "no");
    set("replica-read-only", limits.is_read_only ? "yes" : "no");
    set("replica-ignore-maxmemory", limits.ignores_max_memory ? "yes" : "no");
    set("repl-diskless-sync-delay", limits.sync_delay_s);
    set("repl-backlog-size", limits.backlog_bytes);
    set("client-output-buffer-limit", "replica " + std::to_string(limits.hard_bytes) + ' ' +
                                          std::to_string(limits.soft_bytes) + ' ' +
                                          std::to_string(limits.soft_s));
  }
  void operator()(const failover::SetReplicaPassword& action) const {
    commands.add({"ACL", "SETUSER", failover::kReplicaUser, "reset", "on",
                  '>' + acceptor::to_text(action.password), "+psync", "+sync", "+replconf",
                  "+ping"});
  }
  void operator()(const failover::ReplicaOf& action) const {
    if (own.port != 0) announce(own);
    log_in(acceptor::to_text(action.password));
    // A former replica of this server may still have a password, and would copy skipped commands.
    // The user keeps its rights: a refused ack on an open link would count as a skipped command.
    commands.add({"ACL", "SETUSER", failover::kReplicaUser, "off"});
    commands.add({"CLIENT", "KILL", "TYPE", "master"});
    // A subscription would survive a full resync, and lack the messages that the resync skips.
    commands.add({"CLIENT", "KILL", "TYPE", "pubsub"});
    commands.add({"REPLICAOF", other.host, std::to_string(other.port)});
  }
  void operator()(const failover::ForgetPassword&) const { log_in(failover::kNoPassword); }
  void operator()(const failover::Detach&) const { commands.add({"REPLICAOF", "NO", "ONE"}); }
  void operator()(const failover::FailoverTo& action) const {
    if (own.port != 0) announce(own);
    log_in(acceptor::to_text(action.password));
    // The server makes no event between the two commands. The attempt is named without its secret.
    const uint32_t attempt = ring::md5(acceptor::to_text(action.password)).front();
    const std::string marker = std::string(kSwitchoverMarker) + std::to_string(attempt);
    if (action.publishes) commands.add({"PUBLISH", kEventChannel, marker});
    commands.add({"FAILOVER", "TO", other.host, std::to_string(other.port), "TIMEOUT",
                  std::to_string(action.timeout_ms)});
  }
  void operator()(const failover::FailoverAbort&) const { commands.add({"FAILOVER", "ABORT"}); }
  void operator()(const failover::Release&) const {
    commands.add({"REPLICAOF", "NO", "ONE"});
    set("masteruser", "");
    set("masterauth", "");
    announce({});
  }
  void operator()(const failover::SetDisklessLoad& action) const {
    set("repl-diskless-load", action.value);
  }
  void operator()(const failover::RewriteConfig&) const { commands.add({"CONFIG", "REWRITE"}); }
  void operator()(const failover::KillClients& action) const {
    if (action.ids.empty()) commands.add({"CLIENT", "KILL", "TYPE", "normal"});
    for (const uint64_t id : action.ids) commands.add({"CLIENT", "KILL", "ID", std::to_string(id)});
  }
};

/// A server may repeat a part of a command in its error, and errors are logged.
CommandResult refusal_of(const failover::ServerCommand& command, std::string_view name,
                         std::string error) {
  std::visit(
      [&error](const auto& action) {
        if constexpr (requires { action.password; }) {
          const std::string password = acceptor::to_text(action.password);
          error.resize(std::min(error.size(), error.find(password.substr(0, 8))));
        }
      },
      command.action);
  return {CommandEnd::kRefused, describe_error(name, error)};
}

}  // namespace

cluster::BackendSerial other_server_of(const failover::ServerCommand& command) {
  if (const auto* replica_of = std::get_if<failover::ReplicaOf>(&command.action))
    return replica_of->primary;
  if (const auto* failover_to = std::get_if<failover::FailoverTo>(&command.action))
    return failover_to->failover_target;
  return {};
}

Pipeline commands_of(const failover::ServerCommand& command, const ReplicationAddress& own,
                     const ReplicationAddress& other, const CommandNames& names) {
  Pipeline commands{.renamed = &names};
  const ActionWriter writer{commands, own, other};
  if (!is_conditional(command.action)) {
    std::visit(writer, command.action);
    return commands;
  }
  if (command.max_memory != 0) writer.set("maxmemory", "0");
  if (command.min_replicas != 0) writer.set("min-replicas-to-write", "0");
  commands.add({wire::own_spelling("MULTI")});
  if (command.kills_clients) writer(failover::KillClients{});
  std::visit(writer, command.action);
  if (command.claim) writer.set(cluster::kClaimSetting, to_text(*command.claim));
  commands.add({wire::own_spelling("EXEC")});
  if (command.max_memory != 0) writer.set("maxmemory", command.max_memory);
  if (command.min_replicas != 0) writer.set("min-replicas-to-write", command.min_replicas);
  return commands;
}

CommandResult read_command_result(const failover::ServerCommand& command, const Pipeline& commands,
                                  std::span<const std::string> replies) {
  if (replies.size() != commands.count()) return {};
  size_t first_queued = 0;
  for (size_t at = 0; at < replies.size(); ++at) {
    const auto parsed = wire::parse_resp_tree(replies[at]);
    if (!parsed) return {};
    const wire::RespTree& reply = *parsed;
    const std::string& name = commands.names[at];
    if (reply.is_error() && name == "PUBLISH")
      return {.end = CommandEnd::kOvertaken, .refuses_marker = true};
    if (reply.is_error()) return refusal_of(command, name, reply.text);
    if (name == "MULTI") first_queued = at + 1;
    if (name != "EXEC") continue;
    if (reply.kind == wire::RespTree::Kind::kNil) return {CommandEnd::kOvertaken};
    if (reply.elements.size() != at - first_queued) return {};
    for (size_t queued = 0; queued < reply.elements.size(); ++queued) {
      const wire::RespTree& result = reply.elements[queued];
      if (!result.is_error()) continue;
      return refusal_of(command, commands.names[first_queued + queued], result.text);
    }
    break;
  }
  return {CommandEnd::kDone};
}

}  // namespace quorate::redis
