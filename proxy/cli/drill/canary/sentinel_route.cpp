// SentinelRoute: the way to a primary that Sentinels name.
//
// It follows Redis' guidelines for Sentinel clients: ask a Sentinel for the address, confirm the
// role with ROLE, and ask again after a lost connection, a timeout or READONLY.
#include <algorithm>
#include <mutex>
#include <utility>

#include "backends/wire/hiredis_reader/hiredis_reader.h"
#include "backends/wire/resp_tree.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/result.h"
#include "consensus/base/text.h"
#include "proxy/cli/drill/canary/route.h"

namespace quorate::canaries {

namespace {

constexpr size_t kMaxSentinels = 16;

std::vector<HandshakeStep> for_sentinels(std::vector<HandshakeStep> login) {
  for (HandshakeStep& greeting : login) greeting.expected.clear();
  login.push_back({wire::encode_command({"PING"}), "PONG", "the Sentinel wants another password"});
  return login;
}

std::vector<HandshakeStep> for_primary(std::vector<HandshakeStep> login) {
  login.push_back({wire::encode_command({"ROLE"}), "master", "the server is not the primary"});
  return login;
}

std::optional<config::Address> address_from(std::string_view host, std::string_view port,
                                            const tls::Choice& choice) {
  const auto number = base::parse_integer<uint16_t>(port);
  const bool is_host =
      !host.empty() && host.size() < 256 &&
      std::ranges::all_of(
          host, [](char c) { return base::is_name_character(c) || c == '.' || c == ':'; });
  if (!is_host || !number) return std::nullopt;
  return config::Address{.host = std::string(host), .port = *number, .tls = choice};
}

class SentinelRoute final : public Route {
 public:
  /// `login` is for the servers. The Sentinels get it too, and may refuse it.
  SentinelRoute(std::vector<config::Address> sentinels, std::vector<HandshakeStep> login,
                base::Duration timeout)
      : addresses_(std::move(sentinels)),
        sentinels_(cluster::Protocol::kRedis, for_sentinels(login), timeout),
        servers_(cluster::Protocol::kRedis, for_primary(std::move(login)), timeout) {}

  /// Finds the primary `name`, or the only primary if `name` is empty, and the other Sentinels.
  /// Returns why that failed, or nullopt. Must be called first.
  std::optional<std::string> discover(std::string name) {
    if (name.empty()) {
      const auto reply = ask_sentinels(wire::encode_command({"SENTINEL", "MASTERS"}));
      if (!reply) return reply.error();
      const auto& primaries = reply.value();
      if (primaries.size() != 1) {
        return "the Sentinel watches " + std::to_string(primaries.size()) +
               " primaries; name one: redis+sentinel://host:port/NAME";
      }
      name = primaries[0].text_of("name");
    }
    name_ = std::move(name);
    const auto others = ask_sentinels(wire::encode_command({"SENTINEL", "SENTINELS", name_}));
    if (!others) return others.error();
    for (const wire::RespTree& other : others.value()) {
      const auto address =
          address_from(other.text_of("ip"), other.text_of("port"), addresses_.front().tls);
      if (address && addresses_.size() < kMaxSentinels &&
          !std::ranges::contains(addresses_, *address)) {
        addresses_.push_back(*address);
      }
    }
    const Answer answer = ask({}, {});
    if (answer) return std::nullopt;
    return answer.error();
  }

  Answer ask(const std::string& /*key*/, const std::vector<std::string>& commands) override {
    const auto address = primary();
    if (!address) return base::Failure{address.error()};
    Answer answer = servers_.ask(address.value(), commands);
    const auto may_be_deposed = [](const std::string& reply) {
      return wire::is_error(reply, "READONLY") || wire::is_error(reply, "MASTERDOWN") ||
             wire::is_error(reply, "NOREPLICAS");
    };
    if (!answer || !answer.value().problem.empty() ||
        std::ranges::any_of(answer.value().all, may_be_deposed)) {
      rediscover();
    }
    return answer;
  }

  void rediscover() override {
    servers_.close_idle();
    const std::lock_guard lock(mutex_);
    primary_.reset();
    ++turn_;
  }

 private:
  /// Returns the elements of the first array with which a Sentinel answers.
  base::Result<std::vector<wire::RespTree>, std::string> ask_sentinels(const std::string& command) {
    std::unique_lock lock(mutex_);
    const size_t turn = turn_;
    lock.unlock();
    std::string why;
    for (const config::Address& address : sentinels_.by_health(addresses_, turn)) {
      const Answer answer = sentinels_.ask(address, {command});
      if (!answer || !answer.value().problem.empty()) {
        why = answer ? address.text() + ": " + answer.value().problem : answer.error();
      } else if (auto reply = wire::parse_with_hiredis(answer.value().all[0]);
                 reply && reply->kind == wire::RespTree::Kind::kArray) {
        return std::move(reply->elements);
      } else {
        why = address.text() + " is no Sentinel that knows a primary of this name";
      }
    }
    return base::Failure{why};
  }

  base::Result<config::Address, std::string> primary() {
    std::unique_lock lock(mutex_);
    if (primary_) return *primary_;
    lock.unlock();
    const auto reply =
        ask_sentinels(wire::encode_command({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", name_}));
    if (!reply) return base::Failure{reply.error()};
    const auto& words = reply.value();
    const auto address = words.size() == 2
                             ? address_from(words[0].text, words[1].text, addresses_.front().tls)
                             : std::nullopt;
    if (!address) return base::Failure{std::string("a Sentinel has sent a bad address")};
    lock.lock();
    primary_ = address;
    return *address;
  }

  std::vector<config::Address> addresses_;
  std::string name_;
  Connections sentinels_;
  Connections servers_;
  std::mutex mutex_;
  std::optional<config::Address> primary_;
  size_t turn_ = 0;  ///< grows after each failure, because one Sentinel may be behind the others
};

}  // namespace

RouteResult route_by_sentinels(const EndpointUrl& url, std::vector<HandshakeStep> login,
                               base::Duration timeout) {
  auto route = std::make_unique<SentinelRoute>(url.addresses, std::move(login), timeout);
  if (auto why = route->discover(url.sentinel_name)) return base::Failure{std::move(*why)};
  return std::unique_ptr<Route>(std::move(route));
}

}  // namespace quorate::canaries
