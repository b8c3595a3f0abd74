// Dialer: connects a stream to an endpoint. The name of a backend has one address
// (resolved_addresses.h). For any other name, every attempt resolves it again, on libuv's thread
// pool, and its addresses (localhost has two) are tried in turn until a connection succeeds or the
// timeout ends. With TLS, the timeout also covers the handshake, unless dial_backend() extends it.
// The caller then owns the connection.
//
// If DNS fails or is slow, the last good addresses of the name are used, as in RFC 8767. An answer
// that the name does not exist is no failure of DNS: its address may belong to another host now.
#pragma once

#include <uv.h>

#include <functional>
#include <string>
#include <unordered_set>

#include "backends/io/stream.h"
#include "backends/tls/choice.h"
#include "backends/tls/peer.h"
#include "consensus/base/error.h"
#include "consensus/base/time.h"

namespace quorate::io {

struct Endpoint {
  std::string host;  ///< a name, or a numeric address without brackets; empty if `path` is used
  uint16_t port = 0;
  std::string path;  ///< the path of a unix socket
  tls::Choice tls{};
};

/// Returns the address of the endpoint's name at which the last connection was made, as numeric
/// text, or "".
std::string last_good_address(const Endpoint& endpoint);

class Dialer {
 public:
  /// Receives a connected stream that reports to `listener`, or nullptr and the reason for the
  /// failure. With TLS, the function must start the stream's reading, or close the stream. The
  /// kinds of failure are kNothingListens, kOutOfDescriptors, kCannotConnect (any other failure to
  /// connect), kDnsTimedOut, kDoesNotResolve and kTls.
  using Done = std::function<void(Stream*, const base::Error& why)>;
  /// `peer` is empty unless a TLS handshake has succeeded.
  using DoneWithPeer = std::function<void(Stream*, const base::Error& why, const tls::Peer& peer)>;
  /// Returns how much longer the caller waits.
  using TimeLeft = std::function<base::Duration()>;

  Dialer(uv_loop_t* loop, Stream::Listener& listener, ReadBuffer& buffer)
      : loop_(loop), listener_(listener), buffer_(buffer) {}
  Dialer(const Dialer&) = delete;
  Dialer& operator=(const Dialer&) = delete;

  /// `done` is called once, later, never from within this call.
  void dial(const Endpoint& endpoint, base::Duration timeout, tls::Party party, DoneWithPeer done);
  /// Like dial(), for a server. The connection shows the faults of a drill (fault_injector.h).
  /// A TLS handshake may outlast `timeout`. `for_handshake` is then asked after each `timeout`.
  void dial_backend(const Endpoint& endpoint, base::Duration timeout, Done done,
                    TimeLeft for_handshake = {});
  /// Abandons all attempts without calling their Done. The loop must run until the handles are
  /// closed.
  void close();

 private:
  class Attempt;

  uv_loop_t* loop_;
  Stream::Listener& listener_;
  ReadBuffer& buffer_;
  std::unordered_set<Attempt*> attempts_;
};

}  // namespace quorate::io
