// ProxyHeaderReader: reads the header of the PROXY protocol from the connections that one loop has
// accepted from load balancers. That comes before TLS, and before the connection is a client.
//
// Each connection has a deadline. Above the limit of their number, the oldest one is closed.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string_view>

#include "backends/io/stream.h"
#include "backends/wire/proxy_header.h"
#include "consensus/base/time.h"

namespace quorate::io {

class ProxyHeaderReader final : private Stream::Listener {
 public:
  /// Receives the stream, which does not read. The function must start the stream's reading, or
  /// close the stream. The bytes behind the header are delivered afterwards.
  using Done = std::function<void(Stream&, const std::optional<wire::ProxiedClient>&)>;
  /// Learns why a stream is about to be closed. A peer that leaves in silence is no failure.
  using Failed = std::function<void(Stream&, std::string_view why)>;

  /// A stream reports to `next` after its header.
  ProxyHeaderReader(uv_loop_t* loop, Stream::Listener& next) : loop_(loop), next_(next) {}
  ProxyHeaderReader(const ProxyHeaderReader&) = delete;
  ProxyHeaderReader& operator=(const ProxyHeaderReader&) = delete;

  void set_limits(uint32_t max_connections, base::Duration timeout);
  void accept(Stream& stream, Done done, Failed failed);
  uint32_t count() const { return static_cast<uint32_t>(connections_.size()); }
  /// Closes all connections and handles. REQUIRES: no accept() follows.
  void close();

 private:
  struct Connection {
    Stream* stream;
    Done done;
    Failed failed;
    uint64_t accepted_ms;
    wire::ProxyHeaderParser parser{};
    std::list<Connection>::iterator self{};
  };

  void on_read(Stream& stream, const char* bytes, size_t count) override;
  void on_end(Stream& stream, int status) override;
  void on_written(Stream&, size_t) override {}
  void fail(Connection& connection, std::string_view why);
  void drop(Connection& connection);
  void tick();

  uv_loop_t* const loop_;
  Stream::Listener& next_;
  uint32_t max_connections_ = 1;
  uint64_t timeout_ms_ = 0;
  uv_timer_t* timer_ = nullptr;        // made for the first connection
  std::list<Connection> connections_;  // the oldest first
};

}  // namespace quorate::io
