// ServerConnection: a blocking connection to a Redis or memcached (text) server, with the same
// handshake as the data path. It must not be used on an event loop.
//
// The first failure ends the connection: problem() says why, and later calls do nothing.
#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "backends/link/greeting.h"
#include "proxy/client/blocking_faults.h"
#include "proxy/client/blocking_socket.h"

namespace quorate::client {

class ServerConnection {
 public:
  /// `timeout` bounds the connect, each write, and the wait for each reply.
  ServerConnection(const config::Address& address, config::Protocol protocol,
                   const link::Credentials& credentials, base::Duration timeout);

  bool ok() const { return problem_.empty(); }
  const std::string& problem() const { return problem_; }
  /// Returns the server's version, or an empty string if the handshake did not report it.
  const std::string& version() const { return version_; }

  void send(std::string_view bytes);
  /// Returns the next RESP reply, or the next line of a memcached with its line end. Returns an
  /// empty text after a failure; a reply above 64 MiB is a failure.
  std::string receive();
  /// Returns at least one and at most `max` of the next bytes, or an empty text after a failure.
  std::string receive_bytes(size_t max);
  /// Sends a Redis command and returns receive().
  std::string ask(std::initializer_list<std::string_view> command);

 private:
  void receive_more();

  const bool is_redis_;
  const base::Duration timeout_;
  BlockingFaults faults_;
  std::optional<BlockingSocket> socket_;
  std::string problem_;
  std::string version_;
  std::string input_;
  size_t taken_ = 0;  // bytes of input_ that receive() has returned
};

}  // namespace quorate::client
