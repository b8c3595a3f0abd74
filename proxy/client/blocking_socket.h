// BlockingSocket: a connection with a timeout on every wait, for commands that query a server and
// exit. The socket must not be used on an event loop.
#pragma once

#include <sys/time.h>

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "backends/tls/peer.h"
#include "consensus/base/result.h"
#include "consensus/base/time.h"
#include "proxy/config/settings.h"

namespace quorate::client {

class BlockingTls;

timeval timeval_of(base::Duration duration);
/// Returns a message such as "no answer within 500ms".
std::string no_answer_within(base::Duration timeout);

class BlockingSocket {
 public:
  /// Tries each address that a name resolves to, and shakes hands if the address has TLS. Errors
  /// are sentences for the operator; those of TLS begin with "TLS: ".
  static base::Result<BlockingSocket, std::string> connect(const config::Address& address,
                                                           base::Duration timeout,
                                                           tls::Party party = tls::Party::kBackend);
  BlockingSocket(BlockingSocket&& other) noexcept;
  BlockingSocket& operator=(BlockingSocket&& other) = delete;
  ~BlockingSocket();

  int descriptor() const { return descriptor_; }
  /// Returns nullptr for a plain connection.
  const tls::Peer* peer() const;
  /// Returns the numeric address of the other end, or an empty string if it has gone.
  std::string peer_ip() const;
  /// Returns false if the other end is on another host, or has gone.
  bool ends_on_this_host() const;

  /// Returns true if bytes have arrived, or the connection has ended. Does not wait.
  bool has_input() const;

  /// Sends all bytes. Returns an error message or an empty string, as do the functions below.
  std::string send(std::string_view bytes);
  /// Reads exactly `size` bytes.
  std::string receive(size_t size, std::string& bytes);
  /// Appends the bytes that have arrived; waits for at least one.
  std::string receive_more(std::string& bytes);
  /// Reads a line of at most `max` bytes, and strips the CRLF.
  std::string receive_line(size_t max, std::string& line);

 private:
  BlockingSocket(int descriptor, base::Duration timeout);
  /// These three work below TLS.
  std::string send_below(std::string_view bytes) const;
  std::string receive_below(std::string& bytes) const;
  bool has_input_below() const;
  /// Reads from the socket once, and opens the records.
  std::string receive_records() const;
  /// Waits until `size` plain bytes of TLS have arrived.
  std::string await_plain(size_t size);

  int descriptor_;
  base::Duration timeout_;
  std::unique_ptr<BlockingTls> tls_;
};

}  // namespace quorate::client
