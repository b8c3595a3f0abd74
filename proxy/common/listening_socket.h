// ListeningSocket: one address on which the process accepts connections.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/common/descriptor.h"

namespace quorate::common {

struct ListenSpec {
  std::string host;  ///< a numeric address or a name; empty for a unix socket
  uint16_t port = 0;
  std::string path;  ///< the path of a unix socket
  uint32_t mode = 0660;
  std::string text;   ///< the address as the operator wrote it
  std::string key{};  ///< names the socket: `text`, and for port 0 also who asks for it
  /// The keys of the open sockets that close if this one is kept. It may take their place, as
  /// 0.0.0.0 takes the place of 127.0.0.1.
  std::vector<std::string> leaving{};
};

/// Returns the numeric address that bind() would take for `spec`, or an error text for the
/// operator. Blocks until the resolver answers. REQUIRES: `spec` is for TCP.
base::Result<std::string, std::string> resolve_host(const ListenSpec& spec);

/// Returns the text for the operator. `error` is an errno.
std::string cannot_listen(const ListenSpec& spec, int error);

/// For TCP, each worker has its own socket (SO_REUSEPORT), and the kernel spreads the connections.
/// Workers share a unix socket.
class ListeningSocket {
 public:
  /// Returns an error text for the operator on failure. Port 0 binds any free port; see port().
  /// The address must be free, or in use by one of `leaving`. If one of them has exactly this
  /// address, the result shares its descriptors, so no waiting connection is lost.
  static base::Result<ListeningSocket, std::string> bind(
      const ListenSpec& spec, uint32_t workers, const std::vector<const ListeningSocket*>& leaving);
  /// Takes over the descriptors of one address, but not its file. REQUIRES: at least one.
  static ListeningSocket adopt(std::vector<int> descriptors);

  ListeningSocket(ListeningSocket&& other) noexcept;
  ListeningSocket& operator=(ListeningSocket&&) = delete;
  ~ListeningSocket();

  bool is_tcp() const { return path_.empty(); }
  uint16_t port() const { return port_; }
  /// Returns true if both are TCP sockets, and one connection could reach either of them.
  bool overlaps(const ListeningSocket& other) const;
  /// Returns true if listen() would take connections from a socket that this one is to replace.
  bool is_replacement() const { return is_replacement_; }
  const std::vector<int>& descriptors() const { return descriptors_; }
  /// Returns 0 or an errno. Lets clients connect; a later call changes the length of their queue.
  int listen(int backlog) const;
  /// Returns 0 or an errno. Sets the permissions of a unix socket.
  int set_mode(uint32_t mode) const;
  /// Returns a new descriptor for the only user of the socket, or -1.
  int copy() const;
  /// Returns new descriptors for one of `workers`; none if the process has no more. Each socket
  /// goes to some worker, and each worker gets some socket.
  std::vector<Descriptor> copies_for(uint32_t worker, uint32_t workers) const;
  /// Binds further sockets until each worker has its own. Workers share if that fails.
  void spread_over(uint32_t workers);
  /// Says whether the destructor removes the file of a unix socket.
  void set_owns_file(bool owns) { owns_file_ = owns; }

 private:
  ListeningSocket() = default;

  std::vector<int> descriptors_;
  uint16_t port_ = 0;
  std::string path_;
  bool owns_file_ = false;
  bool is_replacement_ = false;
};

}  // namespace quorate::common
