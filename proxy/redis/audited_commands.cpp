#include "proxy/redis/audited_commands.h"

#include <string>
#include <string_view>

#include "consensus/base/text.h"
#include "proxy/relay/clients/command_audit.h"

namespace quorate::redis {

namespace {

std::string_view audited_name(wire::RedisCommand id) {
  using enum wire::RedisCommand;
  return id == kFlushall  ? "FLUSHALL"
         : id == kFlushdb ? "FLUSHDB"
         : id == kSwapdb  ? "SWAPDB"
                          : "CONFIG SET";
}

/// Returns the names of the settings of CONFIG SET. Their values may be passwords.
std::string names_of_settings(Arguments arguments) {
  constexpr size_t kLongestName = 48;
  std::string names;
  // If a word is missing, a value may stand in the place of a name.
  if (arguments.size() % 2 != 0) return names;
  for (size_t i = 2; i < arguments.size(); i += 2) {
    const std::string name = base::lower(arguments[i].substr(0, kLongestName));
    const bool is_name = name.find_first_not_of("abcdefghijklmnopqrstuvwxyz-_.") == name.npos;
    if (!relay::add_details(names, is_name ? name : "?")) break;
  }
  return names;
}

std::string audited_detail(const Command& command) {
  const auto number = [&command](size_t index) {
    const auto database = base::parse_integer<uint16_t>(command.arguments[index]);
    return database ? std::to_string(*database) : "?";
  };
  switch (command.spec.id) {
    case wire::RedisCommand::kFlushdb:
      return "database " + std::to_string(link::database_of(command.session.database));
    case wire::RedisCommand::kSwapdb: return "databases " + number(1) + " and " + number(2);
    case wire::RedisCommand::kConfigSet: return names_of_settings(command.arguments);
    default: return {};
  }
}

}  // namespace

DispatchResult dispatch_with_audit(Core& relay, const Command& command,
                                   const std::function<DispatchResult()>& dispatch) {
  Session& session = command.session;
  const relay::CommandAudit audit(relay, session);
  if (command.spec.id == wire::RedisCommand::kExec) {
    if (!in_multi(session) || session.transaction->watch_lost) return dispatch();
    const auto queued = session.transaction->audited;
    const DispatchResult progress = dispatch();
    if (in_multi(session)) return progress;  // EXEC waits, and comes again
    for (const auto& [name, one] : queued) audit.record(name, one.detail, one.count);
    return progress;
  }
  const DispatchResult progress = dispatch();
  if (!progress.is_done() || audit.is_refused()) return progress;
  if (in_multi(session)) {
    auto& queued = session.transaction->audited[audited_name(command.spec.id)];
    relay::add_details(queued.detail, audited_detail(command));
    ++queued.count;
  } else {
    audit.record(audited_name(command.spec.id), audited_detail(command));
  }
  return progress;
}

}  // namespace quorate::redis
