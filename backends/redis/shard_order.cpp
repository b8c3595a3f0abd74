#include "backends/redis/shard_order.h"

#include <algorithm>
#include <string_view>
#include <variant>

#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/resp_tree.h"
#include "consensus/failover/sighting.h"

namespace quorate::redis {
namespace {

using failover::OrderEnd;

/// Appends the commands of a deed.
struct DeedWriter {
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
    set("masteruser", failover::kFollowerUser);
    set("masterauth", password);
  }

  void operator()(const failover::WriteView& deed) const {
    commands.add({"sET", cluster::kViewKey, to_text(deed.mark)});
  }
  void operator()(const failover::SetLimits& deed) const {
    const cluster::ServerLimits& limits = deed.limits;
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
  void operator()(const failover::Invite& deed) const {
    commands.add({"ACL", "SETUSER", failover::kFollowerUser, "reset", "on",
                  '>' + acceptor::to_text(deed.password), "+psync", "+sync", "+replconf", "+ping"});
  }
  void operator()(const failover::Follow& deed) const {
    if (own.port != 0) announce(own);
    log_in(acceptor::to_text(deed.password));
    commands.add({"CLIENT", "KILL", "TYPE", "master"});
    commands.add({"REPLICAOF", other.host, std::to_string(other.port)});
  }
  void operator()(const failover::Lock&) const { log_in(failover::kNoPassword); }
  void operator()(const failover::Detach&) const { commands.add({"REPLICAOF", "NO", "ONE"}); }
  void operator()(const failover::HandOver& deed) const {
    if (own.port != 0) announce(own);
    log_in(acceptor::to_text(deed.password));
    commands.add({"FAILOVER", "TO", other.host, std::to_string(other.port), "TIMEOUT",
                  std::to_string(deed.timeout_ms)});
  }
  void operator()(const failover::AbortHandOver&) const { commands.add({"FAILOVER", "ABORT"}); }
  void operator()(const failover::Release&) const {
    commands.add({"REPLICAOF", "NO", "ONE"});
    set("masteruser", "");
    set("masterauth", "");
    announce({});
  }
  void operator()(const failover::KillClients& deed) const {
    for (const uint64_t id : deed.ids) commands.add({"CLIENT", "KILL", "ID", std::to_string(id)});
  }
};

/// A server may repeat a part of a command in its error, and errors are logged.
OrderResult refusal_of(const failover::Order& order, std::string_view command, std::string error) {
  std::visit(
      [&error](const auto& deed) {
        if constexpr (requires { deed.password; }) {
          const std::string password = acceptor::to_text(deed.password);
          error.resize(std::min(error.size(), error.find(password.substr(0, 8))));
        }
      },
      order.deed);
  return {OrderEnd::kRefused, complaint_about(command, error)};
}

}  // namespace

cluster::BackendSerial other_server_of(const failover::Order& order) {
  if (const auto* follow = std::get_if<failover::Follow>(&order.deed)) return follow->primary;
  if (const auto* hand_over = std::get_if<failover::HandOver>(&order.deed)) return hand_over->heir;
  return {};
}

Pipeline commands_of(const failover::Order& order, const ReplicationAddress& own,
                     const ReplicationAddress& other, const CommandNames& names) {
  Pipeline commands{.renamed = &names};
  const DeedWriter writer{commands, own, other};
  if (!is_conditional(order.deed)) {
    std::visit(writer, order.deed);
    return commands;
  }
  if (order.max_memory != 0) writer.set("maxmemory", "0");
  if (order.min_replicas != 0) writer.set("min-replicas-to-write", "0");
  commands.add({"mULTI"});
  std::visit(writer, order.deed);
  commands.add({"eXEC"});
  if (order.max_memory != 0) writer.set("maxmemory", order.max_memory);
  if (order.min_replicas != 0) writer.set("min-replicas-to-write", order.min_replicas);
  return commands;
}

OrderResult read_order(const failover::Order& order, const Pipeline& commands,
                       std::span<const std::string> replies) {
  if (replies.size() != commands.count()) return {};
  size_t first_queued = 0;
  for (size_t at = 0; at < replies.size(); ++at) {
    const auto parsed = wire::parse_resp_tree(replies[at]);
    if (!parsed.ok()) return {};
    const wire::RespTree& reply = parsed.value();
    const std::string& name = commands.names[at];
    if (reply.kind == wire::RespTree::Kind::kError)
      return refusal_of(order, name, std::string(reply.text));
    if (name == "MULTI") first_queued = at + 1;
    if (name != "EXEC") continue;
    if (reply.kind == wire::RespTree::Kind::kNil) return {OrderEnd::kOvertaken};
    if (reply.elements.size() != at - first_queued) return {};
    for (size_t queued = 0; queued < reply.elements.size(); ++queued) {
      const wire::RespTree& result = reply.elements[queued];
      if (result.kind != wire::RespTree::Kind::kError) continue;
      return refusal_of(order, commands.names[first_queued + queued], std::string(result.text));
    }
    break;
  }
  return {OrderEnd::kDone};
}

}  // namespace quorate::redis
