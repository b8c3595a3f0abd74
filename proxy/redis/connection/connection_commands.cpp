#include "proxy/redis/connection/connection_commands.h"

#include <optional>
#include <string_view>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/connection/client_info.h"
#include "proxy/redis/connection/listed_proxies.h"

namespace quorate::redis {

using base::equal_ignoring_case;

namespace {

constexpr std::string_view kWrongPassword =
    "WRONGPASS invalid username-password pair or user is disabled.";

void append_module(std::string& out, const link::ServerModule& module, bool resp3) {
  wire::append_map(out, 4, resp3);
  wire::append_pair(out, "name", module.name);
  wire::append_pair(out, "ver", module.version);
  wire::append_pair(out, "path", module.path);
  wire::append_bulk(out, "args");
  wire::append_bulks(out, module.arguments);
}

}  // namespace

Stop ConnectionCommands::admit_login(Session& session, std::string_view user,
                                     std::string_view password) {
  if (session.has_commands_of_other_user(user)) return Wait::kAnswered;
  const relay::Logins::Verdict verdict = relay_.logins.admit(session, user, password);
  if (verdict == relay::Logins::Verdict::kCheck) return std::nullopt;
  if (verdict == relay::Logins::Verdict::kWait) return Wait::kLogin;
  return replies_.refuse(session, "ERR " + std::string(relay::Logins::kTooManyFailures));
}

DispatchResult ConnectionCommands::auth(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  if (arguments.size() > 3) return replies_.refuse(session, kSyntaxError);
  const bool named = arguments.size() == 3;
  if (!named && users_.password_matches(session, "default", "") &&
      !users_.is_sentinel_login(session, "default", arguments.back())) {
    return replies_.refuse(
        session,
        "ERR AUTH <password> called without any password configured for the default "
        "user. Are you sure your configuration is correct?");
  }
  const std::string_view user = named ? arguments[1] : "default";
  if (const Stop stop = admit_login(session, user, arguments.back())) return *stop;
  if (!users_.authenticate(session, user, arguments.back())) {
    relay_.logins.on_failure(session, user, arguments.back());
    return replies_.refuse(session, kWrongPassword);
  }
  return replies_.ok(session);
}

DispatchResult ConnectionCommands::hello(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  link::Flavor flavor = session.flavor;
  if (arguments.size() >= 2) {
    const auto version = base::parse_integer<int64_t>(arguments[1]);
    if (!version || std::to_string(*version) != arguments[1]) {
      return replies_.refuse(session, "ERR Protocol version is not an integer or out of range");
    }
    if (*version < 2 || *version > 3) {
      return replies_.refuse(session, "NOPROTO unsupported protocol version");
    }
    flavor = *version == 3 ? link::Flavor::kResp3 : link::Flavor::kResp2;
  }
  std::optional<std::pair<std::string_view, std::string_view>> credentials;
  bool authenticated = session.authenticated;
  for (size_t i = 2; i < arguments.size(); ++i) {
    const size_t left = arguments.size() - i - 1;
    if (equal_ignoring_case(arguments[i], "AUTH") && left >= 2) {
      if (const Stop stop = admit_login(session, arguments[i + 1], arguments[i + 2])) return *stop;
      const bool is_user = users_.password_matches(session, arguments[i + 1], arguments[i + 2]);
      if (!is_user && !users_.is_sentinel_login(session, arguments[i + 1], arguments[i + 2])) {
        relay_.logins.on_failure(session, arguments[i + 1], arguments[i + 2]);
        return replies_.refuse(session, kWrongPassword);
      }
      credentials = {arguments[i + 1], arguments[i + 2]};
      authenticated = authenticated || (is_user && !session.at_sentinel_port);
      i += 2;
    } else if (equal_ignoring_case(arguments[i], "SETNAME") && left >= 1) {
      if (const auto error = name_error("Client names", arguments[i + 1])) {
        return replies_.refuse(session, *error);
      }
      session.own_details().name = arguments[i + 1];
      i += 1;
    } else {
      return replies_.refuse(
          session,
          std::string("ERR Syntax error in HELLO option '").append(arguments[i]).append("'"));
    }
  }
  if (!authenticated && !credentials && !users_.may_ask_sentinel(session)) {
    return replies_.refuse(
        session,
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the "
        "HELLO AUTH <user> <pass> option can be used to authenticate the client "
        "and select the RESP protocol version at the same time");
  }
  if (authenticated) {
    if (const Stop stop = server_.await_connection(session)) return *stop;
  }
  if (!switch_flavor(session, flavor)) return Wait::kAnswered;
  if (credentials) users_.authenticate(session, credentials->first, credentials->second);
  session.restrict_commands();  // RESP2 restricts the commands of a subscriber
  if (authenticated) server_.refresh(session);
  return send_hello_reply(session);
}

DispatchResult ConnectionCommands::reset(Session& session) {
  const bool has_connections = session.tracking != nullptr || session.pin != nullptr;
  if (session.has_commands_of_other_user("default")) return Wait::kAnswered;
  if (has_connections && session.slots.in_flight() != 0) {
    return Wait::kAnswered;  // RESET closes these links, which would lose their replies
  }
  if (!switch_flavor(session, link::Flavor::kResp2)) return Wait::kAnswered;
  if (session.pin != nullptr) relay_.lent.drop_pin(session);  // closing clears the server's state
  session.end_transaction();
  session.database = 0;
  session.replies_off = false;
  session.is_raw = session.hides_sets = session.hides_misses = false;
  if (session.details != nullptr) {  // the client's library stays the same
    *session.details = {.library_name = session.details->library_name,
                        .library_version = session.details->library_version,
                        .question_bytes = session.details->question_bytes,
                        .follows_redirects = session.details->follows_redirects};
  }
  invalidations_.turn_off(session);
  monitors_.end(session);
  subscriptions_.forget(session);
  users_.begin(session);
  return replies_.send(session, "+RESET\r\n");
}

bool ConnectionCommands::switch_flavor(Session& session, link::Flavor flavor) {
  if (session.flavor == flavor) return true;
  if (session.slots.in_flight() != 0) return false;
  // A WATCH is on a link of the old protocol, so its keys now count as changed.
  if (session.pin != nullptr) relay_.lent.lose_pin(session);
  session.flavor = flavor;
  return true;
}

DispatchResult ConnectionCommands::send_hello_reply(Session& session) {
  text_.clear();
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  // Only a Sentinel client gets here without a login.
  const link::ServerDescription server =
      session.authenticated ? server_.description(session) : link::ServerDescription();
  wire::append_map(text_, server.zone.empty() ? 7 : 8, is_resp3(session));
  wire::append_pair(text_, "server", server.name);
  wire::append_pair(text_, "version", server_.version(session));
  wire::append_pair(text_, "proto", is_resp3(session) ? 3 : 2);
  wire::append_pair(text_, "id", session.client_id);
  wire::append_pair(text_, "mode",
                    !session.authenticated  ? "sentinel"
                    : pool.emulates_cluster ? "cluster"
                                            : "standalone");
  wire::append_pair(text_, "role",
                    emulated_primary(session, pool) != nullptr ? "replica" : "master");
  wire::append_bulk(text_, "modules");
  wire::append_array(text_, server.modules.size());
  for (const link::ServerModule& module : server.modules) {
    append_module(text_, module, is_resp3(session));
  }
  if (!server.zone.empty()) {
    wire::append_pair(text_, "availability_zone", server.zone);
  }
  return replies_.send(session, text_);
}

}  // namespace quorate::redis
