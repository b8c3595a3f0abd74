// Listening sockets. They are bound before any thread runs, so an address in use stops the start.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/base/result.h"

namespace quorate::io {

struct ListenSpec {
  std::string host;  ///< a numeric address or a name; empty for a unix socket
  uint16_t port = 0;
  std::string path;  ///< the path of a unix socket
  uint32_t mode = 0660;
  std::string text;  ///< the address as the operator wrote it
};

/// One bound address, with a descriptor for each worker. For TCP, each worker has its own socket
/// (SO_REUSEPORT), and the kernel spreads the connections. Workers share a unix socket.
class ListeningSocket {
 public:
  /// Returns an error text for the operator on failure. Port 0 binds any free port; see port().
  static base::Result<ListeningSocket, std::string> bind(const ListenSpec& spec, uint32_t workers);

  ListeningSocket(ListeningSocket&& other) noexcept;
  ListeningSocket& operator=(ListeningSocket&&) = delete;
  ~ListeningSocket();

  bool is_tcp() const { return path_.empty(); }
  uint16_t port() const { return port_; }
  /// Returns the descriptor for one worker. The worker then owns the descriptor.
  int take(uint32_t worker);

 private:
  ListeningSocket() = default;

  std::vector<int> descriptors_;
  uint16_t port_ = 0;
  std::string path_;  // the socket file, which the destructor removes
};

}  // namespace quorate::io
