#include <algorithm>

#include "backends/memcached/handshake.h"
#include "backends/wire/memcached/memcached_binary.h"
#include "consensus/base/error.h"
#include "proxy/client/blocking_client.h"
#include "proxy/control/inspection/io/inspect_backend.h"

namespace quorate::control {
namespace {

constexpr size_t kLongestAnswer = 1024;

client::BlockingClient::ReplySize binary_reply_size(std::string_view bytes) {
  if (bytes.size() < wire::kBinaryHeaderBytes) return size_t{0};
  const size_t body = wire::read_binary_reply_header(bytes.data()).body_size;
  if (static_cast<uint8_t>(bytes[0]) != wire::kBinaryReplyMagic || body > kLongestAnswer) {
    return base::Failure{std::string("the answer is not memcached's binary protocol")};
  }
  const size_t size = wire::kBinaryHeaderBytes + body;
  return bytes.size() < size ? 0 : size;
}

/// Returns why the reply to the login is no success, or "".
std::string sasl_refusal(std::string_view reply) {
  using Status = wire::BinaryStatusCode;
  const Status status = wire::read_binary_reply_header(reply.data()).status;
  if (status == Status::kUnknownCommand) return "not enabled on this server";
  if (status == Status::kAuthError) return "user or password refused";
  return memcached::judge_greeting_reply(link::Flavor::kMemcachedBinary, reply).refusal;
}

// SASL exists in the binary protocol only.
Inspection inspect_binary(client::BlockingClient& server, const config::BackendSettings& backend) {
  const link::Greeting greeting = memcached::greeting(
      link::Flavor::kMemcachedBinary, {.user = backend.user, .password = backend.password});
  server.send(greeting.bytes);
  if (greeting.replies > 1) {
    const std::string login = server.receive(binary_reply_size);
    const std::string refusal = server.ok() ? sasl_refusal(login) : server.problem();
    if (!refusal.empty()) return {.problem = "SASL: " + refusal};
  }
  const std::string version = server.receive(binary_reply_size);
  if (!server.ok()) return {.problem = server.problem()};
  const auto verdict = memcached::judge_greeting_reply(link::Flavor::kMemcachedBinary, version);
  return {.problem = verdict.refusal, .version = verdict.server_version};
}

Inspection inspect_text(client::BlockingClient& server) {
  constexpr std::string_view kAnswer = "VERSION ";
  const std::string reply = server.exchange("version\r\n");
  const std::string line = reply.substr(0, std::min(reply.find_first_of("\r\n"), kLongestAnswer));
  if (line.starts_with(kAnswer)) return {.version = line.substr(kAnswer.size())};
  return {.problem = "version: " + (server.ok() ? line : server.problem())};
}

/// Returns true for a memcached with an auth file (-Y): it has no SASL, and takes the login as
/// text.
bool wants_text_login(const config::Address& address, base::Duration timeout) {
  const client::BlockingClient server(address, config::Protocol::kMemcached, {}, timeout);
  return !server.ok() && server.problem() == "CLIENT_ERROR unauthenticated";
}

Inspection inspect_with_text_login(const config::BackendSettings& backend, base::Duration timeout) {
  const auto server = client::log_in(backend, config::Protocol::kMemcached, timeout);
  return {.problem = server.ok() ? "" : server.problem(), .version = server.version()};
}

}  // namespace

Inspection inspect_memcached(const config::BackendSettings& backend, base::Duration timeout) {
  client::BlockingClient server(backend.address, config::Protocol::kMemcached, timeout);
  if (!server.ok()) return {.problem = server.problem()};
  server.set_max_reply_bytes(wire::kBinaryHeaderBytes + kLongestAnswer);
  Inspection inspection =
      backend.user.empty() ? inspect_text(server) : inspect_binary(server, backend);
  // A server with an auth file is silent: it waits for the end of a line.
  if (!backend.user.empty() &&
      base::tells_of(inspection.problem, base::ErrorKind::kNoAnswerWithin) &&
      wants_text_login(backend.address, timeout)) {
    inspection = inspect_with_text_login(backend, timeout);
  }
  inspection.peer = server.peer();
  return inspection;
}

}  // namespace quorate::control
