#include "proxy/io/listening_socket.h"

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

namespace quorate::io {

namespace {

using base::Failure;

std::string why(const ListenSpec& spec, int error) {
  return "cannot listen on " + spec.text + ": " + std::strerror(error);
}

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

uint16_t port_of(int fd) {
  sockaddr_storage bound{};
  socklen_t size = sizeof bound;
  ::getsockname(fd, reinterpret_cast<sockaddr*>(&bound), &size);
  return ntohs(bound.ss_family == AF_INET6 ? reinterpret_cast<sockaddr_in6*>(&bound)->sin6_port
                                           : reinterpret_cast<sockaddr_in*>(&bound)->sin_port);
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
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  const bool alive =
      ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  ::close(fd);
  return alive;
}

}  // namespace

base::Result<ListeningSocket, std::string> ListeningSocket::bind(const ListenSpec& spec,
                                                                 uint32_t workers) {
  ListeningSocket socket;
  if (!spec.path.empty()) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (spec.path.size() >= sizeof address.sun_path) return Failure{why(spec, ENAMETOOLONG)};
    std::memcpy(address.sun_path, spec.path.data(), spec.path.size());
    // A socket file that a killed process has left behind is removed. A live socket is in use.
    struct stat status {};
    if (::lstat(spec.path.c_str(), &status) == 0) {
      if (!S_ISSOCK(status.st_mode) || is_alive(address)) return Failure{why(spec, EADDRINUSE)};
      ::unlink(spec.path.c_str());
    }
    const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || ::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        ::chmod(spec.path.c_str(), spec.mode) != 0) {
      const int error = errno;
      if (fd >= 0) ::close(fd);
      return Failure{why(spec, error)};
    }
    socket.path_ = spec.path;
    socket.descriptors_.push_back(fd);
    socket.owns_file_ = true;
    return socket;
  }

  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE;
  addrinfo* found = nullptr;
  const std::string service = std::to_string(spec.port);
  const int status = ::getaddrinfo(spec.host.c_str(), service.c_str(), &hints, &found);
  if (status != 0) return Failure{"cannot listen on " + spec.text + ": " + ::gai_strerror(status)};
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owned(found, &::freeaddrinfo);

  // SO_REUSEPORT would let a second proxy take half of the clients unnoticed. So the port is first
  // bound without that option, which fails if the port is in use.
  socket.port_ = spec.port;
  if (!spec.is_own_port) {
    const int alone = open_socket(*found, false);
    if (alone < 0) return Failure{why(spec, errno)};
    socket.port_ = port_of(alone);
    ::close(alone);
    set_port(*found, socket.port_);
  }
  for (uint32_t i = 0; i < workers; ++i) {
    const int fd = open_socket(*found, true);
    if (fd < 0) return Failure{why(spec, errno)};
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
    socket.port_ = port_of(socket.descriptors_.front());
  }
  return socket;
}

ListeningSocket::ListeningSocket(ListeningSocket&& other) noexcept
    : descriptors_(std::exchange(other.descriptors_, {})),
      port_(other.port_),
      path_(std::exchange(other.path_, {})),
      owns_file_(other.owns_file_) {}

ListeningSocket::~ListeningSocket() {
  for (const int fd : descriptors_) ::close(fd);
  if (owns_file_ && !path_.empty()) ::unlink(path_.c_str());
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

std::vector<int> ListeningSocket::copies_for(uint32_t worker, uint32_t workers) const {
  std::vector<int> copies;
  for (size_t i = worker % descriptors_.size(); i < descriptors_.size(); i += workers) {
    const int copy = ::fcntl(descriptors_[i], F_DUPFD_CLOEXEC, 0);
    if (copy < 0) {
      for (const int fd : copies) ::close(fd);
      return {};
    }
    copies.push_back(copy);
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

}  // namespace quorate::io
