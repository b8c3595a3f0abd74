#include "proxy/redis/connection/client_commands.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/connection/client_info.h"

namespace quorate::redis {

using base::equal_ignoring_case;
using session::ClientFilter;
using session::ClientQuestion;
using wire::RedisCommand;

namespace {

/// Returns false if `type` is no client type. Otherwise adds the type to the filter.
bool filter_by_type(std::string_view type, ClientFilter& filter) {
  const bool normal = equal_ignoring_case(type, "normal");
  if (normal || equal_ignoring_case(type, "pubsub")) {
    filter.subscribed = !normal;
    return true;
  }
  for (const std::string_view other : {"master", "replica", "slave"}) {
    if (equal_ignoring_case(type, other)) filter.other_types_only = true;
  }
  return filter.other_types_only;
}

}  // namespace

Progress ClientCommands::run(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  const auto is = [&](size_t i, std::string_view word) {
    return i < arguments.size() && equal_ignoring_case(arguments[i], word);
  };
  text_.clear();
  switch (command.spec.id) {
    case RedisCommand::kClientId:
      wire::append_integer(text_, static_cast<int64_t>(session.client_id));
      break;
    case RedisCommand::kClientGetname:
      if (client_name_of(session).empty()) {
        wire::append_null(text_, is_resp3(session));
      } else {
        wire::append_bulk(text_, client_name_of(session));
      }
      break;
    case RedisCommand::kClientSetname:
      if (!is_client_name(arguments[2])) return replies_.refuse(session, kBadName);
      session.own_details().name = arguments[2];
      return replies_.ok(session);
    case RedisCommand::kClientInfo: {
      std::string line;
      append_client_info(session, command.raw.size(), relay_.turn.now(), line);
      wire::append_verbatim(text_, line, is_resp3(session));
      break;
    }
    case RedisCommand::kClientGetredir: wire::append_integer(text_, redirect_of(session)); break;
    case RedisCommand::kClientTrackinginfo: return tracking_.client_trackinginfo(session);
    case RedisCommand::kClientNoEvict:
      if (!is(2, "on") && !is(2, "off")) return replies_.refuse(session, kSyntaxError);
      return replies_.ok(session);
    case RedisCommand::kClientReply: return client_reply(command);
    case RedisCommand::kClientList: return client_list(command);
    case RedisCommand::kClientKill: return client_kill(command);
    case RedisCommand::kClientPause: return client_pause(command);
    case RedisCommand::kClientUnpause:
      return client_questions_.gather(
          session, {.kind = ClientQuestion::Kind::kUnpause, .filter = {.pool = session.pool}});
    case RedisCommand::kClientUnblock: return client_unblock(command);
    default:
      if (is(1, "setinfo")) return client_setinfo(command);
      return replies_.refuse_subcommand(session, arguments);
  }
  return replies_.send_scratch(session, text_);
}

Progress ClientCommands::client_reply(const Command& command) {
  Session& session = command.session;
  const std::string_view mode = command.arguments[2];
  if (equal_ignoring_case(mode, "on")) {
    session.replies_off = session.skip_next_reply = false;
    return replies_.ok(session);
  }
  if (equal_ignoring_case(mode, "off")) {
    session.replies_off = true;
    return kDone;
  }
  if (!equal_ignoring_case(mode, "skip")) return replies_.refuse(session, kSyntaxError);
  session.skip_next_reply = !session.replies_off;
  return kDone;
}

Progress ClientCommands::client_setinfo(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  if (arguments.size() != 4) {
    return replies_.refuse(session, "ERR wrong number of arguments for 'client|setinfo' command");
  }
  if (!is_client_name(arguments[3])) {
    return replies_.refuse(session,
                           std::string("ERR ")
                               .append(arguments[2])
                               .append(" cannot contain spaces, newlines or special characters."));
  }
  if (equal_ignoring_case(arguments[2], "lib-name")) {
    session.own_details().library_name = arguments[3];
  } else if (equal_ignoring_case(arguments[2], "lib-ver")) {
    session.own_details().library_version = arguments[3];
  } else {
    return replies_.refuse(
        session, std::string("ERR Unrecognized option '").append(arguments[2]).append("'"));
  }
  return replies_.ok(session);
}

Progress ClientCommands::client_list(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  ClientQuestion question{.kind = ClientQuestion::Kind::kList,
                          .filter = {.pool = session.pool},
                          .asker_bytes = command.raw.size()};
  if (arguments.size() == 4 && equal_ignoring_case(arguments[2], "type")) {
    if (!filter_by_type(arguments[3], question.filter)) {
      return replies_.refuse(
          session, std::string("ERR Unknown client type '").append(arguments[3]).append("'"));
    }
  } else if (arguments.size() > 3 && equal_ignoring_case(arguments[2], "id")) {
    for (size_t i = 3; i < arguments.size(); ++i) {
      const auto id = base::parse_integer<uint64_t>(arguments[i]);
      if (!id) return replies_.refuse(session, "ERR Invalid client ID");
      question.filter.ids.push_back(*id);
    }
    std::ranges::sort(question.filter.ids);
  } else if (arguments.size() != 2) {
    return replies_.refuse(session, kSyntaxError);
  }
  return client_questions_.gather(session, std::move(question));
}

Progress ClientCommands::client_kill(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  ClientQuestion question{.kind = ClientQuestion::Kind::kKill, .filter = {.pool = session.pool}};
  ClientFilter& filter = question.filter;
  if (arguments.size() == 3) {  // CLIENT KILL address: the old form
    filter.address = arguments[2];
    return client_questions_.gather(session, std::move(question));
  }
  filter.skip = session.client_id;
  for (size_t i = 2; i < arguments.size(); i += 2) {
    if (i + 1 == arguments.size()) return replies_.refuse(session, kSyntaxError);
    const std::string_view value = arguments[i + 1];
    if (equal_ignoring_case(arguments[i], "id")) {
      const auto id = base::parse_integer<int64_t>(value);
      if (!id || *id < 1) return replies_.refuse(session, "ERR client-id should be greater than 0");
      filter.ids = {static_cast<uint64_t>(*id)};
    } else if (equal_ignoring_case(arguments[i], "type")) {
      if (!filter_by_type(value, filter)) {
        return replies_.refuse(session,
                               std::string("ERR Unknown client type '").append(value).append("'"));
      }
    } else if (equal_ignoring_case(arguments[i], "addr")) {
      filter.address = value;
    } else if (equal_ignoring_case(arguments[i], "laddr")) {
      filter.local_address = value;
    } else if (equal_ignoring_case(arguments[i], "user")) {
      if (value != "default" && users_.find(session, value) == nullptr) {
        return replies_.refuse(session,
                               std::string("ERR No such user '").append(value).append("'"));
      }
      filter.user = value;
    } else if (equal_ignoring_case(arguments[i], "skipme")) {
      if (equal_ignoring_case(value, "no")) {
        filter.skip.reset();
      } else if (!equal_ignoring_case(value, "yes")) {
        return replies_.refuse(session, kSyntaxError);
      }
    } else {
      return replies_.refuse(session, kSyntaxError);
    }
  }
  return client_questions_.gather(session, std::move(question));
}

Progress ClientCommands::client_pause(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  const auto milliseconds = base::parse_integer<int64_t>(arguments[2]);
  bool writes_only = false;
  if (arguments.size() > 4) return replies_.refuse_form(command, "CLIENT");
  if (arguments.size() == 4) {
    writes_only = equal_ignoring_case(arguments[3], "write");
    if (!writes_only && !equal_ignoring_case(arguments[3], "all")) {
      return replies_.refuse(session, "ERR CLIENT PAUSE mode must be WRITE or ALL");
    }
  }
  if (!milliseconds) {
    return replies_.refuse(session, "ERR timeout is not an integer or out of range");
  }
  if (*milliseconds < 0) return replies_.refuse(session, "ERR timeout is negative");
  if (*milliseconds > kLongestPauseMs) {
    return replies_.refuse(session, "ERR timeout is out of range");
  }
  return client_questions_.gather(session, {.kind = ClientQuestion::Kind::kPause,
                                            .filter = {.pool = session.pool},
                                            .pause_ms = *milliseconds,
                                            .pause_writes_only = writes_only});
}

Progress ClientCommands::client_unblock(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  bool with_error = false;
  if (arguments.size() > 4) return replies_.refuse_form(command, "CLIENT");
  if (arguments.size() == 4) {
    with_error = equal_ignoring_case(arguments[3], "error");
    if (!with_error && !equal_ignoring_case(arguments[3], "timeout")) {
      return replies_.refuse(session, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    }
  }
  const auto id = base::parse_integer<int64_t>(arguments[2]);
  if (!id) return replies_.refuse(session, "ERR value is not an integer or out of range");
  return client_questions_.gather(
      session, {.kind = ClientQuestion::Kind::kUnblock,
                .filter = {.pool = session.pool, .ids = {static_cast<uint64_t>(*id)}},
                .unblock_with_error = with_error});
}

}  // namespace quorate::redis
