// What load generators share: a blocking connection, and slots. Each failure ends the program.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

namespace quorate::bench {

[[noreturn]] inline void fail(const std::string& why) {
  std::fprintf(stderr, "%s: %s\n", program_invocation_short_name, why.c_str());
  std::exit(1);
}

inline constexpr size_t kSlots = 16384;

/// Returns the slot of a key in Redis Cluster. A hash tag must begin the key.
inline size_t slot_of(std::string_view key) {
  if (key[0] == '{') key = key.substr(1, key.find('}') - 1);
  uint32_t crc = 0;  // CRC16 with the polynomial of XMODEM
  for (const char byte : key) {
    crc ^= static_cast<uint32_t>(byte) << 8;
    for (int bit = 0; bit < 8; ++bit) crc = (crc << 1) ^ ((crc >> 15 & 1) * 0x1021);
  }
  return crc % kSlots;
}

/// Appends a key like those of redis-benchmark: "key:000000000042".
inline void append_key(std::string& text, size_t number) {
  char key[32];
  std::snprintf(key, sizeof key, "key:%012zu", number);
  text += key;
}

/// Returns the descriptor of a new connection to "host:port" or "unix:/path".
inline int dial(const std::string& address) {
  const bool is_unix = address.starts_with("unix:");
  const int descriptor = ::socket(is_unix ? AF_UNIX : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const auto connect_to = [&](const auto& peer) {
    if (::connect(descriptor, reinterpret_cast<const sockaddr*>(&peer), sizeof peer) != 0) {
      fail("cannot connect to " + address);
    }
  };
  if (is_unix) {
    sockaddr_un peer{};
    peer.sun_family = AF_UNIX;
    if (address.copy(peer.sun_path, sizeof peer.sun_path, 5) == sizeof peer.sun_path) {
      fail("path too long");
    }
    connect_to(peer);
    return descriptor;
  }
  const size_t colon = address.rfind(':');
  sockaddr_in peer{};
  peer.sin_family = AF_INET;
  peer.sin_port = htons(static_cast<uint16_t>(std::stoul(address.substr(colon + 1))));
  if (::inet_pton(AF_INET, address.substr(0, colon).c_str(), &peer.sin_addr) != 1) {
    fail(address + " has no IPv4 address");
  }
  const int on = 1;
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  connect_to(peer);
  return descriptor;
}

/// Returns false if the connection is broken. Removes from `output` what the socket takes at once.
inline bool send_some(int descriptor, std::string& output) {
  if (output.empty()) return true;
  const ssize_t count =
      ::send(descriptor, output.data(), output.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  if (count > 0) output.erase(0, static_cast<size_t>(count));
  return count > 0 || errno == EAGAIN;
}

struct Connection {
  explicit Connection(const std::string& address) : descriptor(dial(address)) {}

  void receive() {
    char buffer[16384];
    const ssize_t count = ::recv(descriptor, buffer, sizeof buffer, 0);
    if (count <= 0) fail("a connection was closed");
    input.append(buffer, static_cast<size_t>(count));
  }

  void flush() {
    if (output.empty()) return;
    const ssize_t count = ::send(descriptor, output.data(), output.size(), MSG_NOSIGNAL);
    if (count != static_cast<ssize_t>(output.size())) fail("a connection was closed");
    output.clear();
  }

  int descriptor;
  std::string input;
  std::string output;
};

}  // namespace quorate::bench
