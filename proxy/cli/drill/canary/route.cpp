#include "proxy/cli/drill/canary/route.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <thread>
#include <utility>

#include "backends/wire/resp_tree.h"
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
        connections_(protocol, std::move(handshake), timeout),
        by_last_success_(addresses_) {}

  Answer ask(const std::string& /*key*/, const std::vector<std::string>& commands) override {
    return ask_from(addresses_, turn_++, commands);
  }

  Answer ask_again(const std::string& /*key*/, const std::vector<std::string>& commands,
                   uint32_t failures) override {
    std::unique_lock lock(mutex_);
    const std::vector<config::Address> addresses = by_last_success_;
    lock.unlock();
    return ask_from(addresses, failures - 1, commands);
  }

  void maintain() override {
    if (addresses_.size() > 1) connections_.reconnect();
  }

 private:
  Answer ask_from(const std::vector<config::Address>& addresses, size_t first,
                  const std::vector<std::string>& commands) {
    const base::Instant deadline = common::monotonic_now() + timeout_;
    std::string why;
    for (const config::Address& address : connections_.by_health(addresses, first)) {
      Answer answer = connections_.ask(address, commands);
      if (answer) {
        note_replies(address, answer.value());
        return answer;
      }
      if (why.empty()) why = answer.error();
      if (common::monotonic_now() >= deadline + timeout_) break;
    }
    return base::Failure{why};
  }

  void note_replies(const config::Address& address, const Replies& replies) {
    const auto is_error = [](const std::string& reply) {
      return wire::is_error(reply) || reply.starts_with("SERVER_ERROR");
    };
    if (!replies.problem.empty() || std::ranges::any_of(replies.all, is_error)) return;
    const std::lock_guard lock(mutex_);
    const auto served = std::ranges::find(by_last_success_, address.text(), &config::Address::text);
    std::rotate(by_last_success_.begin(), served, served + 1);
  }

  const std::vector<config::Address> addresses_;
  const base::Duration timeout_;
  Connections connections_;
  std::atomic<size_t> turn_ = 0;
  std::mutex mutex_;
  std::vector<config::Address> by_last_success_;  // the latest first; guarded by `mutex_`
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
