#include "proxy/redis/filters/guarded_scripts.h"

#include <algorithm>
#include <string>

#include "backends/redis/script_guard.h"
#include "backends/wire/resp_request.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/busy/script_calls.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

std::string restriction_of(const Session& session) {
  return session.uses_other_pool() ? "a prefix in another pool" : "a restricted user";
}

}  // namespace

DispatchResult GuardedScripts::run(const Command& command, const Next& next) {
  Session& session = command.session;
  const bool is_about_scripts = command.spec.categories.has(wire::AclCategory::kScripting);
  if (!is_about_scripts || scripts_.guard_of(session).empty()) return next(command);
  const Arguments arguments = command.arguments;
  relay::ScriptCache& cache = relay_.facts.scripts;
  const bool queues = in_multi(session);
  switch (command.spec.id) {
    case RedisCommand::kEval:
    case RedisCommand::kEvalRo:
      cache.put(session.listener_pool, arguments[1]);
      return eval_guarded(command, arguments[1], next);
    case RedisCommand::kEvalsha:
    case RedisCommand::kEvalshaRo:
      if (const auto script = cache.find(session.listener_pool, base::lower(arguments[1]))) {
        return eval_guarded(command, *script, next);
      }
      if (!queues) return replies_.refuse(session, kNoScript);
      // In a transaction, the error must be an element of the reply of EXEC.
      return eval_guarded(command, "return {err='" + std::string(kNoScript) + "'}", next);
    case RedisCommand::kScriptLoad: cache.put(session.listener_pool, arguments[2]); break;
    case RedisCommand::kScriptExists:
      if (!queues) return scripts_.exists_in_cache(command);
      break;
    // Another user would run the code of a library with all rights.
    case RedisCommand::kFunctionLoad:
    case RedisCommand::kFunctionRestore:
    case RedisCommand::kFcall:
    case RedisCommand::kFcallRo:
    case RedisCommand::kUnknown:
      return replies_.refuse_and_abort(
          session, no_permission(command.spec) + ": quorate can apply the rules of " +
                       restriction_of(session) + " only to EVAL and EVALSHA");
    default: break;
  }
  return next(command);
}

DispatchResult GuardedScripts::eval_guarded(const Command& command, std::string_view script,
                                            const Next& next) {
  Session& session = command.session;
  // The guard does not compile on an older server, whose error would not say why.
  const auto is_too_old = [this](cluster::BackendId node) {
    const std::string_view version = relay_.backends[node].server_version;
    return base::parse_integer<int>(version.substr(0, version.find('.'))).value_or(7) < 7;
  };
  if (std::ranges::any_of(relay_.pools[session.pool].plan->nodes, is_too_old)) {
    return replies_.refuse_and_abort(
        session, "NOPERM the scripts of " + restriction_of(session) + " need Redis 7.0 or later");
  }
  const bool only_reads =
      command.spec.id == RedisCommand::kEvalRo || command.spec.id == RedisCommand::kEvalshaRo;
  const wire::CommandSpec& eval = *wire::find_command(only_reads ? "eval_ro" : "eval");
  std::string bytes;
  wire::append_array(bytes, command.arguments.size());
  wire::append_bulk(bytes, eval.name);
  wire::append_bulk(bytes, with_name(guarded_script(scripts_.guard_of(session), script),
                                     relay::script_name(script)));
  for (const auto argument : command.arguments.subspan(2)) {
    wire::append_bulk(bytes, argument);
  }
  wire::Request guarded;
  if (!frame_again(bytes, guarded)) {
    return replies_.refuse_and_abort(session, "ERR the script is too large");
  }
  return next({session, eval, guarded.arguments, bytes});
}

}  // namespace quorate::redis
