#include "proxy/client/blocking_socket.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "backends/io/resolved_addresses.h"
#include "backends/tls/handshake.h"
#include "backends/tls/records.h"
#include "backends/tls/tally.h"

namespace quorate::client {

namespace {

using base::Failure;

base::Error reason(int error, base::Duration timeout) {
  // These errors mean that SO_RCVTIMEO expired, or SO_SNDTIMEO during a connect.
  if (error == EAGAIN || error == EINPROGRESS || error == ETIMEDOUT) {
    return no_answer_within(timeout);
  }
  return {.text = std::generic_category().message(error)};
}

base::Error connection_closed() { return {base::ErrorKind::kClosed, "the connection was closed"}; }

/// Returns a connected descriptor, or -errno.
int connect_to(int family, const sockaddr* address, socklen_t size, base::Duration timeout) {
  const int descriptor = ::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return -errno;
  const auto microseconds = std::chrono::duration_cast<std::chrono::microseconds>(timeout).count();
  const timeval limit{microseconds / 1'000'000, microseconds % 1'000'000};
  ::setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
  ::setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
  if (::connect(descriptor, address, size) == 0) return descriptor;
  const int error = errno;
  ::close(descriptor);
  return -error;
}

int connect_unix(const std::string& path, base::Duration timeout) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return -ENAMETOOLONG;
  std::memcpy(address.sun_path, path.data(), path.size());
  return connect_to(AF_UNIX, reinterpret_cast<const sockaddr*>(&address), sizeof address, timeout);
}

using AddressList = std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)>;

base::Result<AddressList, std::string> look_up_host(const std::string& host, uint16_t port,
                                                    int flags) {
  const addrinfo hints{.ai_flags = flags, .ai_socktype = SOCK_STREAM};
  addrinfo* list = nullptr;
  const int result = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &list);
  if (result != 0) return Failure{std::string(::gai_strerror(result))};
  return AddressList(list, ::freeaddrinfo);
}

base::Result<int, std::string> connect_tcp(const config::Address& address, base::Duration timeout) {
  io::ResolvedAddresses& table = io::ResolvedAddresses::of_process();
  const io::ResolvedAddress resolved = table.find(address.host, address.port);
  std::vector<std::string> listed;
  if (resolved.needs_lookup()) {
    const auto found = look_up_host(address.host, address.port, 0);
    if (!found) return Failure{found.error()};
    listed = io::ips_of(found.value().get());
    std::ranges::sort(listed);  // so a check of a new backend sees the server that it will get
  }
  const std::vector<std::string> usable = resolved.usable_of(std::move(listed));
  if (usable.empty()) return Failure{resolved.why_unusable(address.host).text};
  int descriptor = -ECONNREFUSED;
  for (const std::string& ip : usable) {
    const auto parsed = look_up_host(ip, address.port, AI_NUMERICHOST);
    if (!parsed) continue;
    const addrinfo& one = *parsed.value();
    descriptor = connect_to(one.ai_family, one.ai_addr, one.ai_addrlen, timeout);
    if (descriptor < 0) continue;
    if (table.on_connected(address.host, address.port, ip)) break;
    ::close(descriptor);
    descriptor = -ECONNABORTED;
  }
  return descriptor;
}

/// `get_name` is getpeername or getsockname.
std::string numeric_host(int descriptor, auto get_name) {
  sockaddr_storage storage{};
  auto* address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  char host[NI_MAXHOST] = "";
  if (get_name(descriptor, address, &size) == 0) {
    ::getnameinfo(address, size, host, sizeof host, nullptr, 0, NI_NUMERICHOST);
  }
  return host;
}

}  // namespace

/// TLS has the same handshake and records as that of a Stream.
struct BlockingSocket::Tls {
  explicit Tls(tls::Handshake& handshake) : records(handshake.keys()), peer(handshake.peer()) {}

  /// Adds the content of the socket's bytes to `plain`.
  void open(std::string_view bytes) {
    const size_t before = plain.size();
    plain.resize(before + bytes.size() + tls::kMaxRecordBytes);
    plain.resize(before + records.open(bytes, plain.data() + before));
  }

  /// Says why no more bytes will arrive.
  std::optional<base::Error> end() const {
    if (records.failure() != nullptr)
      return base::error_of(base::ErrorKind::kTls, {records.failure()->why});
    if (records.has_ended()) return connection_closed();
    return std::nullopt;
  }

  tls::Records records;
  tls::Peer peer;
  std::string plain;  ///< the bytes that have arrived, and were not taken yet
};

base::Error no_answer_within(base::Duration timeout) {
  const auto limit = std::chrono::duration_cast<std::chrono::milliseconds>(timeout).count();
  return base::error_of(base::ErrorKind::kNoAnswerWithin, {std::to_string(limit)});
}

base::Result<BlockingSocket, base::Error> BlockingSocket::connect(const config::Address& address,
                                                                  base::Duration timeout,
                                                                  tls::Party party) {
  int descriptor = -1;
  if (address.is_unix()) {
    descriptor = connect_unix(address.path, timeout);
  } else {
    const auto connected = connect_tcp(address, timeout);
    if (!connected) return Failure{base::Error{.text = connected.error()}};
    descriptor = connected.value();
  }
  if (descriptor < 0) return Failure{reason(-descriptor, timeout)};
  BlockingSocket socket(descriptor, timeout);
  if (!address.tls) return socket;
  // The first request follows the last bytes of the handshake, and must not wait for their ACK.
  const int on = 1;
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (auto problem = socket.shake_hands(address, party)) return Failure{std::move(*problem)};
  return socket;
}

std::optional<base::Error> BlockingSocket::shake_hands(const config::Address& address,
                                                       tls::Party party) {
  using Outcome = tls::Handshake::Outcome;
  tls::Handshake handshake(address.tls, party, address.host);
  for (Outcome outcome = Outcome::kGoesOn; outcome != Outcome::kDone;) {
    std::optional<base::Error> problem;
    if (handshake.can_step()) {
      outcome = handshake.step();
      problem = send_below(handshake.take_output());
    } else {
      std::string bytes;
      problem = receive_below(bytes);
      handshake.add_input(bytes);
    }
    if (outcome == Outcome::kFailed) {
      tls::Tally::of_process().add_failure(party, handshake.failure(), address.host);
      return base::error_of(base::ErrorKind::kTls, {handshake.failure().why});
    }
    if (problem)
      return base::error_of(base::ErrorKind::kTls, {problem->text + " in the handshake"});
  }
  tls::Tally::of_process().add_handshake(party, false);
  tls_ = std::make_unique<Tls>(handshake);
  tls_->open(handshake.input());
  return std::nullopt;
}

BlockingSocket::BlockingSocket(int descriptor, base::Duration timeout)
    : descriptor_(descriptor), timeout_(timeout) {}

BlockingSocket::BlockingSocket(BlockingSocket&& other) noexcept
    : descriptor_(std::exchange(other.descriptor_, -1)),
      timeout_(other.timeout_),
      tls_(std::move(other.tls_)) {}

BlockingSocket::~BlockingSocket() {
  if (tls_ != nullptr) {
    char alert[tls::Records::kCloseNotifyBytes];
    ::send(descriptor_, alert, tls_->records.seal_close_notify(alert), MSG_NOSIGNAL | MSG_DONTWAIT);
  }
  if (descriptor_ >= 0) ::close(descriptor_);
}

const tls::Peer* BlockingSocket::peer() const { return tls_ != nullptr ? &tls_->peer : nullptr; }

std::string BlockingSocket::peer_ip() const { return numeric_host(descriptor_, ::getpeername); }

bool BlockingSocket::ends_on_this_host() const {
  const std::string other = peer_ip();
  return other.starts_with("127.") ||
         (!other.empty() && other == numeric_host(descriptor_, ::getsockname));
}

bool BlockingSocket::has_input() const {
  if (tls_ == nullptr) return has_input_below();
  while (tls_->plain.empty() && !tls_->end()) {
    if (!has_input_below()) return false;
    if (receive_records()) break;
  }
  return true;
}

bool BlockingSocket::has_input_below() const {
  pollfd wanted{descriptor_, POLLIN, 0};
  return ::poll(&wanted, 1, 0) != 0;
}

std::optional<base::Error> BlockingSocket::send(std::string_view bytes) {
  if (tls_ == nullptr) return send_below(bytes);
  const auto out = std::make_unique_for_overwrite<char[]>(tls::Records::kSealedBytes);
  const iovec piece{const_cast<char*>(bytes.data()), bytes.size()};
  for (size_t done = 0; done < bytes.size();) {
    const auto [taken, size] = tls_->records.seal({&piece, 1}, done, out.get());
    // A server that refuses our certificate sends an alert, and closes.
    if (auto problem = send_below({out.get(), size}))
      return has_input() && tls_->end() ? tls_->end() : problem;
    done += taken;
  }
  return std::nullopt;
}

std::optional<base::Error> BlockingSocket::send_below(std::string_view bytes) const {
  while (!bytes.empty()) {
    const ssize_t count = ::send(descriptor_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) return reason(errno, timeout_);
    bytes.remove_prefix(static_cast<size_t>(count));
  }
  return std::nullopt;
}

std::optional<base::Error> BlockingSocket::receive_records() const {
  std::string bytes;
  auto problem = receive_below(bytes);
  tls_->open(bytes);
  return problem;
}

std::optional<base::Error> BlockingSocket::await_plain(size_t size) {
  while (tls_->plain.size() < size) {
    auto problem = tls_->end();
    if (!problem) problem = receive_records();
    if (problem) return problem;
  }
  return std::nullopt;
}

std::optional<base::Error> BlockingSocket::receive(size_t size, std::string& bytes) {
  if (tls_ != nullptr) {
    auto problem = await_plain(size);
    bytes.assign(tls_->plain, 0, size);
    tls_->plain.erase(0, size);
    return problem;
  }
  for (bytes.clear(); bytes.size() < size;) {
    if (auto problem = receive_below(bytes, size - bytes.size())) return problem;
  }
  return std::nullopt;
}

std::optional<base::Error> BlockingSocket::receive_more(std::string& bytes) {
  if (tls_ == nullptr) return receive_below(bytes);
  auto problem = await_plain(1);
  bytes += tls_->plain;
  tls_->plain.clear();
  return problem;
}

std::optional<base::Error> BlockingSocket::receive_below(std::string& bytes, size_t max) const {
  std::array<char, 16384> buffer;
  while (true) {
    const ssize_t count = ::recv(descriptor_, buffer.data(), std::min(buffer.size(), max), 0);
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) return reason(errno, timeout_);
    if (count == 0) return connection_closed();
    bytes.append(buffer.data(), static_cast<size_t>(count));
    return std::nullopt;
  }
}

std::optional<base::Error> BlockingSocket::receive_line(size_t max, std::string& line) {
  line.clear();
  // Reading byte by byte is fast enough for one short line.
  for (std::string byte; !line.ends_with("\r\n"); line += byte) {
    if (line.size() > max) return base::Error{.text = "a line of the reply is too long"};
    if (auto problem = receive(1, byte)) return problem;
  }
  line.resize(line.size() - 2);
  return std::nullopt;
}

}  // namespace quorate::client
