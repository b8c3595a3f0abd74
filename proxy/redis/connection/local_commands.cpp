#include "proxy/redis/connection/local_commands.h"

#include "backends/wire/resp_write.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/connection/listed_proxies.h"
#include "proxy/redis/slowlog/slowlog_commands.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

/// `primary` is nullptr if this proxy is no replica.
void append_role(std::string& out, const relay::ClusterNode* primary) {
  if (primary == nullptr) {
    out.append("*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n");
    return;
  }
  wire::append_array(out, 5);
  wire::append_bulk(out, "slave");
  wire::append_bulk(out, primary->host);
  wire::append_integer(out, primary->port);
  wire::append_bulk(out, "connected");
  wire::append_integer(out, 0);
}

}  // namespace

Stop LocalCommands::prepare(const Command& command) {
  // The log must have the client's earlier commands.
  if (command.spec.container == RedisCommand::kSlowlog && command.session.slots.in_flight() != 0)
    return Wait::kAnswered;
  return client_.prepare(command);
}

DispatchResult LocalCommands::run(const Command& command) {
  Session& session = command.session;
  const wire::CommandSpec& spec = command.spec;
  text_.clear();
  switch (spec.id) {
    case RedisCommand::kPing: return ping(command);
    case RedisCommand::kEcho: wire::append_bulk(text_, command.arguments[1]); break;
    case RedisCommand::kQuit:
      relay_.output.reply(session, kOkReply);
      session.closing = true;
      return kDone;
    case RedisCommand::kTime: {
      const int64_t now =
          (session.is_quorum() ? quorum_driver_.pools().now().wall : relay_.turn.wall_time())
              .count();
      wire::append_array(text_, 2);
      wire::append_bulk(text_, std::to_string(now / 1'000'000));
      wire::append_bulk(text_, std::to_string(now % 1'000'000));
      break;
    }
    case RedisCommand::kRole:
      append_role(text_, emulated_primary(session, *relay_.pools[session.listener_pool].plan));
      break;
    case RedisCommand::kSlowlogGet:
    case RedisCommand::kSlowlogHelp:
    case RedisCommand::kSlowlogLen:
    case RedisCommand::kSlowlogReset: run_slowlog(relay_.facts, command, text_); break;
    case RedisCommand::kHello: return connection_.hello(command);
    case RedisCommand::kAuth: return connection_.auth(command);
    case RedisCommand::kSelect: return databases_.select(command);
    case RedisCommand::kReset: return connection_.reset(session);
    case RedisCommand::kInfo: return info_.send(command);
    case RedisCommand::kPubsub:
    case RedisCommand::kPubsubChannels:
    case RedisCommand::kPubsubNumpat:
    case RedisCommand::kPubsubNumsub:
    case RedisCommand::kPubsubShardchannels:
    case RedisCommand::kPubsubShardnumsub: return pubsub_.describe(command);
    case RedisCommand::kAclWhoami:
    case RedisCommand::kAclUsers:
    case RedisCommand::kAclList: return users_.acl(command);
    default: {
      if (spec.id == RedisCommand::kClient || spec.container == RedisCommand::kClient) {
        return client_.run(command);
      }
      const bool is_cluster =
          spec.id == RedisCommand::kCluster || spec.container == RedisCommand::kCluster ||
          spec.id == RedisCommand::kAsking || spec.id == RedisCommand::kReadonly ||
          spec.id == RedisCommand::kReadwrite;
      if (is_cluster) return cluster_.run(command);
      return replies_.refuse(session, std::string("ERR '").append(spec.name).append(
                                          "' is not answered by this version of quorate"));
    }
  }
  return replies_.send_scratch(session, text_);
}

DispatchResult LocalCommands::ping(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  if (arguments.size() > 2) return replies_.refuse_arity(session, command.spec);
  if (const auto use = use_for_ping(session)) {
    const PoolPlan& plan = *relay_.pools[session.pool].plan;
    return forwarder_.send_on(command, relay_.backends[plan.nodes.front()], *use);
  }
  text_.clear();
  if (session.in_subscriber_mode()) {
    wire::append_array(text_, 2);
    wire::append_bulk(text_, "pong");
    wire::append_bulk(text_, arguments.size() == 2 ? arguments[1] : "");
  } else if (arguments.size() == 2) {
    wire::append_bulk(text_, arguments[1]);
  } else {
    text_ = "+PONG\r\n";
  }
  return replies_.send_scratch(session, text_);
}

std::optional<Use> LocalCommands::use_for_ping(const Session& session) {
  const PoolPlan& plan = *relay_.pools[session.pool].plan;
  const bool is_plain = plan.nodes.size() == 1 && !plan.by_slot && !session.is_quorum();
  if (!is_plain || session.is_subscribed() || session.slots.in_flight() != 0) {
    return std::nullopt;
  }
  link::Backend& backend = relay_.backends[plan.nodes.front()];
  if (!backend.available()) return Use::kShared;         // the client gets the backend's error
  if (session.tracking != nullptr) return Use::kShared;  // PONG must follow earlier invalidations
  if (relay::main_link_of(session, backend, session.flavor).pendings().empty()) return Use::kShared;
  if (!seems_busy(relay_, session, backend) || !relay_.links.keep_side_ready(session, backend)) {
    return std::nullopt;
  }
  return Use::kLarge;
}

}  // namespace quorate::redis
