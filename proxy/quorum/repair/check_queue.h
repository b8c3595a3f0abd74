// CheckQueue: the keys that a sweep must check one by one (key_checker.h). Starts an operation for
// each of them, at the sweep's rate. A check may fetch a state, so few run at a time while the
// states are large.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "backends/redis/quorum/quorum_command.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

class CheckQueue {
 public:
  CheckQueue(const Context& context, Operations& operations, SweepSchedule& schedule,
             SweepState& sweep_state)
      : context_(context),
        operations_(operations),
        schedule_(schedule),
        sweep_state_(sweep_state) {}

  void add(std::string key) { waiting_.push_back(std::move(key)); }
  size_t size() const { return waiting_.size(); }
  /// Returns true once all keys are checked. Otherwise starts more checks.
  bool advance(bool is_copying);

  /// Finishes the operation. Its key is checked again when no large state is being copied.
  void postpone(Operation& operation);
  void on_copy_ended();
  void on_operation_finished(const Operation& operation);

 private:
  bool has_room() const;

  const Context& context_;
  Operations& operations_;
  SweepSchedule& schedule_;
  SweepState& sweep_state_;

  std::deque<std::string> waiting_;
  std::deque<std::string> postponed_;  // keys whose state may be large
  uint32_t under_way_ = 0;
  uint32_t pass_ = 0;
  size_t expected_state_ = 0;    // bytes; follows the largest of this pass' last states
  redis::QuorumCommand exists_;  // a reused buffer
};

}  // namespace quorate::quorum
