#include "proxy/cli/init/survey.h"

#include <algorithm>
#include <chrono>

#include "backends/redis/busy_threshold.h"
#include "backends/redis/connection_names.h"
#include "backends/redis/info.h"
#include "backends/redis/pipeline.h"
#include "backends/redis/server_release.h"
#include "proxy/config/address.h"
#include "proxy/control/inspection/io/search_marks.h"

namespace quorate::cli {

namespace {

constexpr base::Duration kSurveyTimeout = std::chrono::seconds(3);
constexpr size_t kMaxRelatives = 64;
constexpr int kMaxPasswordQuestions = 3;

std::string note_mark(client::BlockingClient& connection, config::Protocol protocol,
                      SurveyedServer& server) {
  const auto mark = control::read_mark(connection, protocol);
  if (mark && mark->origin) server.marked = to_string(mark->origin, {});
  if (mark && protocol == config::Protocol::kRedis) {
    const int64_t own =
        connection
            .ask({"EXISTS", cluster::kViewKey, cluster::kSequenceKey, redis::kMigrationFenceKey})
            .integer;
    server.keys -= std::min(server.keys, static_cast<uint64_t>(std::clamp<int64_t>(own, 0, 3)));
  }
  return connection.ok() ? "" : connection.problem();
}

std::string look_at_memcached(client::BlockingClient& connection, SurveyedServer& server) {
  server.kind = ServerKind::kMemcached;
  const std::string stats = connection.exchange("stats\r\n");
  std::string_view line;
  for (std::string_view lines = stats; (line = base::cut_at(lines, '\n')).starts_with("STAT ");) {
    std::string_view rest = line.substr(5, line.size() - 6);
    const std::string_view name = base::cut_at(rest, ' ');
    if (name == "version") server.version = redis::sanitized(rest);
    if (name == "curr_items") server.keys = redis::info_number(rest);
  }
  if (line != "END\r")
    return "does not tell its statistics: " + redis::without_arguments(base::cut_at(line, '\r'));
  return note_mark(connection, config::Protocol::kMemcached, server);
}

std::optional<std::vector<std::string>> users_of(client::BlockingClient& connection,
                                                 const redis::CommandNames& names,
                                                 uint32_t release) {
  constexpr size_t kMaxUsers = 1000;
  std::vector<std::string> users;
  if (release < 600) return users;  // it has no ACLs
  const wire::RespTree list = connection.ask({names("ACL"), "LIST"});
  if (list.is_error()) return std::nullopt;
  for (const wire::RespTree& line : list.elements) {
    std::string_view rest = line.text;  // "user NAME on …"
    base::cut_at(rest, ' ');
    const std::string_view name = base::cut_at(rest, ' ');
    const bool is_off = (" " + std::string(rest) + " ").contains(" off ");
    if (!is_off && users.size() < kMaxUsers) users.push_back(redis::sanitized(name));
  }
  return users;
}

bool lacks_commands(client::BlockingClient& connection, const redis::CommandNames& names) {
  std::vector<std::string_view> words = {"COMMAND", "INFO"};
  for (const std::string_view command : redis::kRenamable) words.push_back(names(command));
  return std::ranges::any_of(connection.ask(words).elements,
                             [](const wire::RespTree& one) { return one.elements.empty(); });
}

}  // namespace

std::optional<base::Error> Survey::add(const std::string& address, const config::Login& login) {
  const auto has_address = [&](const SurveyedServer& one) { return one.address.text() == address; };
  if (std::ranges::any_of(servers_, has_address)) return std::nullopt;
  const auto parsed = config::parse_address(address);
  if (!parsed) return base::Error{.text = parsed.error()};
  SurveyedServer server;
  server.address = parsed.value();
  server.address.tls = options_.tls;
  // Both protocols answer a PING with one line.
  client::BlockingClient lines(server.address, config::Protocol::kMemcached, kSurveyTimeout);
  if (!lines.ok())
    return base::Error{base::ErrorKind::kCannotConnect, address + ": " + lines.problem()};
  if (const std::string why = look_at(server, lines, login); !why.empty()) {
    using enum base::ErrorKind;
    return base::Error{base::tells_of(why, kCannotConnect) ? kCannotConnect : kOther,
                       address + ": " + why};
  }
  if (server.run_id.empty() ||
      !std::ranges::contains(servers_, server.run_id, &SurveyedServer::run_id)) {
    servers_.push_back(std::move(server));
  }
  return std::nullopt;
}

std::vector<std::string> Survey::add_relatives() {
  std::vector<std::string> problems;
  const size_t limit = servers_.size() + kMaxRelatives;
  for (size_t i = 0; i < servers_.size() && servers_.size() < limit; ++i) {
    const SurveyedServer server = servers_[i];
    if (server.kind != ServerKind::kRedis) continue;
    const auto count = [&](bool is_replica) {
      return static_cast<size_t>(std::ranges::count_if(servers_, [&](const SurveyedServer& one) {
        return one.replid == server.replid && one.is_replica == is_replica;
      }));
    };
    // The servers may know each other by addresses that mean nothing here.
    std::vector<std::string> named;
    if (count(true) < server.replicas.size() + (server.is_replica ? 1 : 0)) named = server.replicas;
    if (server.is_replica && count(false) == 0) named.push_back(server.source);
    for (const std::string& address : named) {
      const size_t before = servers_.size();
      auto why = add(address, server.login);
      if (servers_.size() > before && servers_.back().replid != server.replid &&
          (address != server.source || server.keys != 0)) {
        servers_.pop_back();
        why = base::Error{.text = address + ": has other data than " + server.address.text()};
      }
      if (why) problems.push_back(why->text);
    }
  }
  return problems;
}

std::string Survey::look_at(SurveyedServer& server, client::BlockingClient& lines,
                            const config::Login& login) {
  const std::string first = lines.exchange("PING\r\n");
  if (first == "ERROR\r\n") return look_at_memcached(lines, server);
  if (!wire::is_error(first) && !wire::tree_of(first).is_text()) {
    return "answers neither as Redis nor as memcached without a login" +
           (lines.ok() ? "" : " (" + lines.problem() + ")") +
           (server.address.tls ? "; it may want --cert and --key" : "; if it has TLS, add --tls");
  }
  client::BlockingClient connection(server.address, config::Protocol::kRedis, kSurveyTimeout);
  std::string why = log_in(connection, wire::is_error(first, "NOAUTH"), login, server);
  if (!why.empty()) return why;
  const wire::RespTree reply = connection.ask({"INFO"});
  if (!connection.ok()) return connection.problem();
  if (reply.is_error()) return "refuses INFO: " + redis::without_arguments(reply.text);
  const redis::Info info(reply.text);
  static_cast<control::ServerFacts&>(server) = control::facts_in(info);
  server.version = redis::sanitized(server.version);
  if (server.kind == ServerKind::kSentinel) return {};
  if (!login.user.empty() && server.login.user.empty()) {
    return "does not accept the user " + login.user +
           ": give its password with --password-file or QUORATE_PASSWORD, or leave out the user";
  }
  server.users = users_of(connection, options_.names, redis::release_in(info["redis_version"]));
  if (server.kind != ServerKind::kRedis) return {};
  server.may_rename_commands = lacks_commands(connection, options_.names);
  // Such a server must not be taken for an empty one.
  if (server.is_loading) return "is loading its data: try again later";
  if (!info.fields().contains("# Keyspace")) return "does not tell its keys in INFO";
  const auto watchers = connection.ask({"PUBSUB", "NUMSUB", "__sentinel__:hello"}).elements;
  server.has_sentinel = !watchers.empty() && watchers.back().integer != 0;
  const wire::RespTree threshold =
      connection.ask({options_.names("CONFIG"), "GET", redis::kBusyThreshold});
  server.has_low_busy_threshold =
      redis::usable_busy_threshold_ms(threshold.text_of(redis::kBusyThreshold)) ==
      redis::kAdvisedBusyThresholdMs;
  return note_mark(connection, config::Protocol::kRedis, server);
}

std::string Survey::log_in(client::BlockingClient& connection, bool is_required,
                           const config::Login& login, SurveyedServer& server) {
  const auto accepts = [&](const std::string& user, const std::string& password) {
    connection.send(client::login_request(config::Protocol::kRedis, user, password));
    if (!connection.receive_tree().is_ok()) return false;
    server.login = {user, password};
    return true;
  };
  const auto tries = [&](const std::string& password) {
    // A Sentinel rarely has the users of its servers.
    return (!login.user.empty() && accepts(login.user, password)) ||
           (is_required && accepts({}, password));
  };
  if (!login.password.empty() && tries(login.password)) return {};
  if (std::ranges::any_of(options_.passwords, tries) || !is_required) return {};
  for (int asked = 0; asked < kMaxPasswordQuestions && connection.ok(); ++asked) {
    const auto password = options_.ask_password(
        (asked == 0 ? "password of " : "wrong; password of ") + server.address.text() + ": ");
    if (!password) break;
    if (!tries(*password)) continue;
    options_.passwords.push_back(*password);
    return {};
  }
  if (!connection.ok()) return connection.problem();
  return std::string(options_.passwords.empty() && login.password.empty()
                         ? "needs a password"
                         : "refuses the password") +
         ": give it with --password-file or QUORATE_PASSWORD, and a user with --user";
}

}  // namespace quorate::cli
