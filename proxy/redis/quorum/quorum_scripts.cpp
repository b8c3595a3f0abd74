#include "proxy/redis/quorum/quorum_scripts.h"

#include <memory>
#include <string_view>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/filters/command_hooks.h"

namespace quorate::redis {

using wire::CommandSpec;
using wire::RedisCommand;

Stop QuorumScripts::intercept(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  relay::ScriptCache& cache = relay_.facts.scripts;
  if (has_trait(command.spec.id, wire::CommandTrait::kRunsScript)) return eval(command);
  switch (command.spec.id) {
    case RedisCommand::kScriptLoad:
      cache.put(session.listener_pool, arguments[2]);
      text_.clear();
      wire::append_bulk(text_, relay::script_name(arguments[2]));
      break;
    case RedisCommand::kScriptExists: return scripts_.exists_in_cache(command);
    case RedisCommand::kScriptFlush: {
      if (!Scripts::is_valid_flush(arguments)) {
        return replies_.refuse(session, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
      }
      cache.flush(session.listener_pool);
      return replies_.ok(session);
    }
    default: return std::nullopt;
  }
  return replies_.send(session, text_);
}

DispatchResult QuorumScripts::eval(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  const bool by_name = is_evalsha(spec.id);
  if (by_name && arguments[1].size() != relay::kScriptNameSize) {
    return replies_.refuse(session, kNoScript);
  }
  const auto count = base::parse_integer<int64_t>(arguments[2]);
  // The checks of users and of reserved keys find no keys behind "01", and a server refuses it.
  if (!count || std::to_string(*count) != arguments[2]) {
    return replies_.refuse(session, "ERR value is not an integer or out of range");
  }
  if (*count < 0) return replies_.refuse(session, "ERR Number of keys can't be negative");
  if (static_cast<size_t>(*count) > arguments.size() - 3) {
    return replies_.refuse(session, "ERR Number of keys can't be greater than number of args");
  }
  if (QuorumDataCommands::names_reserved_key(command))
    return replies_.refuse(session, kReservedKey);
  // The slot's owner asks the gate, too. A call that waits there holds up its key.
  const auto call = gate_.call_of(command);
  if (call) {
    const relay::SendDecision decision = gate_.admit(*relay_.pools[session.pool].plan, {&*call, 1});
    if (!decision.refusal.empty()) return replies_.refuse(session, decision.refusal);
    if (!decision.passes()) return gate_.wait(decision);
  }
  std::shared_ptr<const std::string> body;
  if (by_name) {
    body = relay_.facts.scripts.find(session.listener_pool, base::lower(arguments[1]));
    if (body == nullptr) return replies_.refuse(session, kNoScript);
  }
  const std::string_view source = by_name ? std::string_view(*body) : arguments[1];
  const auto commented = call ? with_caller(source, *call) : std::nullopt;
  const auto send = [&] {
    return submit(command, commented ? *commented : source, static_cast<size_t>(*count));
  };
  if (!call || call->has_ended) return send();
  return send_with_hook(session, *this, std::to_string(call->script->hash) + ' ' + *call->user,
                        send);
}

DispatchResult QuorumScripts::submit(const Command& command, std::string_view source, size_t keys) {
  Session& session = command.session;
  const RedisCommand id = command.spec.id;
  const Arguments rest = command.arguments.subspan(3);
  const bool read_only = id == RedisCommand::kEvalRo || id == RedisCommand::kEvalshaRo;
  const std::string_view pool = relay_.pools[session.pool].plan->name;
  const bool has_latch = !read_only && LatchedScript::has_latch(rest.first(keys));
  auto latched = has_latch ? std::make_unique<LatchedScript>() : nullptr;
  const auto refusal = has_latch
                           ? latched->assign(source, rest.first(keys), rest.subspan(keys), pool)
                           : quorum_command_.assign_script(source, rest.first(keys),
                                                           rest.subspan(keys), read_only, pool);
  if (refusal) return replies_.refuse(session, *refusal);
  if (!is_evalsha(id)) scripts_.add_to_cache(session, command.arguments[1]);
  if (has_latch) return quorum_driver_.operations().submit(session, std::move(latched));
  return quorum_commands_.submit_operation(session, quorum_command_);
}

std::string_view QuorumScripts::on_reply(Session&, std::string_view note, std::string_view reply) {
  if (reply.empty() || reply.starts_with('-')) return reply;
  const size_t blank = note.find(' ');
  relay_.facts.ended_scripts.add(*base::parse_integer<uint64_t>(note.substr(0, blank)),
                                 note.substr(blank + 1));
  return reply;
}

}  // namespace quorate::redis
