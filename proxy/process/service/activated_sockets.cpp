#include "proxy/process/service/activated_sockets.h"

#include <fcntl.h>
#include <netdb.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>

#include "consensus/base/text.h"
#include "proxy/common/log.h"
#include "proxy/config/settings.h"

namespace quorate::process {

namespace {

constexpr int kFirstActivatedSocket = 3;

int number_in_environment(const char* name) {
  const char* text = std::getenv(name);
  return text != nullptr ? base::parse_integer<int>(text).value_or(0) : 0;
}

int socket_option(int descriptor, int name) {
  int value = 0;
  socklen_t size = sizeof value;
  return ::getsockopt(descriptor, SOL_SOCKET, name, &value, &size) == 0 ? value : 0;
}

/// Returns nullopt unless the descriptor is a stream socket that listens.
std::optional<config::Address> listening_address_of(int descriptor) {
  sockaddr_storage storage{};
  auto* address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  if (socket_option(descriptor, SO_TYPE) != SOCK_STREAM ||
      socket_option(descriptor, SO_ACCEPTCONN) == 0 ||
      ::getsockname(descriptor, address, &size) != 0) {
    return std::nullopt;
  }
  if (storage.ss_family == AF_UNIX) {
    const auto& path = reinterpret_cast<const sockaddr_un&>(storage).sun_path;
    return config::Address{.path = std::string(path, ::strnlen(path, sizeof path))};
  }
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  if (::getnameinfo(address, size, host.data(), host.size(), port.data(), port.size(),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
    return std::nullopt;
  }
  return config::Address{.host = host.data(),
                         .port = base::parse_integer<uint16_t>(port.data()).value_or(0)};
}

}  // namespace

std::vector<common::ListeningSockets::Entry> activated_sockets() {
  std::vector<common::ListeningSockets::Entry> sockets;
  if (number_in_environment("LISTEN_PID") != ::getpid()) return sockets;
  const int count = number_in_environment("LISTEN_FDS");
  for (int descriptor = kFirstActivatedSocket; descriptor - kFirstActivatedSocket < count;
       ++descriptor) {
    const auto address = listening_address_of(descriptor);
    if (!address) {
      common::log_warn("LISTEN_FDS names a descriptor that is no listening stream socket",
                       {{"descriptor", std::to_string(descriptor)}});
      break;
    }
    ::fcntl(descriptor, F_SETFD, FD_CLOEXEC);
    common::log_info("socket from the service manager", {{"address", address->text()}});
    sockets.push_back({.key = address->text(), .descriptor = descriptor, .is_lent = true});
  }
  return sockets;
}

}  // namespace quorate::process
