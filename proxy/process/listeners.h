// Listeners: connects the `listen` addresses of the pools with their sockets and with the workers.
//
// Runs on the control loop. Called by Process.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/config/settings.h"
#include "proxy/io/listening_sockets.h"

namespace quorate::process {

/// Returns the request for a socket. `owner` tells apart the sockets that ask for any free port.
io::ListenSpec listen_spec(const config::Address& address, std::string_view owner);

class Listeners {
 public:
  struct Bound {
    std::string pool;
    std::string key;
    std::string text;  ///< the address with the port that was actually bound
    const io::ListeningSocket* socket;
    int backlog;
  };

  explicit Listeners(io::ListeningSockets& sockets) : sockets_(sockets) {}

  /// Returns an error text for the operator, or an empty text. Opens the sockets of all pools.
  std::string open(const config::Settings& settings, uint32_t workers);
  /// Closes this class's descriptors. A socket is gone when the workers have closed theirs too.
  void close_all();

  const std::vector<Bound>& bound() const { return bound_; }

 private:
  io::ListeningSockets& sockets_;
  std::vector<Bound> bound_;
};

}  // namespace quorate::process
