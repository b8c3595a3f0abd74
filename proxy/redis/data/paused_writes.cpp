#include "proxy/redis/data/paused_writes.h"

#include "backends/wire/function_list.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

using wire::CommandFlag;
using wire::RedisCommand;

Stop PausedWrites::check(const Command& command) {
  Session& session = command.session;
  const bool writes = command.spec.id == RedisCommand::kExec
                          ? session.transaction != nullptr && session.transaction->writes
                          : may_replicate(command);
  if (!writes) return std::nullopt;
  if (command.spec.id == RedisCommand::kFcall && !session.is_quorum()) {
    return check_function(command);
  }
  return Wait::kPaused;
}

bool PausedWrites::may_replicate(const Command& command) const {
  const auto writes = [](std::string_view script) {
    const std::string_view first_line = script.substr(0, script.find('\n'));
    return !first_line.starts_with("#!") || !first_line.contains("no-writes");
  };
  switch (command.spec.id) {
    case RedisCommand::kEval: return writes(command.arguments[1]);
    case RedisCommand::kEvalsha: {
      const std::string name = base::lower(command.arguments[1]);
      const auto body = relay_.facts.scripts.find(command.session.listener_pool, name);
      return body == nullptr || writes(*body);
    }
    case RedisCommand::kUnknown:  // COMMAND does not show whether a module's command may replicate
      return command.spec.flags.has(CommandFlag::kWrite) ||
             (command.spec.flags.has(CommandFlag::kModule) &&
              !command.spec.flags.has(CommandFlag::kReadonly));
    default:
      return has_trait(command.spec.id, wire::CommandTrait::kPausedAsWrite) ||
             command.spec.flags.has(CommandFlag::kWrite);
  }
}

Stop PausedWrites::check_function(const Command& command) {
  Session& session = command.session;
  const Function* function = functions_.find(session);
  if ((function != nullptr && function->is_answered) || failed_.is_lost(session)) {
    const bool only_reads = function != nullptr && function->only_reads;
    functions_.erase(session);
    failed_.end_command(session);
    if (only_reads) return std::nullopt;
    return Wait::kPaused;
  }
  if (session.slots.in_flight() != 0) return Wait::kAnswered;  // FUNCTION LOAD may be in flight
  const std::string question = wire::encode_command({"FUNCTION", "LIST"});
  if (!ask_any_backend(session, question)) return Wait::kPaused;
  functions_[session].name = command.arguments[1];
  return Wait::kQuestion;
}

void PausedWrites::on_answer(Session* session, link::Link&, const link::Pending&,
                             std::string_view answer) {
  if (session == nullptr) return;
  Function& function = functions_[*session];
  function.is_answered = true;
  function.only_reads = wire::has_function_flag(answer, function.name, "no-writes");
}

}  // namespace quorate::redis
