// Connections: opens the canaries' connections, sends their handshake, and keeps the idle ones. A
// connection carries one request at a time, so a stalled command delays no other.
//
// An address at which no connection could be made is "failing" until one is made again. Callers
// prefer other addresses, and reconnect() tries the failing ones without making a command wait. All
// methods may be called from any thread.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/cluster/topology.h"
#include "proxy/client/blocking_client.h"

namespace quorate::canaries {

/// The replies that have arrived. If some are missing, `problem` says why.
struct Replies {
  std::vector<std::string> all;
  std::string problem;  ///< "timeout", "connection lost" or "bad reply"
};

/// One command of a new connection, and the reply that it needs.
struct HandshakeStep {
  std::string command;
  std::string expected;  ///< the first text of the reply; empty if any reply will do
  std::string refusal;   ///< the reason to report after another reply
};

class Connections {
 public:
  /// The handshake also keeps commands away from a server that accepts connections and answers
  /// nothing.
  Connections(cluster::Protocol protocol, std::vector<HandshakeStep> handshake,
              base::Duration timeout)
      : protocol_(protocol), handshake_(std::move(handshake)), timeout_(timeout) {}

  /// Returns the replies, or why there was no connection; then nothing was sent.
  base::Result<Replies, std::string> ask(const config::Address& address,
                                         const std::vector<std::string>& commands);

  /// Returns `addresses` from the position `first` on, with the failing ones last.
  std::vector<config::Address> by_health(std::vector<config::Address> addresses, size_t first);
  /// Tries to connect to one failing address, if it is time for that.
  void reconnect();
  void close_idle();

 private:
  using Connection = std::unique_ptr<client::BlockingClient>;

  struct Failing {
    config::Address address;
    base::Instant next_try{};
  };

  Connection take_idle(const config::Address& address);
  base::Result<Connection, std::string> open(const config::Address& address);
  /// Sends the commands in one piece. After a problem the connection must not be used again.
  Replies exchange(client::BlockingClient& server, const std::vector<std::string>& commands) const;
  void keep(const config::Address& address, Connection connection);
  void note_failure(const config::Address& address);

  const cluster::Protocol protocol_;
  const std::vector<HandshakeStep> handshake_;
  const base::Duration timeout_;
  std::mutex mutex_;
  std::multimap<std::string, Connection> idle_;  ///< by address; bounded
  std::map<std::string, Failing> failing_;       ///< by address; bounded
  bool is_reconnecting_ = false;
};

}  // namespace quorate::canaries
