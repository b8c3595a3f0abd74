// Handshakes: the accepted connections of one loop that have not finished their TLS handshake.
// Their senders are strangers, so they get little:
//
// - Time: each has a deadline.
// - Number: above the limit, or if descriptors are scarce, the oldest connection is closed. So
//   silent connections keep nobody out.
// - Memory: OpenSSL's state is made only for a whole first record, and for few connections at once.
// - CPU: a step of a handshake costs as much as many requests. A turn of the loop makes one step,
//   and more steps only for as long as the rest of the turn took.
//
// Handshakes that have begun go first. Then the newest goes first: its client is still waiting.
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
  uint32_t most = 0;  ///< connections of one tls::Party, in all loops of the process
  base::Duration timeout{};
  size_t bytes = 32 * limits::kMiB;  ///< about the most for the input and OpenSSL, in this loop
  int high_descriptor = INT_MAX;  ///< a socket with this number shows that descriptors are scarce
};

class Handshakes {
 public:
  /// Receives the stream, which is secured and reports to its former listener again. The function
  /// must start the stream's reading, or close the stream.
  using Done = std::function<void(Stream&, const tls::Peer&)>;

  Handshakes(uv_loop_t* loop, tls::Party party, HandshakeLimits limits);
  Handshakes(const Handshakes&) = delete;
  Handshakes& operator=(const Handshakes&) = delete;
  ~Handshakes();

  void set_limits(HandshakeLimits limits);
  /// Takes an accepted stream. After a failure the stream is closed, the failure is counted
  /// (tls::Tally), and `done` is not called. A client that speaks no TLS is sent `plain_refusal`,
  /// a string literal.
  void accept(Stream& stream, const tls::Choice& choice, std::string_view plain_refusal, Done done);
  uint32_t count() const { return static_cast<uint32_t>(guests_.size()); }
  /// Closes all connections and handles, for good. The loop must run until they are closed.
  void close();

 private:
  struct Guest;
  using Line = std::list<Guest*>;

  void make_room(Stream& newcomer);
  void on_event(Guest& guest);
  void count_input(Guest& guest);
  void line_up(Guest& guest);
  void leave_line(Guest& guest);
  Guest* next_to_step(base::Instant now);
  void step(Guest& guest);
  void fail(Guest& guest, const tls::Failure& failure);
  void remove(Guest& guest);
  void tick();
  void wake();
  void work();

  uv_loop_t* const loop_;
  const tls::Party party_;
  HandshakeLimits limits_;
  uv_timer_t* timer_ = nullptr;  // both handles are made for the first connection
  uv_idle_t* idle_ = nullptr;
  std::list<Guest> guests_;  // the oldest first
  Line new_;                 // these have a whole first record, and no state of OpenSSL
  Line begun_;               // these have that state; the oldest first
  Line ready_;               // those of begun_ that have a whole record
  size_t input_ = 0;         // the bytes that the guests hold
  size_t scarce_most_ = 0;   // the most guests until scarce_until_, for lack of descriptors
  base::Instant scarce_until_{};
  base::Instant worked_until_{};  // zero unless the last turn has left work
  bool is_closed_ = false;
};

}  // namespace quorate::io
