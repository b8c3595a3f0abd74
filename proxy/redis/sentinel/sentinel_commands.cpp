#include "proxy/redis/sentinel/sentinel_commands.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <string_view>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/redis/connection/listed_proxies.h"

namespace quorate::redis {

using base::equal_ignoring_case;
using session::TopicKind;
using wire::RedisCommand;

namespace {

constexpr size_t kLongestSentinelWord = 1024;
constexpr size_t kLongestShownCommand = 64;
constexpr std::string_view kNoSentinelLogin = "NOAUTH Authentication required.";

using InstanceFields = std::initializer_list<std::pair<std::string_view, std::string_view>>;

void append_instance(std::string& out, bool resp3, std::string_view name,
                     const relay::ClusterNode& proxy, const std::string& role,
                     InstanceFields more) {
  const std::string port = std::to_string(proxy.port);
  const std::string flags = proxy.is_ready ? role : "s_down," + role + ",disconnected";
  const InstanceFields common = {
      {"name", name}, {"ip", proxy.host}, {"port", port}, {"runid", proxy.id}, {"flags", flags}};
  wire::append_map(out, common.size() + more.size(), resp3);
  for (const InstanceFields& fields : {common, more}) {
    for (const auto& [field, value] : fields) wire::append_pair(out, field, value);
  }
}

void append_master(std::string& out, const SentinelView& view, bool resp3) {
  append_instance(out, resp3, view.name, view.master(), "master",
                  {{"role-reported", "master"},
                   {"config-epoch", "0"},
                   {"num-slaves", std::to_string(view.replicas().size())},
                   {"num-other-sentinels", std::to_string(view.other_sentinels.size())},
                   {"quorum", "1"}});
}

void append_no_master(std::string& out, bool resp3) { out.append(wire::null_array(resp3)); }

/// After nil, a client asks the next Sentinel.
void append_master_address(std::string& out, const SentinelView& view, bool resp3) {
  if (!view.master().is_ready) return append_no_master(out, resp3);
  wire::append_command(out, {view.master().host, std::to_string(view.master().port)});
}

void append_replica_list(std::string& out, const SentinelView& view, bool resp3) {
  const std::vector<relay::ClusterNode> replicas = view.replicas();
  wire::append_array(out, replicas.size());
  for (const relay::ClusterNode& proxy : replicas) {
    append_instance(out, resp3, proxy.host + ":" + std::to_string(proxy.port), proxy, "slave",
                    {{"role-reported", "slave"},
                     {"master-link-status", "ok"},
                     {"master-host", view.master().host},
                     {"master-port", std::to_string(view.master().port)},
                     {"slave-priority", "100"},
                     {"slave-repl-offset", "0"}});
  }
}

void append_sentinel_list(std::string& out, const SentinelView& view, bool resp3) {
  wire::append_array(out, view.other_sentinels.size());
  for (const relay::ClusterNode& proxy : view.other_sentinels) {
    append_instance(out, resp3, proxy.id, proxy, "sentinel", {});
  }
}

void append_quorum_check(std::string& out, const SentinelView& view, bool /*resp3*/) {
  if (!view.master().is_ready) return wire::append_error(out, "NOQUORUM 0 usable Sentinels.");
  wire::append_simple(out,
                      "OK " + std::to_string(view.replicas().size() + 1) + " usable Sentinels.");
}

/// A subcommand whose argument is the name of a master.
struct MasterSubcommand {
  std::string_view name;
  void (*append)(std::string& out, const SentinelView& view, bool resp3);
};
constexpr auto kMasterSubcommands = std::to_array<MasterSubcommand>({
    {"get-master-addr-by-name", append_master_address},
    {"get-primary-addr-by-name", append_master_address},
    {"master", append_master},
    {"primary", append_master},
    {"replicas", append_replica_list},
    {"slaves", append_replica_list},
    {"sentinels", append_sentinel_list},
    {"ckquorum", append_quorum_check},
});

}  // namespace

Stop SentinelCommands::run(Session& session, const wire::CommandLookup& lookup,
                           Arguments arguments) {
  if (sentinel_of(session, *relay_.pools[session.listener_pool].plan) == nullptr ||
      session.is_canary || in_multi(session)) {
    return std::nullopt;
  }
  if (const Stop stop = answer(session, lookup, arguments)) return stop;
  // AUTH, HELLO, RESET and QUIT are those of every port.
  const bool is_common =
      lookup.spec != nullptr && lookup.spec->flags.has(wire::CommandFlag::kNoAuth);
  if (!session.at_sentinel_port || is_common) return std::nullopt;
  if (!users_.may_ask_sentinel(session)) return replies_.refuse(session, kNoSentinelLogin);
  return replies_.refuse(session, "ERR unknown command '" +
                                      base::printable(arguments.front(), kLongestShownCommand) +
                                      "': this is a Sentinel port, which has no data");
}

Stop SentinelCommands::answer(Session& session, const wire::CommandLookup& lookup,
                              Arguments arguments) {
  const bool is_known = lookup.error == wire::CommandError::kNone;
  if (!is_known && equal_ignoring_case(arguments.front(), "SENTINEL"))
    return run_subcommand(session, arguments);
  if (!users_.may_ask_sentinel(session)) return std::nullopt;
  const Arguments names = arguments.subspan(1);
  switch (is_known ? lookup.spec->id : RedisCommand::kUnknown) {
    case RedisCommand::kSubscribe: return events_.subscribe(session, TopicKind::kChannel, names);
    case RedisCommand::kPsubscribe: return events_.subscribe(session, TopicKind::kPattern, names);
    case RedisCommand::kUnsubscribe:
      return events_.unsubscribe(session, TopicKind::kChannel, names);
    case RedisCommand::kPunsubscribe:
      return events_.unsubscribe(session, TopicKind::kPattern, names);
    default: return session.authenticated ? std::nullopt : run_without_user(session, arguments);
  }
}

Stop SentinelCommands::run_without_user(Session& session, Arguments arguments) {
  const auto is = [&](size_t index, std::string_view word) {
    return index < arguments.size() && equal_ignoring_case(arguments[index], word);
  };
  std::string reply;
  if (session.in_subscriber_mode()) {
    if (is(0, "PING"))
      wire::append_command(reply, {"pong", arguments.size() > 1 ? arguments[1] : ""});
  } else if (is(0, "PING")) {
    arguments.size() > 1 ? wire::append_bulk(reply, arguments[1])
                         : wire::append_simple(reply, "PONG");
  } else if (is(0, "CLIENT") && (is(1, "SETNAME") || is(1, "SETINFO"))) {
    return replies_.ok(session);
  } else if (is(0, "CLIENT") && is(1, "ID")) {
    wire::append_integer(reply, static_cast<int64_t>(session.client_id));
  } else if (is(0, "INFO")) {
    wire::append_verbatim(reply, info_text(session), is_resp3(session));
  } else if (is(0, "ROLE")) {
    const std::vector<const PoolPlan*> pools = pools_of(session);
    wire::append_array(reply, 2);
    wire::append_bulk(reply, "sentinel");
    wire::append_array(reply, pools.size());
    for (const PoolPlan* pool : pools) wire::append_bulk(reply, pool->sentinel->master_name);
  }
  if (reply.empty()) return std::nullopt;
  return replies_.send(session, reply);
}

DispatchResult SentinelCommands::run_subcommand(Session& session, Arguments arguments) {
  if (!users_.may_ask_sentinel(session)) return replies_.refuse(session, kNoSentinelLogin);
  if (session.in_subscriber_mode())
    return replies_.refuse(session, "ERR Can't execute 'sentinel' while subscribed");
  std::vector<std::string> words;
  for (size_t i = 1; i < arguments.size() && arguments.size() <= 3; ++i) {
    words.emplace_back(arguments[i].substr(0, kLongestSentinelWord));
  }
  // A client may notice the death of a proxy before the control thread has changed the plan. If
  // node-redis 5 is sent to a dead master, it waits for that master for ever.
  return questions_.gather(session, {.kind = session::ClientQuestion::Kind::kRefresh,
                                     .make_reply = [this, id = session.id, words] {
                                       return reply_to(*relay_.clients.find(id), words);
                                     }});
}

std::string SentinelCommands::reply_to(const Session& session,
                                       const std::vector<std::string>& words) const {
  const auto is = [&](std::string_view name, size_t count) {
    return words.size() == count && equal_ignoring_case(words.front(), name);
  };
  const auto view_of = [&](const PoolPlan* pool) { return sentinel_view(relay_, session, *pool); };
  const std::vector<const PoolPlan*> pools = pools_of(session);
  const auto named = std::ranges::find_if(pools, [&](const PoolPlan* pool) {
    return words.size() == 2 && pool->sentinel->master_name == words.back();
  });
  const auto* subcommand =
      std::ranges::find_if(kMasterSubcommands, [&](const auto& one) { return is(one.name, 2); });
  std::string reply;
  if (is("masters", 1) || is("primaries", 1)) {
    wire::append_array(reply, pools.size());
    for (const PoolPlan* pool : pools) append_master(reply, view_of(pool), is_resp3(session));
  } else if (is("myid", 1) && !pools.empty()) {
    wire::append_bulk(reply, view_of(pools.front()).proxies.front().id);
  } else if (subcommand == kMasterSubcommands.end()) {
    wire::append_error(
        reply,
        "ERR unknown subcommand or wrong number of arguments. quorate answers SENTINEL MASTERS and "
        "MYID, and with a name GET-MASTER-ADDR-BY-NAME, MASTER, REPLICAS, SENTINELS and CKQUORUM");
  } else if (named != pools.end()) {
    subcommand->append(reply, view_of(*named), is_resp3(session));
  } else if (subcommand->append == append_master_address) {
    append_no_master(reply, is_resp3(session));
  } else {
    wire::append_error(reply, "ERR No such master with that name");
  }
  return reply;
}

std::string SentinelCommands::info_text(const Session& session) const {
  const std::vector<const PoolPlan*> pools = pools_of(session);
  std::string text = "# Server\r\nredis_version:";
  text.append(server_.version(session)).append("\r\nredis_mode:sentinel\r\n\r\n# Sentinel\r\n");
  text.append("sentinel_masters:").append(std::to_string(pools.size())).append("\r\n");
  for (size_t i = 0; i < pools.size(); ++i) {
    const SentinelView view = sentinel_view(relay_, session, *pools[i]);
    const relay::ClusterNode& master = view.master();
    text.append("master").append(std::to_string(i)).append(":name=").append(view.name);
    text.append(",status=").append(master.is_ready ? "ok" : "sdown");
    text.append(",address=").append(master.host).append(":").append(std::to_string(master.port));
    text.append(",slaves=").append(std::to_string(view.replicas().size()));
    text.append(",sentinels=")
        .append(std::to_string(view.other_sentinels.size() + 1))
        .append("\r\n");
  }
  return text;
}

std::vector<const PoolPlan*> SentinelCommands::pools_of(const Session& session) const {
  std::vector<const PoolPlan*> pools;
  const PoolPlan& listener = *relay_.pools[session.listener_pool].plan;
  for (const auto& pool : relay_.pools.plan().pools) {
    if (pool != nullptr && shares_sentinel(listener, *pool)) pools.push_back(pool.get());
  }
  return pools;
}

}  // namespace quorate::redis
