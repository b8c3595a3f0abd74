// Timer: a libuv timer with one owner, for the code on the control loop.
//
// The handle's memory lives apart from the Timer, and is freed in libuv's close callback. So the
// owner may restart, close or destroy the Timer inside its callback. The loop must run once more
// after close() or the destructor. A timer never fires within the call that starts it.
#pragma once

#include <uv.h>

#include <functional>
#include <utility>

#include "consensus/base/time.h"

namespace quorate::common {

class Timer {
 public:
  using Callback = std::function<void()>;

  /// The loop need not be initialized before the first start.
  explicit Timer(uv_loop_t* loop) : loop_(loop) {}
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  ~Timer() { close(); }

  /// Replaces the earlier start. `wait` is rounded up to milliseconds; libuv's clock has no finer
  /// unit, so the timer may fire up to 1 ms early. A timer that restarts itself with no wait keeps
  /// libuv from reading its sockets.
  void start(base::Duration wait, Callback callback) { repeat(wait, {}, std::move(callback)); }
  /// Like start(). A deadline of base::kNever stops the timer.
  void start_at(base::Instant deadline, Callback callback);
  /// Like start(), and then fires after each `interval`.
  void repeat(base::Duration wait, base::Duration interval, Callback callback);
  void stop();
  /// Stops the timer for good: later starts do nothing.
  void close();

  bool is_active() const;
  bool is_closed() const { return loop_ == nullptr; }
  /// REQUIRES: is_active().
  base::Duration due_in() const;

 private:
  struct Handle;

  uv_loop_t* loop_;
  Handle* handle_ = nullptr;  ///< from the first start to close()
};

/// Calls `callback` once, after `wait`. The call cannot be cancelled, and keeps the loop running.
void call_later(uv_loop_t* loop, base::Duration wait, Timer::Callback callback);

}  // namespace quorate::common
