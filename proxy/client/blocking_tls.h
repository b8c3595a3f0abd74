// BlockingTls: the TLS of one BlockingSocket. It has the same handshake and records as a Stream.
//
// The functions return an error, or nullopt.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "backends/tls/choice.h"
#include "backends/tls/peer.h"
#include "backends/tls/records.h"
#include "consensus/base/error.h"

namespace quorate::client {

class BlockingTls {
 public:
  /// Sends all bytes on the socket.
  using Send = std::function<std::optional<base::Error>(std::string_view)>;
  /// Appends at least one byte from the socket.
  using Receive = std::function<std::optional<base::Error>(std::string&)>;

  std::optional<base::Error> shake_hands(const tls::Choice& choice, tls::Party party,
                                         const std::string& host, const Send& send,
                                         const Receive& receive);
  const tls::Peer& peer() const { return peer_; }

  std::optional<base::Error> seal(std::string_view bytes, const Send& send);
  void send_close_notify(const Send& send);
  /// Adds the content of the socket's bytes to plain().
  void open(std::string_view bytes);
  /// The bytes that have arrived. The caller removes those that it has used.
  std::string& plain() { return plain_; }
  /// Says why no more bytes will arrive.
  std::optional<base::Error> end() const;

 private:
  std::unique_ptr<tls::Records> records_;
  tls::Peer peer_;
  std::string plain_;
};

}  // namespace quorate::client
