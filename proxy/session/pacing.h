// Pacing: how far the commands of one client may run ahead of what that client has read.
//
// Many client libraries write a whole pipeline before they read the first reply. The proxy must
// keep reading, so it must hold either the commands or their replies. Two numbers limit the memory
// for this.
//
// The *window* limits the commands in flight, because a shared connection cannot wait for one
// client. It begins small, grows with small replies and shrinks with large ones. Few clients at a
// time get a first window of more than one command, because all their replies may be large.
//
// The *credit* limits the unsent replies: they may grow by as many bytes as the client has sent
// without reading. So SETs are executed and their replies are held, while GETs of large values are
// held as commands. No knowledge of commands is needed, and at most about twice the minimum is
// held.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "consensus/base/limits.h"
#include "consensus/base/time.h"

namespace quorate::session {

class Pacing {
 public:
  /// Returns the number of commands that may be in flight, at least 1.
  uint32_t window() const { return window_; }
  void limit_window(uint32_t max_pipeline) {
    window_ = std::min(window_, max_pipeline);
    first_window_ = std::min(first_window_, max_pipeline);
  }
  /// Returns true if the client's replies are unknown, and it has not got its first window yet.
  bool lacks_first_window() const { return largest_ == 0 && window_ < first_window_; }
  void open_first_window() { window_ = first_window_; }
  /// Shrinks the first window, unless some reply sizes are known already. Used for commands that
  /// cannot be retried.
  void begin_carefully() {
    if (largest_ == 0) [[unlikely]]
      limit_window(kCarefulWindow);
  }
  /// Adjusts the window to a reply, or an uploaded value, of `size` bytes.
  void on_value(uint64_t size, uint64_t max_client_output, uint32_t max_pipeline) {
    const uint64_t budget = max_client_output / kWindowShare;
    const uint64_t remembered = largest_ - largest_ / kMemory;
    largest_ = static_cast<uint32_t>(std::min(std::max(size + 1, remembered), budget));
    const uint64_t fitting = std::max(budget / std::max(largest_, 1U), kSmallestWindow);
    window_ = static_cast<uint32_t>(std::min<uint64_t>({window_ + kGrowth, fitting, max_pipeline}));
  }
  /// Like on_value(), for a reply that arrives in pieces.
  void on_piece(size_t size, bool last, uint64_t max_client_output, uint32_t max_pipeline) {
    pieces_ += size;
    if (!last) return;
    on_value(pieces_, max_client_output, max_pipeline);
    pieces_ = 0;
  }

  /// Returns the size of the client's largest recent value, or 0.
  size_t largest_value() const { return largest_; }

  /// Returns the number of unsent bytes above which no command starts and no lent link is read.
  size_t high_water() const { return credit_ + limits::kOutputHighWater; }
  /// Returns the number of unsent bytes at which commands and lent links resume. Above this mark
  /// the session may be waiting for its client.
  size_t low_water() const { return credit_ + limits::kOutputHighWater / 2; }
  /// Records that the client sent `count` bytes while it had unread replies.
  void on_sent_without_reading(size_t count) { credit_ += count; }
  /// Drops unused credit. `held` is the size of the commands and replies that are held now.
  void limit_credit(size_t held) { credit_ = std::min(credit_, held + limits::kOutputHighWater); }
  /// Records that the client read `count` bytes.
  void on_read(size_t count) {
    credit_ -= std::min(credit_, count);
    pause_ends_ = base::kNever;
  }

  /// Returns true if a client near its limit must not be read now. The pause slows down a client
  /// that writes and reads at the same time. If the client reads nothing, the pause ends after
  /// kPause.
  bool pauses(base::Instant now) {
    if (pause_ends_ == base::kNever) pause_ends_ = now + kPause;
    return now < pause_ends_;
  }

 private:
  static constexpr uint32_t kFirstWindow = 16;
  static constexpr uint32_t kCarefulWindow = 4;
  static constexpr uint64_t kSmallestWindow = 2;
  static constexpr uint32_t kGrowth = 3;       // per reply: the window quadruples per round trip
  static constexpr uint32_t kWindowShare = 8;  // a window's replies take 1/8 of max_client_output
  static constexpr uint32_t kMemory = 256;     // a large reply is remembered for this many replies
  static constexpr base::Duration kPause = std::chrono::seconds(1);

  uint32_t window_ = 1;
  uint32_t first_window_ = kFirstWindow;
  uint32_t largest_ = 0;  // size of the largest recent value, decaying; 0 before the first value
  uint64_t pieces_ = 0;   // bytes of incomplete replies
  size_t credit_ = 0;
  base::Instant pause_ends_ = base::kNever;
};

}  // namespace quorate::session
