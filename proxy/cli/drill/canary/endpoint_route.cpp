// Finds out what is behind the URL of an endpoint: one server, Sentinels or a Redis Cluster.
#include <utility>
#include <vector>

#include "backends/wire/hiredis_reader/hiredis_reader.h"
#include "backends/wire/resp_write.h"
#include "proxy/cli/drill/canary/route.h"

namespace quorate::canaries {

namespace {

constexpr const char* kWrongPassword = "the user or the password is wrong";

std::vector<HandshakeStep> login_of(const EndpointUrl& url) {
  std::vector<HandshakeStep> login;
  const bool is_redis = url.protocol == cluster::Protocol::kRedis;
  if (!url.password.empty()) {
    login.push_back({client::login_request(url.protocol, url.user, url.password),
                     is_redis ? "OK" : "STORED", kWrongPassword});
  }
  if (is_redis && url.database != 0) {
    login.push_back({wire::encode_command({"SELECT", std::to_string(url.database)}), "OK",
                     "the server refuses to select the database"});
  }
  return login;
}

/// Returns the login, and a command that every server or proxy answers.
std::vector<HandshakeStep> greetings_of(const EndpointUrl& url) {
  std::vector<HandshakeStep> handshake = login_of(url);
  if (url.protocol == cluster::Protocol::kRedis)
    handshake.push_back({wire::encode_command({"PING"})});
  return handshake;
}

/// Returns the text of INFO, or an empty string: some proxies close the connection instead.
std::string server_info(const EndpointUrl& url, base::Duration timeout) {
  std::vector<HandshakeStep> handshake = greetings_of(url);
  for (HandshakeStep& greeting : handshake) greeting.expected.clear();  // it may be a Sentinel
  const Answer answer = route_to_any(url.addresses, url.protocol, std::move(handshake), timeout)
                            ->ask({}, {wire::encode_command({"INFO", "server"})});
  return answer && !answer.value().all.empty() ? answer.value().all[0] : std::string();
}

/// Returns why the server at the end of `route` cannot be used, or nullopt.
std::optional<std::string> try_a_read(Route& route, cluster::Protocol protocol) {
  const std::string key = "quorate-drill-probe";
  const bool is_redis = protocol == cluster::Protocol::kRedis;
  const Answer answer =
      route.ask(key, {is_redis ? wire::encode_command({"GET", key}) : "get " + key + "\r\n"});
  if (!answer) return answer.error();
  if (!answer.value().problem.empty()) return "a first read has failed: " + answer.value().problem;
  const std::string& reply = answer.value().all[0];
  const auto tree = wire::parse_with_hiredis(reply);
  if (wire::is_error(reply, "NOAUTH") || reply.starts_with("CLIENT_ERROR unauth")) {
    return "the endpoint wants a password";
  }
  const bool is_understood = is_redis ? tree && (tree->is_bulk || tree->is_error() ||
                                                 tree->kind == wire::RespTree::Kind::kNil)
                                      : reply == "END\r\n" || reply.starts_with("SERVER_ERROR");
  if (is_understood) return std::nullopt;
  return "the endpoint does not speak the protocol that its URL names";
}

RouteResult discover_route(const EndpointUrl& url, base::Duration timeout) {
  const bool may_be_anything =
      url.protocol == cluster::Protocol::kRedis && url.sentinel_name.empty();
  const std::string info = may_be_anything ? server_info(url, timeout) : "";
  // Redis says "redis_mode", and Valkey "server_mode".
  if (!url.sentinel_name.empty() || info.contains("_mode:sentinel"))
    return route_by_sentinels(url, login_of(url), timeout);
  if (info.contains("_mode:cluster"))
    return route_to_cluster(url.addresses, greetings_of(url), timeout);
  return route_to_any(url.addresses, url.protocol, greetings_of(url), timeout);
}

}  // namespace

RouteResult route_to_endpoint(const EndpointUrl& url, base::Duration timeout) {
  RouteResult route = discover_route(url, timeout);
  if (!route) return route;
  if (auto why = try_a_read(*route.value(), url.protocol)) return base::Failure{std::move(*why)};
  return route;
}

}  // namespace quorate::canaries
