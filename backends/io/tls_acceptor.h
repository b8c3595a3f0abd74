// TlsAcceptor: runs the TLS handshakes of the connections that one loop has accepted. These peers
// are not authenticated yet, so their resources are limited:
//
// - Time: each has a deadline.
// - Number: above the limit, or if descriptors are scarce, the oldest connection is closed. So
//   silent connections keep nobody out.
// - Memory: OpenSSL's state is made only for a whole first record, and for few connections at once.
// - CPU: a step of a handshake costs as much as many requests. A turn of the loop makes one step,
//   and more steps only for as long as the rest of the turn took.
//
// Handshakes that have begun go first. Then the newest goes first: its client is still waiting.
// A handshake that takes more steps than honest ones goes last, so that it keeps nobody out.
#pragma once

#include <uv.h>

#include <climits>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <string_view>

#include "backends/io/stream.h"
#include "backends/tls/choice.h"
#include "backends/tls/failure.h"
#include "backends/tls/peer.h"
#include "consensus/base/limits.h"
#include "consensus/base/time.h"

namespace quorate::io {

struct HandshakeLimits {
  uint32_t max = 0;  ///< connections of one tls::Party, in all loops of the process
  base::Duration timeout{};
  size_t bytes = 32 * limits::kMiB;  ///< about the most for the input and OpenSSL, in this loop
  int high_descriptor = INT_MAX;  ///< a socket with this number shows that descriptors are scarce
};

class TlsAcceptor {
 public:
  /// Receives the stream, which is secured and reports to its former listener again. The function
  /// must start the stream's reading, or close the stream.
  using Done = std::function<void(Stream&, const tls::Peer&)>;

  TlsAcceptor(uv_loop_t* loop, tls::Party party, HandshakeLimits limits);
  TlsAcceptor(const TlsAcceptor&) = delete;
  TlsAcceptor& operator=(const TlsAcceptor&) = delete;
  ~TlsAcceptor();

  void set_limits(HandshakeLimits limits);
  /// Takes an accepted stream. After a failure the stream is closed, the failure is counted
  /// (tls::Tally), and `done` is not called. A client that speaks no TLS is sent `plain_refusal`,
  /// a string literal.
  void accept(Stream& stream, const tls::Choice& choice, std::string_view plain_refusal, Done done);
  uint32_t count() const { return static_cast<uint32_t>(connections_.size()); }
  /// Closes all connections and handles, for good. The loop must run until they are closed.
  void close();

 private:
  struct Connection;
  using Queue = std::list<Connection*>;

  void make_room(Stream& newcomer);
  void on_event(Connection& connection);
  void count_input(Connection& connection);
  void enqueue(Connection& connection);
  void dequeue(Connection& connection);
  Connection* next_to_step(base::Instant now);
  Connection* next_to_begin(base::Instant now);
  void step(Connection& connection);
  void fail(Connection& connection, const tls::Failure& failure);
  void remove(Connection& connection);
  void tick();
  void wake();
  void work();

  uv_loop_t* const loop_;
  const tls::Party party_;
  HandshakeLimits limits_;
  uv_timer_t* timer_ = nullptr;  // both handles are made for the first connection
  uv_idle_t* idle_ = nullptr;
  std::list<Connection> connections_;  // the oldest first
  Queue new_;                          // these have a whole first record, and no state of OpenSSL
  Queue begun_;                        // these have that state; the oldest first
  Queue ready_;                        // those of begun_ that have a whole record
  Queue slow_;                         // as ready_, for those that have taken unusually many steps
  size_t input_ = 0;                   // the bytes that the connections hold
  size_t scarce_max_ = 0;  // the most connections until scarce_until_, for lack of descriptors
  base::Instant scarce_until_{};
  base::Instant worked_until_{};  // zero unless the last turn has left work
  bool is_closed_ = false;
};

}  // namespace quorate::io
