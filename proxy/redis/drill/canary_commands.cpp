#include "proxy/redis/drill/canary_commands.h"

#include <string>

#include "consensus/base/text.h"
#include "consensus/cluster/canary_keys.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

Stop log_in_to_drill(Core& relay, OwnReplies& replies, Session& session, Arguments arguments) {
  if (arguments.size() != 3 || !base::equal_ignoring_case(arguments[0], "QUORATE") ||
      !base::equal_ignoring_case(arguments[1], "DRILL")) {
    return std::nullopt;
  }
  if (session.transaction != nullptr || session.listens() || session.database != 0) {
    return replies.refuse_and_abort(session, "ERR QUORATE DRILL needs a new connection");
  }
  // A canary may come before the proxy has heard of its drill. That is no real client's error.
  session.is_canary = true;
  // The secret has 128 random bits, so guesses need no delay.
  if (!relay.pools.plan().drill.accepts(arguments[2])) {
    session.closing = true;
    return replies.refuse(session, "ERR " + std::string(relay::kWrongDrillSecret));
  }
  session.authenticated = true;
  session.restrict_commands();
  return replies.send(session, kOkReply);
}

bool is_canary_command(const Command& command) {
  using enum wire::RedisCommand;
  switch (command.spec.id) {
    case kPing:
    case kQuit: return true;
    case kDel: return command.arguments.size() == 2 && cluster::is_canary_key(command.arguments[1]);
    case kGet:
    case kSet:
    case kIncrby:
    case kSadd:
    case kSmembers:
    case kExpire: return cluster::is_canary_key(command.arguments[1]);
    default: return false;
  }
}

bool is_check_of_canary(const Command& command) {
  return command.arguments.front() == command.spec.name;
}

}  // namespace quorate::redis
