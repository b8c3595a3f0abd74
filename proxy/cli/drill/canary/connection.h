// Connection: one blocking connection of the canaries. It carries one request at a time, so a
// stalled command delays no other. Replies are bounded in size and in time.
#pragma once

#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/cluster/topology.h"
#include "proxy/client/blocking_socket.h"

namespace quorate::canaries {

/// The replies that have arrived. If some are missing, `problem` says why.
struct Replies {
  std::vector<std::string> all;
  std::string problem;        ///< "timeout", "connection lost" or "bad reply"
  std::string tls_failure{};  ///< why the connection was lost, if TLS has told it
};

/// Returns the bytes of a Redis command.
std::string redis_command(std::initializer_list<std::string_view> words);

class Connection {
 public:
  static base::Result<std::unique_ptr<Connection>, std::string> open(const config::Address& address,
                                                                     cluster::Protocol protocol,
                                                                     base::Duration timeout);
  Connection(client::BlockingSocket socket, cluster::Protocol protocol, base::Duration timeout)
      : socket_(std::move(socket)), protocol_(protocol), timeout_(timeout) {}

  /// Sends the commands in one piece. After a problem the connection must not be used again.
  Replies ask(const std::vector<std::string>& commands);
  /// Returns true if the server has closed the connection, or has sent something unasked.
  bool is_spoiled() const { return socket_.has_input(); }

 private:
  client::BlockingSocket socket_;
  cluster::Protocol protocol_;
  base::Duration timeout_;
};

}  // namespace quorate::canaries
