#include "proxy/redis/filters/own_event_filter.h"

#include "backends/redis/events/keyspace_event.h"
#include "backends/redis/script_guard.h"
#include "proxy/redis/busy/script_calls.h"

namespace quorate::redis {

DispatchResult OwnEventFilter::run(const Command& command, const Next& next) {
  Session& session = command.session;
  if ((!session.hides_sets && !session.hides_misses) || session.is_quorum()) return next(command);
  std::optional<std::string> script;
  if (session.hides_sets && session.is_raw) script = marked_rewrite(command);
  if (session.hides_misses && !script) script = marked_read(command.arguments);
  return script ? next({session, command.spec, command.arguments, *script}) : next(command);
}

std::optional<std::string> OwnEventFilter::marked_rewrite(const Command& command) {
  const Arguments words = command.arguments;
  if (command.spec.id == wire::RedisCommand::kSet && words.size() == 5 && words[3] == "XX" &&
      words[4] == "KEEPTTL") {
    return marked_write(words);
  }
  if (command.spec.id != wire::RedisCommand::kEval || words[2] != "1") return std::nullopt;
  if (!is_field_script(behind_guard(scripts_.guard_of(command.session), words[1])))
    return std::nullopt;
  return marked_script(words);
}

}  // namespace quorate::redis
