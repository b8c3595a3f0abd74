#include "proxy/cli/drill/canary/route.h"

#include <atomic>
#include <thread>
#include <utility>

#include "backends/wire/resp_write.h"
#include "proxy/common/clock.h"
#include "proxy/config/address.h"

namespace quorate::canaries {

namespace {

class AnyRoute final : public Route {
 public:
  AnyRoute(std::vector<config::Address> addresses, cluster::Protocol protocol,
           std::vector<HandshakeStep> handshake, base::Duration timeout)
      : addresses_(std::move(addresses)),
        timeout_(timeout),
        connections_(protocol, std::move(handshake), timeout) {}

  Answer ask(const std::string& /*key*/, const std::vector<std::string>& commands) override {
    const base::Instant deadline = common::monotonic_now() + timeout_;
    std::string why;
    for (const config::Address& address : connections_.by_health(addresses_, turn_++)) {
      Answer answer = connections_.ask(address, commands);
      if (answer) return answer;
      if (why.empty()) why = answer.error();
      if (common::monotonic_now() >= deadline + timeout_) break;
    }
    return base::Failure{why};
  }

  void maintain() override {
    if (addresses_.size() > 1) connections_.reconnect();
  }

 private:
  const std::vector<config::Address> addresses_;
  const base::Duration timeout_;
  Connections connections_;
  std::atomic<size_t> turn_ = 0;
};

HandshakeStep greeting_of_pool(cluster::Protocol protocol, const std::string& secret) {
  const bool is_redis = protocol == cluster::Protocol::kRedis;
  if (secret.empty()) {
    if (is_redis) return {wire::encode_command({"PING"}), "PONG", "PING is refused"};
    return {"mn\r\n", "MN", "the listener wants a password"};
  }
  const char* refusal = "the proxy does not know the drill's secret";
  if (is_redis) return {wire::encode_command({"QUORATE", "DRILL", secret}), "OK", refusal};
  return {"quorate drill " + secret + "\r\n", "OK", refusal};
}

}  // namespace

std::unique_ptr<Route> route_to_any(std::vector<config::Address> addresses,
                                    cluster::Protocol protocol,
                                    std::vector<HandshakeStep> handshake, base::Duration timeout) {
  return std::make_unique<AnyRoute>(std::move(addresses), protocol, std::move(handshake), timeout);
}

RouteResult route_to_pool(const std::vector<cli::PoolListener>& listeners,
                          cluster::Protocol protocol, const std::string& secret,
                          base::Duration timeout) {
  std::vector<config::Address> addresses;
  for (const auto& [listener, has_tls] : listeners) {
    const auto address =
        config::parse_address(listener.starts_with('/') ? "unix:" + listener : listener);
    if (!address) return base::Failure{address.error()};
    const auto endpoint = cli::listener_endpoint(address.value(), has_tls);
    if (!endpoint) return base::Failure{endpoint.error()};
    addresses.push_back(endpoint.value());
  }
  if (addresses.empty()) return base::Failure{std::string("the pool has no listener")};
  auto route =
      route_to_any(std::move(addresses), protocol, {greeting_of_pool(protocol, secret)}, timeout);
  // A proxy hears of a new drill a moment after the cluster has agreed on it.
  const base::Instant deadline = common::monotonic_now() + timeout;
  for (;;) {
    const Answer answer = route->ask({}, {});
    if (answer) return route;
    if (secret.empty() || common::monotonic_now() >= deadline) return base::Failure{answer.error()};
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

}  // namespace quorate::canaries
