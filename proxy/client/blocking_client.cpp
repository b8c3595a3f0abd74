#include "proxy/client/blocking_client.h"

#include <utility>

#include "backends/io/resolved_addresses.h"
#include "backends/memcached/handshake.h"
#include "backends/redis/connection_names.h"
#include "backends/redis/handshake.h"
#include "backends/wire/resp_reply.h"
#include "backends/wire/resp_write.h"
#include "proxy/client/endpoints.h"
#include "proxy/common/clock.h"

namespace quorate::client {

BlockingClient::BlockingClient(const config::Address& address, config::Protocol protocol,
                               base::Duration timeout)
    : is_redis_(protocol == config::Protocol::kRedis),
      timeout_(timeout),
      host_(address.host),
      port_(address.port),
      faults_(link::fault_address(address.host, address.port, address.path), timeout),
      cause_(faults_.before_connect()) {
  if (!ok()) return;
  auto connected = BlockingSocket::connect(address, timeout);
  if (connected) {
    peer_ip_ = socket_.emplace(std::move(connected).value()).peer_ip();
  } else {
    cause_ = connected.error();
  }
}

BlockingClient::BlockingClient(const config::Address& address, config::Protocol protocol,
                               const link::Credentials& credentials, base::Duration timeout)
    : BlockingClient(address, protocol, timeout) {
  const auto flavor = is_redis_ ? link::Flavor::kResp2 : link::Flavor::kMemcachedText;
  const link::Greeting greeting =
      is_redis_ ? redis::greeting(flavor, credentials) : memcached::greeting(flavor, credentials);
  send(greeting.bytes);
  for (uint32_t i = 0; i < greeting.replies; ++i) {
    const std::string reply = receive();
    if (!ok()) return;
    const auto verdict = is_redis_ ? redis::judge_greeting_reply(flavor, reply)
                                   : memcached::judge_greeting_reply(flavor, reply);
    if (!verdict.refusal.empty()) cause_ = base::Error{.text = verdict.refusal};
    version_ = verdict.server_version;
  }
}

std::string BlockingClient::problem() const {
  ASSERT(cause_);
  return socket_ ? cause_->text : base::text_of(base::ErrorKind::kCannotConnect, {cause_->text});
}

tls::Peer BlockingClient::peer() const {
  const tls::Peer* found = socket_ ? socket_->peer() : nullptr;
  return found != nullptr ? *found : tls::Peer();
}

bool BlockingClient::has_input() const {
  return !socket_ || !ok() || has_buffered_input() || socket_->has_input();
}

void BlockingClient::send(std::string_view bytes) {
  if (ok()) cause_ = faults_.before_send();
  if (ok() && io::ResolvedAddresses::of_process().has_left(host_, port_, peer_ip_))
    cause_ = why_address_is_left();
  if (socket_ && ok()) cause_ = socket_->send(bytes);
}

void BlockingClient::receive_more() {
  input_.erase(0, std::exchange(taken_, 0));
  cause_ = faults_.before_receive();
  if (socket_ && ok()) cause_ = socket_->receive_more(input_);
}

std::string BlockingClient::take(size_t size) {
  std::string bytes = input_.substr(taken_, size);
  taken_ += bytes.size();
  return bytes;
}

std::string BlockingClient::receive() {
  wire::ReplyScanner scanner;
  size_t scanned = 0;
  return receive([&](std::string_view bytes) -> ReplySize {
    if (!is_redis_) {
      const size_t newline = bytes.find('\n', std::exchange(scanned, bytes.size()));
      return newline == std::string_view::npos ? 0 : newline + 1;
    }
    const auto progress = scanner.feed(bytes.data() + scanned, bytes.data() + bytes.size());
    if (progress.broken) return base::Failure{std::string("the reply is malformed")};
    scanned += progress.consumed;
    return progress.done ? scanned : 0;
  });
}

std::string BlockingClient::receive(const Framer& framer) {
  return receive(framer, common::monotonic_now() + timeout_);
}

std::string BlockingClient::receive(const Framer& framer, base::Instant deadline) {
  while (ok()) {
    const std::string_view bytes = std::string_view(input_).substr(taken_);
    const ReplySize size = framer(bytes);
    if (size && size.value() != 0) return take(size.value());
    if (!size || bytes.size() > max_reply_bytes_) {
      cause_ = base::Error{.text = size ? "the reply is too long" : size.error()};
      has_bad_reply_ = true;
    } else if (common::monotonic_now() > deadline) {
      cause_ = no_answer_within(timeout_);
    } else {
      receive_more();
    }
  }
  return {};
}

std::string BlockingClient::receive_bytes(size_t max) {
  if (ok() && !has_buffered_input()) receive_more();
  return ok() ? take(max) : std::string();
}

wire::RespTree BlockingClient::ask(const std::vector<std::string_view>& command) {
  std::string request;
  wire::append_command(request, command);
  send(request);
  return receive_tree();
}

wire::RespTree BlockingClient::receive_tree() {
  const std::string reply = receive();
  return ok() ? wire::tree_of(reply) : wire::RespTree{.kind = wire::RespTree::Kind::kError};
}

std::string BlockingClient::exchange(std::string_view request) {
  constexpr int kMaxStatistics = 1000;
  send(request);
  std::string line = receive();
  std::string reply = line;
  // The value and "END" are two more lines.
  for (int lines = 0; lines < 2 && reply.starts_with("VALUE "); ++lines) reply += receive();
  for (int lines = 0; lines < kMaxStatistics && line.starts_with("STAT "); ++lines) {
    line = receive();
    reply += line;
  }
  return reply;
}

std::vector<std::string> BlockingClient::exchange(const redis::Pipeline& commands) {
  send(commands.bytes);
  std::vector<std::string> replies(commands.count());
  for (std::string& reply : replies) reply = receive();
  return replies;
}

BlockingClient log_in(const config::BackendSettings& server, config::Protocol protocol,
                      base::Duration timeout) {
  return {server.address, protocol, {.user = server.user, .password = server.password}, timeout};
}

void name_as_inspector(BlockingClient& connection) {
  connection.ask({"HELLO", "2", "SETNAME", redis::kInspectorName});
}

std::string login_request(config::Protocol protocol, const std::string& user,
                          const std::string& password) {
  if (protocol == config::Protocol::kRedis) {
    return user.empty() ? wire::encode_command({"AUTH", password})
                        : wire::encode_command({"AUTH", user, password});
  }
  // A server without authentication stores this as an item, so the item expires soon.
  const std::string both = user + " " + password;
  return "set login 0 60 " + std::to_string(both.size()) + "\r\n" + both + "\r\n";
}

}  // namespace quorate::client
