#include "proxy/cli/init/survey.h"

#include <algorithm>
#include <chrono>

#include "backends/redis/connection_names.h"
#include "backends/redis/info.h"
#include "backends/redis/pipeline.h"
#include "proxy/config/address.h"
#include "proxy/control/inspection/io/search_marks.h"

namespace quorate::cli {

namespace {

constexpr base::Duration kSurveyTimeout = std::chrono::seconds(3);
constexpr size_t kMaxRelatives = 64;
constexpr int kMaxPasswordQuestions = 3;

std::string first_line_of(std::string_view reply) {
  return redis::without_arguments(reply.substr(0, reply.find('\r')));
}

std::string address_text(std::string_view host, std::string_view port) {
  return config::Address{redis::sanitized(host), base::parse_integer<uint16_t>(port).value_or(0)}
      .text();
}

void take_info(const redis::Info& info, SurveyedServer& server) {
  const std::string_view valkey = info["valkey_version"];
  server.version = redis::sanitized(valkey.empty() ? info["redis_version"] : valkey);
  server.run_id = info["run_id"];
  server.keys = info.keys();
  server.is_replica = info["role"] == "slave";
  if (server.is_replica) server.source = address_text(info["master_host"], info["master_port"]);
  server.replid = info["master_replid"];
  server.tcp_port = static_cast<uint16_t>(info.number("tcp_port"));
  server.evicts = info["maxmemory_policy"].starts_with("allkeys") && info.number("maxmemory") != 0;
  if (info["cluster_enabled"] == "1") server.kind = ServerKind::kClusterNode;
  if (!info["sentinel_masters"].empty()) server.kind = ServerKind::kSentinel;
  for (const auto& [name, value] : info.fields()) {
    const auto field = [text = value](const char* key) { return redis::info_attribute(text, key); };
    if (name.starts_with("slave") && !field("ip").empty()) {
      server.replicas.push_back(address_text(field("ip"), field("port")));
    } else if (name.starts_with("master") && !field("address").empty()) {
      const std::string_view address = field("address");
      const size_t colon = address.rfind(':');
      server.monitored.push_back({redis::sanitized(field("name")),
                                  address_text(address.substr(0, colon), address.substr(colon + 1)),
                                  redis::info_number(field("sentinels"))});
    }
  }
}

std::string note_mark(client::BlockingClient& connection, config::Protocol protocol,
                      SurveyedServer& server) {
  const auto mark = control::read_mark(connection, protocol);
  if (mark && mark->origin) server.marked = to_string(mark->origin, {});
  if (mark && protocol == config::Protocol::kRedis) {
    const std::string own =
        connection.ask({"EXISTS", cluster::kViewKey, redis::kMigrationFenceKey});
    if (own.starts_with(':'))
      server.keys -= std::min(server.keys, redis::info_number(own.substr(1, 1)));
  }
  return connection.ok() ? "" : connection.problem();
}

std::string look_at_memcached(client::BlockingClient& connection, SurveyedServer& server) {
  server.kind = ServerKind::kMemcached;
  connection.send("stats\r\n");
  std::string line;
  for (int lines = 0; lines < 1000 && (line = connection.receive()).starts_with("STAT "); ++lines) {
    std::string_view rest = std::string_view(line).substr(5, line.size() - 7);
    const std::string_view name = base::cut_at(rest, ' ');
    if (name == "version") server.version = redis::sanitized(rest);
    if (name == "curr_items") server.keys = redis::info_number(rest);
  }
  if (line != "END\r\n") return "does not tell its statistics: " + first_line_of(line);
  return note_mark(connection, config::Protocol::kMemcached, server);
}

}  // namespace

std::optional<base::Error> Survey::add(const std::string& address) {
  const auto has_address = [&](const SurveyedServer& one) { return one.address.text() == address; };
  if (std::ranges::any_of(servers_, has_address)) return std::nullopt;
  const auto parsed = config::parse_address(address);
  if (!parsed) return base::Error{.text = parsed.error()};
  SurveyedServer server{.address = parsed.value()};
  server.address.tls = options_.tls;
  // Both protocols answer a PING with one line.
  client::BlockingClient lines(server.address, config::Protocol::kMemcached, kSurveyTimeout);
  if (!lines.ok())
    return base::Error{base::ErrorKind::kCannotConnect, address + ": " + lines.problem()};
  if (const std::string why = look_at(server, lines); !why.empty()) {
    using enum base::ErrorKind;
    return base::Error{base::tells_of(why, kCannotConnect) ? kCannotConnect : kOther,
                       address + ": " + why};
  }
  if (server.run_id.empty() ||
      std::ranges::count(servers_, server.run_id, &SurveyedServer::run_id) == 0) {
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
      auto why = add(address);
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

std::string Survey::look_at(SurveyedServer& server, client::BlockingClient& lines) {
  lines.send("PING\r\n");
  const std::string first = lines.receive();
  if (first == "ERROR\r\n") return look_at_memcached(lines, server);
  if (!first.starts_with('+') && !first.starts_with('-')) {
    return "answers neither as Redis nor as memcached without a login" +
           (lines.ok() ? "" : " (" + lines.problem() + ")") +
           (server.address.tls ? "; it may want --cert and --key" : "; if it has TLS, add --tls");
  }
  client::BlockingClient connection(server.address, config::Protocol::kRedis, kSurveyTimeout);
  std::string why = log_in(connection, first.starts_with("-NOAUTH"), server);
  if (!why.empty()) return why;
  const std::string reply = connection.ask({"INFO"});
  if (!connection.ok()) return connection.problem();
  if (reply.starts_with('-')) return "refuses INFO: " + first_line_of(reply.substr(1));
  const redis::Info info(reply);
  take_info(info, server);
  if (server.kind != ServerKind::kRedis) return {};
  if (!options_.user.empty() && server.login.user.empty()) {
    return "does not accept the user " + options_.user +
           ": give its password with --password-file or QUORATE_PASSWORD, or leave out --user";
  }
  // Such a server must not be taken for an empty one.
  if (info["loading"] == "1") return "is loading its data: try again later";
  if (!info.fields().contains("# Keyspace")) return "does not tell its keys in INFO";
  const std::string watchers = connection.ask({"PUBSUB", "NUMSUB", "__sentinel__:hello"});
  server.has_sentinel = watchers.starts_with('*') && !watchers.ends_with(":0\r\n");
  return note_mark(connection, config::Protocol::kRedis, server);
}

std::string Survey::log_in(client::BlockingClient& connection, bool is_required,
                           SurveyedServer& server) {
  const auto accepts = [&](const std::string& user, const std::string& password) {
    connection.send(client::login_request(config::Protocol::kRedis, user, password));
    if (connection.receive() != "+OK\r\n") return false;
    server.login = {user, password};
    return true;
  };
  const auto tries = [&](const std::string& password) {
    // A Sentinel rarely has the users of its servers.
    return (!options_.user.empty() && accepts(options_.user, password)) ||
           (is_required && accepts({}, password));
  };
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
  return std::string(options_.passwords.empty() ? "needs a password" : "refuses the password") +
         ": give it with --password-file or QUORATE_PASSWORD, and a user with --user";
}

}  // namespace quorate::cli
