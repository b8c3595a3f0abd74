#include "backends/wire/memcached/memcached_binary.h"
#include "proxy/client/blocking_socket.h"
#include "proxy/client/server_connection.h"
#include "proxy/control/inspection/io/inspect_backend.h"

namespace quorate::control {
namespace {

constexpr size_t kLongestAnswer = 1024;

using Opcode = wire::BinaryOpcode;
using Status = wire::BinaryStatusCode;

struct Answer {
  std::string problem;  // a connection error; if set, the other fields are invalid
  Status status{};
  std::string value;
};

Answer ask(client::BlockingSocket& socket, Opcode opcode, std::string_view key,
           std::string_view value) {
  std::string request(wire::kBinaryHeaderBytes, '\0');
  const size_t body = key.size() + value.size();
  request[0] = static_cast<char>(wire::kBinaryRequestMagic);
  request[1] = static_cast<char>(opcode);
  request[3] = static_cast<char>(key.size());
  request[10] = static_cast<char>(body >> 8);
  request[11] = static_cast<char>(body);
  request.append(key).append(value);

  Answer answer;
  std::string header;
  answer.problem = socket.send(request);
  if (answer.problem.empty()) answer.problem = socket.receive(wire::kBinaryHeaderBytes, header);
  if (!answer.problem.empty()) return answer;
  const auto byte = [&](size_t i) {
    return static_cast<size_t>(static_cast<unsigned char>(header[i]));
  };
  const size_t size = byte(8) << 24 | byte(9) << 16 | byte(10) << 8 | byte(11);
  if (byte(0) != wire::kBinaryReplyMagic || byte(1) != static_cast<size_t>(opcode) ||
      size > kLongestAnswer) {
    answer.problem = "the answer is not memcached's binary protocol";
    return answer;
  }
  answer.status = static_cast<Status>(byte(6) << 8 | byte(7));
  answer.problem = socket.receive(size, answer.value);
  return answer;
}

// SASL exists in the binary protocol only.
Inspection inspect_binary(client::BlockingSocket& socket, const config::BackendSettings& backend) {
  Inspection inspection;
  const std::string nul(1, '\0');
  const Answer login =
      ask(socket, Opcode::kSaslAuth, "PLAIN", nul + backend.user + nul + backend.password);
  if (!login.problem.empty()) {
    inspection.problem = "SASL: " + login.problem;
  } else if (login.status == Status::kUnknownCommand) {
    inspection.problem = "SASL: not enabled on this server";
  } else if (login.status == Status::kAuthError) {
    inspection.problem = "SASL: user or password refused";
  } else if (login.status != Status::kOk) {
    inspection.problem = "SASL: " + login.value;
  }
  if (!inspection.ok()) return inspection;
  const Answer version = ask(socket, Opcode::kVersion, "", "");
  inspection.problem =
      version.problem.empty() && version.status != Status::kOk ? version.value : version.problem;
  if (inspection.ok()) inspection.version = version.value;
  return inspection;
}

Inspection inspect_text(client::BlockingSocket& socket) {
  constexpr std::string_view kAnswer = "VERSION ";
  Inspection inspection;
  std::string line;
  inspection.problem = socket.send("version\r\n");
  if (inspection.ok()) inspection.problem = socket.receive_line(kLongestAnswer, line);
  if (!inspection.ok()) {
    inspection.problem = "version: " + inspection.problem;
  } else if (line.starts_with(kAnswer)) {
    inspection.version = line.substr(kAnswer.size());
  } else {
    inspection.problem = "version: " + line;
  }
  return inspection;
}

/// Returns true for a memcached with an auth file (-Y): it has no SASL, and takes the login as
/// text.
bool wants_text_login(const config::Address& address, base::Duration timeout) {
  return client::ServerConnection(address, config::Protocol::kMemcached, {}, timeout).problem() ==
         "CLIENT_ERROR unauthenticated";
}

Inspection inspect_with_text_login(const config::BackendSettings& backend, base::Duration timeout) {
  const client::ServerConnection server(backend.address, config::Protocol::kMemcached,
                                        {.user = backend.user, .password = backend.password},
                                        timeout);
  return {.problem = server.problem(), .version = server.version()};
}

}  // namespace

Inspection inspect_memcached(const config::BackendSettings& backend, base::Duration timeout) {
  auto socket = client::BlockingSocket::connect(backend.address, timeout);
  if (!socket) {
    Inspection inspection;
    inspection.problem = "cannot connect: " + socket.error();
    return inspection;
  }
  Inspection inspection =
      backend.user.empty() ? inspect_text(socket.value()) : inspect_binary(socket.value(), backend);
  // A server with an auth file is silent: it waits for the end of a line.
  if (!backend.user.empty() && inspection.problem.ends_with(client::no_answer_within(timeout)) &&
      wants_text_login(backend.address, timeout)) {
    inspection = inspect_with_text_login(backend, timeout);
  }
  if (const tls::Peer* peer = socket.value().peer()) inspection.peer = *peer;
  return inspection;
}

}  // namespace quorate::control
