#include "backends/memcached/handshake.h"

#include <string>

#include "backends/memcached/own_requests.h"
#include "backends/wire/memcached/memcached_binary.h"

namespace quorate::memcached {

using wire::BinaryOpcode;

link::Greeting greeting(link::Flavor flavor, const link::Credentials& credentials) {
  link::Greeting result;
  const bool binary = flavor == link::Flavor::kMemcachedBinary;
  if (!credentials.password.empty()) {
    std::string secret;
    if (binary) {
      secret.append(1, '\0').append(credentials.user).append(1, '\0').append(credentials.password);
      append_packet(result.bytes, BinaryOpcode::kSaslAuth, {}, "PLAIN", secret);
    } else {
      secret.append(credentials.user).append(" ").append(credentials.password);
      // A server without authentication stores this as an item, so the item is sent as expired.
      result.bytes.append("set quorate 0 -1 ").append(std::to_string(secret.size()));
      result.bytes.append("\r\n").append(secret).append("\r\n");
    }
    ++result.replies;
  }
  if (binary) {
    append_packet(result.bytes, BinaryOpcode::kVersion);
  } else {
    result.bytes.append("version\r\n");
  }
  ++result.replies;
  return result;
}

link::GreetingVerdict judge_greeting_reply(link::Flavor flavor, std::string_view reply) {
  link::GreetingVerdict verdict;
  if (flavor == link::Flavor::kMemcachedText) {
    const std::string_view line = reply.substr(0, reply.find("\r\n"));
    constexpr std::string_view kVersion = "VERSION ";
    if (line.starts_with(kVersion)) {
      verdict.server_version = line.substr(kVersion.size());
    } else if (line != "STORED") {
      verdict.refusal = line;
    }
    return verdict;
  }
  const auto header = wire::read_binary_reply_header(reply.data());
  const std::string_view value = reply.substr(wire::kBinaryHeaderBytes);
  if (header.status != wire::BinaryStatusCode::kOk) {
    verdict.refusal = value.empty() ? wire::binary_status_text(header.status) : value;
  } else if (header.opcode == BinaryOpcode::kVersion) {
    verdict.server_version = value;
  }
  return verdict;
}

}  // namespace quorate::memcached
