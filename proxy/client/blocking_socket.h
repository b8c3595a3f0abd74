// BlockingSocket: a connection with a timeout on every wait, for commands that query a server and
// exit. The socket must not be used on an event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "backends/tls/peer.h"
#include "consensus/base/error.h"
#include "consensus/base/result.h"
#include "consensus/base/time.h"
#include "proxy/config/settings.h"

namespace quorate::client {

/// Returns an error of the kind kNoAnswerWithin, such as "no answer within 500ms".
base::Error no_answer_within(base::Duration timeout);

class BlockingSocket {
 public:
  /// Tries each address that a name resolves to, or the one of a backend (io::ResolvedAddresses).
  /// Shakes hands if the address has TLS. The kinds of all errors of this class are
  /// kNoAnswerWithin, kClosed, kTls and kOther.
  static base::Result<BlockingSocket, base::Error> connect(const config::Address& address,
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

  /// Sends all bytes. Returns an error or nullopt, as do the functions below.
  std::optional<base::Error> send(std::string_view bytes);
  /// Reads exactly `size` bytes.
  std::optional<base::Error> receive(size_t size, std::string& bytes);
  /// Appends the bytes that have arrived; waits for at least one.
  std::optional<base::Error> receive_more(std::string& bytes);
  /// Reads a line of at most `max` bytes, and strips the CRLF.
  std::optional<base::Error> receive_line(size_t max, std::string& line);

 private:
  struct Tls;

  BlockingSocket(int descriptor, base::Duration timeout);
  std::optional<base::Error> shake_hands(const config::Address& address, tls::Party party);
  /// These three work below TLS.
  std::optional<base::Error> send_below(std::string_view bytes) const;
  std::optional<base::Error> receive_below(std::string& bytes, size_t max = SIZE_MAX) const;
  bool has_input_below() const;
  /// Reads from the socket once, and opens the records.
  std::optional<base::Error> receive_records() const;
  /// Waits until `size` plain bytes of TLS have arrived.
  std::optional<base::Error> await_plain(size_t size);

  int descriptor_;
  base::Duration timeout_;
  std::unique_ptr<Tls> tls_;
};

}  // namespace quorate::client
