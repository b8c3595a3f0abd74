// Dialer: connects a stream to an endpoint. Every attempt resolves the name again, on libuv's
// thread pool. The addresses of a name (localhost has two) are tried in turn until a connection
// succeeds or the timeout ends. The caller then owns the connection.
#pragma once

#include <uv.h>

#include <functional>
#include <memory>
#include <string>
#include <unordered_set>

#include "backends/io/stream.h"
#include "consensus/base/time.h"

namespace quorate::io {

class Imitator;

struct Endpoint {
  std::string host;  ///< a name, or a numeric address without brackets; empty if `path` is used
  uint16_t port = 0;
  std::string path;  ///< the path of a unix socket
};

class Dialer {
 public:
  /// Receives a connected stream that reports to `listener`, or nullptr and the reason for the
  /// failure.
  using Done = std::function<void(Stream*, std::string why)>;

  Dialer(uv_loop_t* loop, Stream::Listener& listener, ReadBuffer& buffer)
      : loop_(loop), listener_(listener), buffer_(buffer) {}
  Dialer(const Dialer&) = delete;
  Dialer& operator=(const Dialer&) = delete;

  /// `done` is called once, later, never from within dial().
  void dial(const Endpoint& endpoint, base::Duration timeout, Done done);
  /// Like dial(), for a connection that shows the faults of a drill (imitator.h).
  void dial_backend(const Endpoint& endpoint, base::Duration timeout, Done done);
  /// Abandons all attempts without calling their Done. The loop must run until the handles are
  /// closed.
  void close();

 private:
  class Attempt;

  void start(const Endpoint& endpoint, base::Duration timeout, Imitator* imitator, Done done);

  uv_loop_t* loop_;
  Stream::Listener& listener_;
  ReadBuffer& buffer_;
  std::unordered_set<Attempt*> attempts_;
};

}  // namespace quorate::io
