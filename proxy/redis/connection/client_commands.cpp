#include "proxy/redis/connection/client_commands.h"

#include <string_view>
#include <utility>

#include "backends/wire/newer_client_commands.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/connection/client_filters.h"
#include "proxy/redis/connection/client_info.h"

namespace quorate::redis {

using base::equal_ignoring_case;
using session::ClientQuestion;
using wire::NewerClientCommand;
using wire::RedisCommand;

namespace {

bool server_has(ServerRelease release, NewerClientCommand command) {
  switch (command) {
    case NewerClientCommand::kSetinfo:
    case NewerClientCommand::kNoTouch: return release.redis >= 702;
    case NewerClientCommand::kCapa:
    case NewerClientCommand::kImportSource: return release.is_valkey();
  }
  return false;
}

}  // namespace

Stop ClientCommands::look_up_newer(Session& session, Arguments arguments,
                                   wire::CommandLookup& lookup) {
  const auto newer = wire::find_newer_client_command(arguments[1]);
  if (!newer) return std::nullopt;
  // New client libraries always send SETINFO, so the proxy takes it in front of every server.
  if (*newer != NewerClientCommand::kSetinfo || !session.authenticated) {
    if (session.authenticated) {
      if (const Stop stop = server_.await_connection(session)) return stop;
    }
    if (!server_has(server_.release(session), *newer)) return std::nullopt;
  }
  lookup.spec = &wire::spec_of(*newer);
  lookup.error = lookup.spec->accepts_count(arguments.size()) ? wire::CommandError::kNone
                                                              : wire::CommandError::kWrongArity;
  return std::nullopt;
}

Stop ClientCommands::prepare(const Command& command) {
  Session& session = command.session;
  switch (command.spec.id) {
    case RedisCommand::kClient: return modes_.confirm(command);
    case RedisCommand::kClientList:
    case RedisCommand::kClientKill:
      // A client has one filter and one list at a time: max_client_output counts only the reply.
      if (session.slots.in_flight() != 0) return Wait::kAnswered;
      return server_.await_connection(session);
    case RedisCommand::kClientInfo: return server_.await_connection(session);
    default: return std::nullopt;
  }
}

DispatchResult ClientCommands::run(const Command& command) {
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
      if (details_of(session).name.empty()) {
        wire::append_null(text_, is_resp3(session));
      } else {
        wire::append_bulk(text_, details_of(session).name);
      }
      break;
    case RedisCommand::kClientSetname:
      if (const auto error = name_error("Client names", arguments[2])) {
        return replies_.refuse(session, *error);
      }
      session.own_details().name = arguments[2];
      return replies_.ok(session);
    case RedisCommand::kClientInfo: {
      std::string line;
      append_client_info(session, server_.release(session), command.raw.size(), relay_.turn.now(),
                         line);
      wire::append_verbatim(text_, line, is_resp3(session));
      break;
    }
    case RedisCommand::kClientGetredir: wire::append_integer(text_, redirect_of(session)); break;
    case RedisCommand::kClientTrackinginfo: return tracking_.client_trackinginfo(session);
    case RedisCommand::kClientNoEvict:
      if (!is(2, "on") && !is(2, "off")) return replies_.refuse(session, kSyntaxError);
      session.own_details().no_evict = is(2, "on");
      return replies_.ok(session);
    case RedisCommand::kClientReply: return client_reply(command);
    case RedisCommand::kClientList:
      return gather_filtered(command, {.kind = ClientQuestion::Kind::kList,
                                       .filter = {.pool = session.pool},
                                       .asker_bytes = command.raw.size()});
    case RedisCommand::kClientKill: return client_kill(command);
    case RedisCommand::kClientPause: return client_pause(command);
    case RedisCommand::kClientUnpause:
      return client_questions_.gather(
          session, {.kind = ClientQuestion::Kind::kUnpause, .filter = {.pool = session.pool}});
    case RedisCommand::kClientUnblock: return client_unblock(command);
    default: return run_newer(command);
  }
  return replies_.send_scratch(session, text_);
}

DispatchResult ClientCommands::client_reply(const Command& command) {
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

DispatchResult ClientCommands::run_newer(const Command& command) {
  const auto newer = wire::find_newer_client_command(command.arguments[1]);
  if (!newer)
    return replies_.refuse_call(command.session,
                                {&command.spec, wire::CommandError::kUnknownSubcommand},
                                command.arguments);
  note_command(command.session, *newer);
  switch (*newer) {
    case NewerClientCommand::kSetinfo: return client_setinfo(command);
    case NewerClientCommand::kNoTouch: return modes_.set(command, link::kNoTouch);
    case NewerClientCommand::kCapa: return client_capa(command);
    case NewerClientCommand::kImportSource: return modes_.set(command, link::kImportSource);
  }
  return kDone;
}

DispatchResult ClientCommands::client_setinfo(const Command& command) {
  Session& session = command.session;
  const std::string_view option = command.arguments[2];
  const std::string_view value = command.arguments[3];
  const bool is_name = equal_ignoring_case(option, "lib-name");
  if (!is_name && !equal_ignoring_case(option, "lib-ver")) {
    return replies_.refuse(session,
                           std::string("ERR Unrecognized option '").append(option).append("'"));
  }
  if (const auto error = name_error(option, value)) return replies_.refuse(session, *error);
  session::ClientDetails& details = session.own_details();
  (is_name ? details.library_name : details.library_version) = value;
  return replies_.ok(session);
}

DispatchResult ClientCommands::client_capa(const Command& command) {
  // The proxy is always a primary, so it never sends the redirections that the client accepts.
  for (const std::string_view word : command.arguments.subspan(2)) {
    if (equal_ignoring_case(word, "redirect")) {
      command.session.own_details().follows_redirects = true;
    }
  }
  return replies_.ok(command.session);
}

DispatchResult ClientCommands::client_kill(const Command& command) {
  Session& session = command.session;
  ClientQuestion question{.kind = ClientQuestion::Kind::kKill,
                          .filter = {.pool = session.pool},
                          .is_old_kill = command.arguments.size() == 3};
  if (question.is_old_kill) {
    question.filter.conditions = {
        client_condition(session::ClientField::kAddress, command.arguments[2])};
    return client_questions_.gather(session, std::move(question));
  }
  question.filter.skip = session.client_id;
  return gather_filtered(command, std::move(question));
}

DispatchResult ClientCommands::gather_filtered(const Command& command, ClientQuestion question) {
  Session& session = command.session;
  question.release = server_.release(session);
  const auto is_user = [&](std::string_view name) {
    return name == "default" || users_.find(session, name) != nullptr;
  };
  if (const auto error = read_client_filter(command, question.release, is_user, question.filter)) {
    return replies_.refuse(session, *error);
  }
  return client_questions_.gather(session, std::move(question));
}

DispatchResult ClientCommands::client_pause(const Command& command) {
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

DispatchResult ClientCommands::client_unblock(const Command& command) {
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
