// BlockingClient: one connection to a Redis or memcached server, for threads without an event loop:
// the command line, the canaries, inspections and sweeps. It has TLS, a deadline and a size limit
// for each reply, and the faults that a drill injects. A loop uses AsyncClient instead.
//
// The first failure ends the connection: problem() says why, and later calls do nothing.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/link/greeting.h"
#include "backends/redis/pipeline.h"
#include "backends/wire/resp_tree.h"
#include "consensus/base/error.h"
#include "consensus/base/limits.h"
#include "consensus/base/result.h"
#include "proxy/client/blocking_faults.h"
#include "proxy/client/blocking_socket.h"

namespace quorate::client {

class BlockingClient {
 public:
  /// The size of the first reply in some bytes, 0 if it is incomplete, or why they are no reply.
  using ReplySize = base::Result<size_t, std::string>;
  /// Gets all bytes of the reply so far, each time that more have arrived.
  using Framer = std::function<ReplySize(std::string_view)>;

  /// Connects, and sends nothing. `timeout` bounds the connect, each write, and each reply.
  BlockingClient(const config::Address& address, config::Protocol protocol, base::Duration timeout);
  /// Also sends the handshake of the data path, in RESP2 or in memcached's text protocol.
  BlockingClient(const config::Address& address, config::Protocol protocol,
                 const link::Credentials& credentials, base::Duration timeout);

  bool ok() const { return !cause_; }
  /// Returns why the connection has ended, or nullopt. BlockingSocket names the kinds.
  const std::optional<base::Error>& cause() const { return cause_; }
  /// Returns the text of cause(), behind "cannot connect: " if there never was a connection.
  /// REQUIRES: !ok().
  std::string problem() const;
  /// Returns true if the cause is a malformed or too long reply.
  bool has_bad_reply() const { return has_bad_reply_; }
  /// Returns the server's version, or an empty string if no handshake has reported it.
  const std::string& version() const { return version_; }
  /// Returns the socket's descriptor, or -1 if there never was a connection.
  int descriptor() const { return socket_ ? socket_->descriptor() : -1; }
  /// Returns what TLS says about the server. It is empty for a plain connection.
  tls::Peer peer() const;

  /// A longer reply is a failure. The default is 64 MiB.
  void set_max_reply_bytes(size_t bytes) { max_reply_bytes_ = bytes; }

  /// Sends a Redis command and returns receive_tree().
  wire::RespTree ask(const std::vector<std::string_view>& command);
  /// Returns the next reply of Redis. After a failure, that is an error without a text.
  wire::RespTree receive_tree();
  /// Sends a request, and returns the bytes of its reply, for a parser in backends/. A reply of
  /// memcached may be a list of statistics, or a value without line ends.
  std::string exchange(std::string_view request);
  /// Does the same for several commands at once.
  std::vector<std::string> exchange(const redis::Pipeline& commands);

  void send(std::string_view bytes);
  /// Returns the next RESP reply, or the next line of a memcached with its line end. All bytes
  /// that this class returns are empty after a failure.
  std::string receive();
  /// Returns the next reply as `framer` delimits it.
  std::string receive(const Framer& framer);
  /// Several replies may share one `deadline`.
  std::string receive(const Framer& framer, base::Instant deadline);
  /// Returns at least one and at most `max` of the next bytes, for a caller that streams.
  std::string receive_bytes(size_t max);

  /// Returns true if bytes behind the last reply were read from the socket.
  bool has_buffered_input() const { return taken_ < input_.size(); }
  /// Returns true if bytes have arrived, or the connection has ended. Does not wait.
  bool has_input() const;

 private:
  void receive_more();
  std::string take(size_t size);

  const bool is_redis_;
  const base::Duration timeout_;
  std::string host_;
  uint16_t port_;
  std::string peer_ip_;
  size_t max_reply_bytes_ = 64 * limits::kMiB;
  BlockingFaults faults_;
  std::optional<BlockingSocket> socket_;
  std::optional<base::Error> cause_;
  bool has_bad_reply_ = false;
  std::string version_;
  std::string input_;
  size_t taken_ = 0;  // bytes of input_ that were returned
};

/// Returns a connection with the handshake and the login of `server`, in database 0.
BlockingClient log_in(const config::BackendSettings& server, config::Protocol protocol,
                      base::Duration timeout);
/// Call this on a connection to a Redis that reads or writes keys, or selects a database. A plan
/// would otherwise take it for a foreign client. A refusal is ignored.
void name_as_inspector(BlockingClient& connection);
/// Returns the request with which an application logs in: AUTH, or the "set" of memcached's text
/// protocol. It gets one reply.
std::string login_request(config::Protocol protocol, const std::string& user,
                          const std::string& password);

}  // namespace quorate::client
