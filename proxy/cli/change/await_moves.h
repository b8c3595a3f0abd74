// Shows progress while the slots of a quorum pool move: a bar on a terminal, otherwise a line
// every five seconds. Interrupting the command does not stop the move.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

namespace quorate::cli {

struct AwaitOptions {
  std::string admin;
  std::string pool;
  uint64_t index = 0;  ///< the change's log index; a status from before the change is ignored
  /// Also wait for slots that need a missing backend.
  bool all = true;
  /// Limits `all` to the time in which every backend that stays in the pool answers. Also
  /// gives up while the pool has no majority.
  bool ends_if_one_is_down = false;
  bool terminal = false;  ///< the line may be redrawn
};

/// Computes the progress and the rate of a move from samples. Does no I/O.
class MoveProgress {
 public:
  /// `unit` names what moves, and must outlive the object.
  explicit MoveProgress(const char* unit = "slots") : unit_(unit) {}

  /// Records a sample: `left` slots have yet to move, and `held` of them wait for a backend.
  /// `seconds` is a monotonic time.
  void on_left(uint32_t left, uint32_t held, double seconds);
  /// Adds to the last sample that `copied` of the slots that are left count as done. The last one
  /// never does.
  void on_copied(uint64_t copied);
  /// Records a sample of work that may have begun before the first sample.
  void on_done(uint64_t done, uint64_t total, double seconds);
  bool is_done() const { return left_ == 0; }
  uint32_t held() const { return held_; }
  /// Returns true if no slot has moved for some seconds, and all remaining slots are held.
  bool is_stalled() const;
  double share() const;  ///< 0 to 1
  /// Returns "[#######.............]  35 %  358 of 1024 slots, 120/s, 6 s left".
  std::string text(uint32_t width) const;

 private:
  uint64_t done() const { return max_ - left_ + copied_; }

  const char* unit_;
  uint64_t max_ = 0;
  uint64_t left_ = 0;
  uint64_t copied_ = 0;
  uint64_t done_before_ = 0;  ///< at the first sample
  uint32_t held_ = 0;
  double began_ = 0;
  double stalled_since_ = 0;
  double now_ = 0;
};

/// Waits until the pool's slots have moved (see AwaitOptions::all). Returns the exit code.
int await_moves(const AwaitOptions& options, std::ostream& err);

}  // namespace quorate::cli
