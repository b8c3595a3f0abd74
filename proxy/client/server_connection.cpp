#include "proxy/client/server_connection.h"

#include <utility>

#include "backends/memcached/handshake.h"
#include "backends/redis/handshake.h"
#include "backends/wire/resp_reply.h"
#include "backends/wire/resp_write.h"
#include "proxy/common/clock.h"

namespace quorate::client {

ServerConnection::ServerConnection(const config::Address& address, config::Protocol protocol,
                                   const link::Credentials& credentials, base::Duration timeout)
    : is_redis_(protocol == config::Protocol::kRedis),
      timeout_(timeout),
      faults_(link::fault_address(address.host, address.port, address.path), timeout) {
  if (const std::string refusal = faults_.before_connect(); !refusal.empty()) {
    problem_ = "cannot connect: " + refusal;
    return;
  }
  auto connected = BlockingSocket::connect(address, timeout);
  if (!connected.ok()) {
    problem_ = "cannot connect: " + connected.error();
    return;
  }
  socket_.emplace(std::move(connected).value());
  const auto flavor = is_redis_ ? link::Flavor::kResp2 : link::Flavor::kMemcachedText;
  const link::Greeting greeting =
      is_redis_ ? redis::greeting(flavor, credentials) : memcached::greeting(flavor, credentials);
  send(greeting.bytes);
  for (uint32_t i = 0; i < greeting.replies; ++i) {
    const std::string reply = receive();
    if (!ok()) return;
    const auto verdict = is_redis_ ? redis::judge_greeting_reply(flavor, reply)
                                   : memcached::judge_greeting_reply(flavor, reply);
    problem_ = verdict.refusal;
    version_ = verdict.server_version;
  }
}

void ServerConnection::send(std::string_view bytes) {
  if (ok()) problem_ = faults_.before_send();
  if (socket_ && ok()) problem_ = socket_->send(bytes);
}

void ServerConnection::receive_more() {
  problem_ = faults_.before_receive();
  if (socket_ && ok()) problem_ = socket_->receive_more(input_);
}

std::string ServerConnection::receive() {
  constexpr size_t kLongestReply = 64 * limits::kMiB;
  const base::Instant deadline = common::monotonic_now() + timeout_;
  wire::ReplyScanner scanner;
  size_t size = 0;
  while (socket_ && ok()) {
    const std::string_view fresh = std::string_view(input_).substr(taken_ + size);
    wire::ReplyScanner::Progress progress;
    if (is_redis_) {
      progress = scanner.feed(fresh.data(), fresh.data() + fresh.size());
    } else {
      const size_t newline = fresh.find('\n');
      progress.done = newline != std::string_view::npos;
      progress.consumed = progress.done ? newline + 1 : fresh.size();
    }
    size += progress.consumed;
    if (progress.done) return input_.substr(std::exchange(taken_, taken_ + size), size);
    input_.erase(0, std::exchange(taken_, 0));
    if (progress.broken || size > kLongestReply) {
      problem_ = "the answer is malformed or too long";
    } else if (common::monotonic_now() > deadline) {
      problem_ = no_answer_within(timeout_);
    } else {
      receive_more();
    }
  }
  return {};
}

std::string ServerConnection::receive_bytes(size_t max) {
  input_.erase(0, std::exchange(taken_, 0));
  if (socket_ && ok() && input_.empty()) receive_more();
  std::string bytes = ok() ? input_.substr(0, max) : std::string();
  taken_ = bytes.size();
  return bytes;
}

std::string ServerConnection::ask(std::initializer_list<std::string_view> command) {
  std::string bytes;
  wire::append_command(bytes, command);
  send(bytes);
  return receive();
}

}  // namespace quorate::client
