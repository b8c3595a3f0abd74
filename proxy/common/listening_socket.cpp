#include "proxy/common/listening_socket.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

namespace quorate::common {

namespace {

using base::Failure;

int open_socket(const addrinfo& address, bool shared) {
  const int fd = ::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  const int on = 1;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (shared) ::setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
  if (address.ai_family == AF_INET6) {
    ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
  }
  if (::bind(fd, address.ai_addr, address.ai_addrlen) == 0) return fd;
  const int error = errno;
  ::close(fd);
  errno = error;
  return -1;
}

/// A TCP address in a form that can be compared. For a unix socket, `host` is empty.
struct TcpPlace {
  std::string host;  ///< 4 or 16 bytes
  uint16_t port = 0;
  uint32_t scope = 0;

  bool operator==(const TcpPlace&) const = default;
  bool is_wildcard() const { return host.find_first_not_of('\0') == std::string::npos; }
  bool overlaps(const TcpPlace& other) const {
    if (host.empty() || host.size() != other.host.size() || port != other.port) return false;
    return *this == other || is_wildcard() || other.is_wildcard();
  }
};

TcpPlace tcp_place_of(const sockaddr* address) {
  if (address->sa_family == AF_INET6) {
    const auto* six = reinterpret_cast<const sockaddr_in6*>(address);
    return {std::string(reinterpret_cast<const char*>(&six->sin6_addr), sizeof six->sin6_addr),
            ntohs(six->sin6_port), six->sin6_scope_id};
  }
  if (address->sa_family != AF_INET) return {};
  const auto* four = reinterpret_cast<const sockaddr_in*>(address);
  return {std::string(reinterpret_cast<const char*>(&four->sin_addr), sizeof four->sin_addr),
          ntohs(four->sin_port), 0};
}

TcpPlace tcp_place_of(int fd) {
  sockaddr_storage bound{};
  socklen_t size = sizeof bound;
  ::getsockname(fd, reinterpret_cast<sockaddr*>(&bound), &size);
  return tcp_place_of(reinterpret_cast<const sockaddr*>(&bound));
}

void set_port(addrinfo& address, uint16_t port) {
  if (address.ai_family == AF_INET6) {
    reinterpret_cast<sockaddr_in6*>(address.ai_addr)->sin6_port = htons(port);
  } else {
    reinterpret_cast<sockaddr_in*>(address.ai_addr)->sin_port = htons(port);
  }
}

/// Returns true if a process accepts connections on the socket at `address`.
bool is_alive(const sockaddr_un& address) {
  const Descriptor probe(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  return probe.is_open() && ::connect(probe.number(), reinterpret_cast<const sockaddr*>(&address),
                                      sizeof address) == 0;
}

using BindAddresses = std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)>;

base::Result<BindAddresses, std::string> addresses_to_bind(const ListenSpec& spec) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE;
  addrinfo* found = nullptr;
  const std::string service = std::to_string(spec.port);
  const int status = ::getaddrinfo(spec.host.c_str(), service.c_str(), &hints, &found);
  if (status != 0)
    return base::Failure{"cannot listen on " + spec.text + ": " + ::gai_strerror(status)};
  return BindAddresses(found, &::freeaddrinfo);
}

}  // namespace

std::string cannot_listen(const ListenSpec& spec, int error) {
  return "cannot listen on " + spec.text + ": " + std::strerror(error);
}

base::Result<std::string, std::string> resolve_host(const ListenSpec& spec) {
  const auto found = addresses_to_bind(spec);
  if (!found) return base::Failure{found.error()};
  char text[NI_MAXHOST] = "";
  ::getnameinfo(found.value()->ai_addr, found.value()->ai_addrlen, text, sizeof text, nullptr, 0,
                NI_NUMERICHOST);
  return std::string(text);
}

base::Result<ListeningSocket, std::string> ListeningSocket::bind(
    const ListenSpec& spec, uint32_t workers, const std::vector<const ListeningSocket*>& leaving) {
  ListeningSocket socket;
  if (!spec.path.empty()) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (spec.path.size() >= sizeof address.sun_path)
      return Failure{cannot_listen(spec, ENAMETOOLONG)};
    std::memcpy(address.sun_path, spec.path.data(), spec.path.size());
    // A socket file that a killed process has left behind is removed. A live socket is in use.
    struct stat status{};
    if (::lstat(spec.path.c_str(), &status) == 0) {
      if (!S_ISSOCK(status.st_mode) || is_alive(address))
        return Failure{cannot_listen(spec, EADDRINUSE)};
      ::unlink(spec.path.c_str());
    }
    const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0) socket.descriptors_.push_back(fd);
    if (fd < 0 || ::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        ::chmod(spec.path.c_str(), spec.mode) != 0) {
      return Failure{cannot_listen(spec, errno)};
    }
    socket.path_ = spec.path;
    socket.owns_file_ = true;
    return socket;
  }

  const auto resolved = addresses_to_bind(spec);
  if (!resolved) return Failure{resolved.error()};
  addrinfo* found = resolved.value().get();

  socket.port_ = spec.port;
  const TcpPlace wanted = tcp_place_of(found->ai_addr);
  for (const ListeningSocket* old : leaving) {
    const TcpPlace place = tcp_place_of(old->descriptors_.front());
    if (place.overlaps(wanted)) socket.is_replacement_ = true;
    if (place != wanted) continue;
    for (const int descriptor : old->descriptors_) {
      const int fd = ::fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
      if (fd < 0) return Failure{cannot_listen(spec, errno)};
      socket.descriptors_.push_back(fd);
    }
    socket.spread_over(workers);
    return socket;
  }

  // SO_REUSEPORT would let a second proxy take half of the clients unnoticed. So the port is first
  // bound without that option, which fails if the port is in use.
  if (!socket.is_replacement_) {
    const int alone = open_socket(*found, false);
    if (alone < 0) return Failure{cannot_listen(spec, errno)};
    socket.port_ = tcp_place_of(alone).port;
    ::close(alone);
    set_port(*found, socket.port_);
  }
  for (uint32_t i = 0; i < workers; ++i) {
    const int fd = open_socket(*found, true);
    if (fd < 0) return Failure{cannot_listen(spec, errno)};
    socket.descriptors_.push_back(fd);
  }
  return socket;
}

ListeningSocket ListeningSocket::adopt(std::vector<int> descriptors) {
  ListeningSocket socket;
  socket.descriptors_ = std::move(descriptors);
  sockaddr_un address{};
  socklen_t size = sizeof address;
  ::getsockname(socket.descriptors_.front(), reinterpret_cast<sockaddr*>(&address), &size);
  if (address.sun_family == AF_UNIX) {
    socket.path_.assign(address.sun_path, ::strnlen(address.sun_path, sizeof address.sun_path));
  } else {
    socket.port_ = tcp_place_of(socket.descriptors_.front()).port;
  }
  return socket;
}

ListeningSocket::ListeningSocket(ListeningSocket&& other) noexcept
    : descriptors_(std::exchange(other.descriptors_, {})),
      port_(other.port_),
      path_(std::exchange(other.path_, {})),
      owns_file_(other.owns_file_),
      is_replacement_(other.is_replacement_) {}

ListeningSocket::~ListeningSocket() {
  for (const int fd : descriptors_) ::close(fd);
  if (owns_file_ && !path_.empty()) ::unlink(path_.c_str());
}

bool ListeningSocket::overlaps(const ListeningSocket& other) const {
  return port_ == other.port_ &&
         tcp_place_of(descriptors_.front()).overlaps(tcp_place_of(other.descriptors_.front()));
}

int ListeningSocket::listen(int backlog) const {
  for (const int fd : descriptors_) {
    if (::listen(fd, backlog) != 0) return errno;
  }
  return 0;
}

int ListeningSocket::set_mode(uint32_t mode) const {
  return is_tcp() || ::chmod(path_.c_str(), mode) == 0 ? 0 : errno;
}

int ListeningSocket::copy() const { return ::fcntl(descriptors_.front(), F_DUPFD_CLOEXEC, 0); }

std::vector<Descriptor> ListeningSocket::copies_for(uint32_t worker, uint32_t workers) const {
  std::vector<Descriptor> copies;
  for (size_t i = worker % descriptors_.size(); i < descriptors_.size(); i += workers) {
    copies.push_back(Descriptor::copy_of(descriptors_[i]));
    if (!copies.back().is_open()) return {};
  }
  return copies;
}

void ListeningSocket::spread_over(uint32_t workers) {
  if (!is_tcp()) return;
  sockaddr_storage bound{};
  addrinfo address{};
  address.ai_addr = reinterpret_cast<sockaddr*>(&bound);
  address.ai_addrlen = sizeof bound;
  if (::getsockname(descriptors_.front(), address.ai_addr, &address.ai_addrlen) != 0) return;
  address.ai_family = bound.ss_family;
  while (descriptors_.size() < workers) {
    const int fd = open_socket(address, true);
    if (fd < 0) return;
    descriptors_.push_back(fd);
  }
}

}  // namespace quorate::common
