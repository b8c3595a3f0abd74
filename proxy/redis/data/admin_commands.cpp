#include "proxy/redis/data/admin_commands.h"

#include <algorithm>
#include <span>
#include <string>
#include <string_view>

#include "backends/wire/key_walk.h"
#include "backends/wire/route_class.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/slowlog/slowlog_commands.h"

namespace quorate::redis {

using wire::CommandSpec;
using wire::RedisCommand;

namespace {

/// Returns the position of the key in a DEBUG command, or 0 if the command has no key.
size_t key_of_debug(std::span<const std::string_view> arguments) {
  if (arguments.size() < 3) return 0;
  constexpr std::string_view kOfKeys[] = {"object",       "listpack",         "ziplist",
                                          "quicklist",    "sdslen",           "htstats-key",
                                          "digest-value", "quicklist-packed", "stringmatch-len"};
  return std::ranges::any_of(
             kOfKeys,
             [&](std::string_view word) { return base::equal_ignoring_case(word, arguments[1]); })
             ? 2
             : 0;
}

}  // namespace

DispatchResult AdminCommands::send(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  if (session.user == nullptr) return replies_.refuse(session, no_permission(spec));
  if (wire::is_denied_to_all(spec)) {
    return replies_.refuse(session,
                           "ERR '" + std::string(spec.name) + "' is not possible through quorate");
  }
  for (size_t i = 2; spec.id == RedisCommand::kConfigSet && i < arguments.size(); i += 2) {
    // A new password would lock the proxy out of its backends.
    if (!base::equal_ignoring_case(arguments[i], "requirepass")) continue;
    return replies_.refuse(session, "ERR CONFIG SET requirepass is not possible through quorate");
  }
  if (spec.id == RedisCommand::kConfigSet) {
    if (const auto reply = configure_slowlog(relay_.facts.slow_log, command)) {
      return reply->starts_with('-') ? replies_.refuse(session, reply->substr(1, reply->size() - 3))
                                     : replies_.send(session, *reply);
    }
  }
  PoolRuntime& pool = relay_.pools[session.pool];
  const wire::KeyWalk keys(spec, arguments);
  size_t key = keys.empty() ? 0 : keys.front();
  if (spec.id == RedisCommand::kDebug) key = key_of_debug(arguments);
  if (key != 0) return forwarder_.send(command, relay_.backends.for_key(pool, arguments[key]));
  const DispatchResult progress = broadcasts_.send(
      command, spec.join != wire::ReplyJoin::kNone ? spec.join : wire::ReplyJoin::kAllOk);
  // The question about a module's command uses another link, and must not overtake MODULE LOAD.
  if (progress.is_done() && spec.container == RedisCommand::kModule &&
      session.slots.in_flight() != 0) {
    session.hold_later_commands(Wait::kAnswered);
  }
  return progress;
}

}  // namespace quorate::redis
