#include "proxy/redis/filters/library_filter.h"

#include <vector>

#include "backends/redis/placement_guard.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/filters/command_hooks.h"

namespace quorate::redis {

DispatchResult LibraryFilter::run(const Command& command, const Next& next) {
  if (command.spec.container != wire::RedisCommand::kFunction) return next(command);
  Session& session = command.session;
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  if (!is_needed(pool)) return next(command);
  if (command.spec.id == wire::RedisCommand::kFunctionList && !in_multi(session))
    return send_with_hook(session, *this, {}, [&] { return next(command); });
  if (command.spec.id != wire::RedisCommand::kFunctionLoad) return next(command);
  std::vector<std::string_view> words(command.arguments.begin(), command.arguments.end());
  const std::string code = guarded_library(pool.placement.spec(), words.back());
  words.back() = code;
  std::string bytes;
  wire::append_command(bytes, words);
  return next({session, command.spec, words, bytes});
}

std::string_view LibraryFilter::on_reply(Session&, std::string_view, std::string_view reply) {
  reply_.clear();
  wire::RespCursor cursor(reply);
  for (wire::RespElement element; cursor.read(element); reply = cursor.rest()) {
    if (element.is_bulk()) {
      wire::append_bulk(reply_, unguarded_library(element.text));
    } else {
      reply_.append(reply, 0, reply.size() - cursor.rest().size());
    }
  }
  return reply_.append(reply);
}

}  // namespace quorate::redis
