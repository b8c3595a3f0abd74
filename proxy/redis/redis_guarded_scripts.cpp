// Scripts of a user with restricted rights. No backend ever runs such a script as it came:
//
//   EVAL script        is sent with the user's guard in front (backends/redis/script_guard.h)
//   EVALSHA name       becomes that EVAL; the script comes from the shelf
//   SCRIPT EXISTS      is answered from the shelf, as only those scripts can be guarded
//   FCALL              is refused: all users share a function's code
#include <algorithm>

#include "backends/redis/script_guard.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/redis_dialect.h"

namespace quorate::relay {

using wire::CommandSpec;
using wire::RedisCommand;

bool RedisDialect::dispatch_guarded(Session& session, const CommandSpec& spec,
                                    std::string_view raw) {
  const auto& arguments = request_.arguments;
  ScriptShelf& shelf = relay_.facts.scripts;
  const bool queues = session.transaction != nullptr && session.transaction->open;
  switch (spec.id) {
    case RedisCommand::kEval:
    case RedisCommand::kEvalRo:
      shelf.put(session.pool, arguments[1]);
      return eval_guarded(session, spec, arguments[1]);
    case RedisCommand::kEvalsha:
    case RedisCommand::kEvalshaRo:
      if (const auto script = shelf.find(session.pool, base::lower(arguments[1]))) {
        return eval_guarded(session, spec, *script);
      }
      if (!queues) return refuse(session, kNoScript);
      // In a transaction the error belongs into the reply of EXEC.
      return eval_guarded(session, spec, "return {err='" + std::string(kNoScript) + "'}");
    case RedisCommand::kScriptLoad: shelf.put(session.pool, arguments[2]); break;
    case RedisCommand::kScriptExists:
      if (!queues) return tell_shelved_scripts(session);
      break;
    case RedisCommand::kFcall:
    case RedisCommand::kFcallRo:
    case RedisCommand::kUnknown:
      abort_transaction(session);
      return refuse(session, no_permission(spec) +
                                 ": quorate can apply the rules of a restricted "
                                 "user only to EVAL and EVALSHA");
    default: break;
  }
  return dispatch_permitted(session, spec, raw);
}

bool RedisDialect::eval_guarded(Session& session, const CommandSpec& spec,
                                std::string_view script) {
  // Before 7.0 a server pastes a script into a function, and the script can end that function.
  const auto is_too_old = [this](cluster::BackendId member) {
    const std::string_view version = relay_.backends[member].server_version;
    return base::parse_integer<int>(version.substr(0, version.find('.'))).value_or(7) < 7;
  };
  if (std::ranges::any_of(relay_.pools[session.pool].plan->members, is_too_old)) {
    abort_transaction(session);
    return refuse(session, "NOPERM scripts of restricted users need Redis 7.0 or later");
  }
  const bool only_reads = spec.id == RedisCommand::kEvalRo || spec.id == RedisCommand::kEvalshaRo;
  const CommandSpec& eval = *wire::find_command(only_reads ? "eval_ro" : "eval");
  std::string command;
  wire::append_array(command, request_.arguments.size());
  wire::append_bulk(command, eval.name);
  wire::append_bulk(command, redis::guarded_script(guards_.of(session), script));
  for (const auto argument : std::span(request_.arguments).subspan(2)) {
    wire::append_bulk(command, argument);
  }
  wire::Request guarded;
  if (!frame_again(command, guarded)) {
    abort_transaction(session);
    return refuse(session, "ERR the script is too large");
  }
  std::swap(request_.arguments, guarded.arguments);
  const bool done = dispatch_permitted(session, eval, command);
  std::swap(request_.arguments, guarded.arguments);
  return done;
}

}  // namespace quorate::relay
