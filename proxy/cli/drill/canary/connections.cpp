#include "proxy/cli/drill/canary/connections.h"

#include <algorithm>
#include <utility>

#include "backends/wire/hiredis_reader/hiredis_reader.h"
#include "consensus/base/error.h"
#include "proxy/common/clock.h"
#include "proxy/drill/canary/commands.h"

namespace quorate::canaries {

namespace {

/// Returns memcached's first line, or the string that a Redis reply is or begins with, or "".
std::string first_text(cluster::Protocol protocol, const std::string& reply) {
  if (protocol != cluster::Protocol::kRedis) return reply.substr(0, reply.find("\r\n"));
  const wire::RespTree tree = wire::parse_with_hiredis(reply).value_or(wire::RespTree());
  const wire::RespTree& first = tree.elements.empty() ? tree : tree.elements[0];
  return first.is_text() ? first.text : "";
}

constexpr size_t kMaxCanaryReplyBytes = size_t{4} << 20;  // CLUSTER SLOTS of a scattered cluster
constexpr size_t kMaxIdle = 64;
constexpr size_t kMaxFailing = 1024;
constexpr base::Duration kTryAgainAfter = std::chrono::milliseconds(500);

}  // namespace

base::Result<Replies, std::string> Connections::ask(const config::Address& address,
                                                    const std::vector<std::string>& commands) {
  Connection connection = take_idle(address);
  if (connection == nullptr) {
    auto opened = open(address);
    if (!opened) {
      note_failure(address);
      return base::Failure{address.text() + ": " + opened.error()};
    }
    connection = std::move(opened).value();
  }
  Replies replies = exchange(*connection, commands);
  if (replies.problem.empty()) {
    keep(address, std::move(connection));
  } else {
    note_failure(address);
  }
  return replies;
}

Connections::Connection Connections::take_idle(const config::Address& address) {
  const std::lock_guard lock(mutex_);
  while (auto entry = idle_.extract(address.text())) {
    // Input means that the server has closed the connection, or has sent something unasked.
    if (!entry.mapped()->has_input()) return std::move(entry.mapped());
  }
  return nullptr;
}

base::Result<Connections::Connection, std::string> Connections::open(
    const config::Address& address) {
  auto server = std::make_unique<client::BlockingClient>(address, protocol_, timeout_);
  if (!server->ok()) return base::Failure{server->cause()->text};
  server->set_max_reply_bytes(kMaxCanaryReplyBytes);
  for (const HandshakeStep& greeting : handshake_) {
    const Replies replies = exchange(*server, {greeting.command});
    if (!server->ok() && server->cause()->kind == base::ErrorKind::kTls)
      return base::Failure{server->cause()->text};
    if (!replies.problem.empty()) return base::Failure{replies.problem};
    if (!greeting.expected.empty() && first_text(protocol_, replies.all[0]) != greeting.expected)
      return base::Failure{greeting.refusal};
  }
  return server;
}

Replies Connections::exchange(client::BlockingClient& server,
                              const std::vector<std::string>& commands) const {
  const auto framer = [this](std::string_view bytes) -> client::BlockingClient::ReplySize {
    if (const auto size = canary::reply_size(protocol_, bytes)) return *size;
    return base::Failure{std::string("bad reply")};
  };
  const base::Instant deadline = common::monotonic_now() + timeout_;
  std::string request;
  for (const std::string& command : commands) request += command;
  server.send(request);
  Replies replies;
  while (server.ok() && replies.all.size() < commands.size()) {
    std::string reply = server.receive(framer, deadline);
    if (server.ok()) replies.all.push_back(std::move(reply));
  }
  if (server.has_bad_reply()) {
    replies.problem = "bad reply";
  } else if (!server.ok()) {
    const bool is_late = server.cause()->kind == base::ErrorKind::kNoAnswerWithin;
    replies.problem = is_late ? "timeout" : "connection lost";
  } else if (server.has_buffered_input()) {
    return {{}, "bad reply"};  // with a reply too many, none can be trusted
  }
  return replies;
}

void Connections::keep(const config::Address& address, Connection connection) {
  const std::lock_guard lock(mutex_);
  failing_.erase(address.text());
  if (idle_.size() == kMaxIdle) idle_.erase(idle_.begin());
  idle_.emplace(address.text(), std::move(connection));
}

void Connections::note_failure(const config::Address& address) {
  const std::lock_guard lock(mutex_);
  idle_.erase(address.text());  // each of them could cost another timeout
  if (failing_.size() == kMaxFailing) failing_.erase(failing_.begin());
  failing_.try_emplace(address.text(), Failing{address});
}

std::vector<config::Address> Connections::by_health(std::vector<config::Address> addresses,
                                                    size_t first) {
  if (addresses.empty()) return addresses;
  std::rotate(addresses.begin(),
              addresses.begin() + static_cast<ptrdiff_t>(first % addresses.size()),
              addresses.end());
  const std::lock_guard lock(mutex_);
  std::stable_partition(addresses.begin(), addresses.end(),
                        [&](const config::Address& one) { return !failing_.contains(one.text()); });
  return addresses;
}

void Connections::reconnect() {
  std::unique_lock lock(mutex_);
  const auto first =
      std::ranges::min_element(failing_, {}, [](const auto& one) { return one.second.next_try; });
  if (is_reconnecting_ || first == failing_.end() ||
      first->second.next_try > common::monotonic_now())
    return;
  is_reconnecting_ = true;
  first->second.next_try = common::monotonic_now() + kTryAgainAfter;
  const config::Address address = first->second.address;
  lock.unlock();
  if (auto opened = open(address)) keep(address, std::move(opened).value());
  lock.lock();
  is_reconnecting_ = false;
}

void Connections::close_idle() {
  const std::lock_guard lock(mutex_);
  idle_.clear();
}

}  // namespace quorate::canaries
