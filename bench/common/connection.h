// What load generators share: a blocking TCP connection, and slots. Each failure ends the program.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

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

struct Connection {
  explicit Connection(const std::string& address)
      : descriptor(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    const size_t colon = address.rfind(':');
    sockaddr_in peer{};
    peer.sin_family = AF_INET;
    peer.sin_port = htons(static_cast<uint16_t>(std::stoul(address.substr(colon + 1))));
    if (::inet_pton(AF_INET, address.substr(0, colon).c_str(), &peer.sin_addr) != 1 ||
        ::connect(descriptor, reinterpret_cast<sockaddr*>(&peer), sizeof peer) != 0) {
      fail("cannot connect to " + address);
    }
    const int on = 1;
    ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  }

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
