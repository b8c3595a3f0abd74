// FaultLayer: stands between one Stream and its socket while a drill injects a fault there. The
// stream's user sees what the real fault would show.
//
//   dead     the user gets UV_ECONNRESET, and the other end gets a reset
//   frozen   nothing is read. Written bytes are taken, as by a kernel, and leave at the thaw
//   slow     bytes that were read are delivered later, in their order
//   flaky    a share of the writes is lost, and the connection is reset
//
// A stopped server would also execute the bytes of a connection that was closed before the thaw.
// Here these bytes are dropped. Their outcome is "unknown" in both cases, and the proxies do not
// thaw at one instant: a late request could overtake the new requests of another proxy.
//
// Invariants: no byte is reordered; the held bytes have a bound for each connection and for each
// thread; the user is called only from a libuv callback. After the fault the layer delivers all
// held bytes, leaves the stream, and frees itself.
#pragma once

#include <uv.h>

#include <deque>
#include <string>
#include <vector>

#include "backends/io/stream.h"
#include "backends/link/injected_fault.h"
#include "consensus/base/random.h"

namespace quorate::io {

class FaultLayer {
 public:
  explicit FaultLayer(Stream& stream);
  FaultLayer(const FaultLayer&) = delete;
  FaultLayer& operator=(const FaultLayer&) = delete;

  void set_fault(const link::InjectedFault& fault);
  /// The user has started or stopped reading.
  void on_reading_changed() { adjust(); }
  /// Replaces Stream::try_write().
  ssize_t try_write(const uv_buf_t* buffers, unsigned count);
  /// Returns true if the stream's write must wait. The layer then starts the write later.
  bool postpones_write(const uv_buf_t* buffers, unsigned count);
  /// Leaves the stream, and drops the held bytes.
  void leave();

 private:
  struct Arrival {
    base::Instant due;
    std::string bytes;
    int end = 0;  ///< UV_EOF or an error, instead of bytes
  };
  struct Flush;

  ~FaultLayer() = default;
  bool is_frozen() const { return fault_.kind == link::InjectedFault::Kind::kFrozen; }
  bool holds_writes() const { return is_frozen() || is_reset_ || is_flushing_ || !unsent_.empty(); }
  /// Returns how many more bytes may be held beside `held`.
  static size_t room_beside(size_t held);
  /// Returns the time at which advance() has something to do, or kNever.
  base::Instant next_work() const;
  /// Starts or stops the reading of the socket, and sets the timer.
  void adjust();
  void advance();
  void on_socket_read(ssize_t count, const char* bytes);
  void deliver_first();
  void release_writes();
  void end(int status);

  Stream* stream_;  // nullptr after leave()
  link::InjectedFault fault_;
  base::Random random_;
  uv_timer_t timer_{};
  std::deque<Arrival> arrivals_;
  size_t arrived_bytes_ = 0;  // with the bookkeeping
  std::string unsent_;
  std::vector<uv_buf_t> postponed_;  // the buffers of the stream's write, which has not started
  bool reads_socket_ = false;
  bool has_read_end_ = false;
  bool is_flushing_ = false;  // libuv writes bytes that were held
  bool is_reset_ = false;     // final: the connection does not recover with the fault's end
  bool has_ended_ = false;    // the user was told
};

}  // namespace quorate::io
