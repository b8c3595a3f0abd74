// Operations: owns the operations in progress, queues them by key, and replies to their callers.
// Scheduler decides when a queued operation starts.
//
// A command of several keys and a step begin in a private queue. Otherwise they could wait behind a
// command that waits for their own transaction. A step joins its key's queue only at the owner.
//
// An operation is answered exactly once. Its memory is reused only after recycle(), because the
// output holds views of its buffers.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/quorum_command.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"

namespace quorate::quorum {

/// The outcome of an operation of Origin::kStep. It stays valid until Operations::recycle().
struct StepResult {
  const Operation* step = nullptr;
  End end{};
  std::string_view reply;
};

class Operations {
 public:
  class Listener {
   public:
    virtual void on_operation_finished(Operation& operation) = 0;
    virtual void on_group_answered(Operation& group, End end) = 0;
    /// Returns what the sender of a forwarded command gets with this outcome.
    virtual OwnerVersion owner_version(const Operation& operation, End end) const = 0;

   protected:
    ~Listener() = default;
  };

  Operations(const Context& context, Output& output, Counters& counters, Listener& listener);

  /// Returns a new operation, which is last in the queue of its key.
  /// With `may_pass`, a read that would wait there gets a private queue.
  Operation& add(Origin origin, uint64_t id, const redis::QuorumCommand& command,
                 bool may_pass = false);
  /// Returns a new commit group, which takes the place of its queue's operations up to `last`.
  Operation& add_group(const redis::QuorumCommand& command, Operation& last);
  /// Ends the group's members that are answered. The others return to the queue, behind the group.
  void release_members(Operation& group);
  /// Returns true if a client's command has too little time left to begin. Its outcome might else
  /// be unknown, only because its key is overloaded.
  bool is_too_late(const Operation& operation) const;
  /// Returns nullptr if the operation has ended.
  Operation* find(OperationRef ref);
  /// Returns false if an answer with a value of `bytes` must count as lost, so that the read is
  /// repeated. Values pile up while one replica is ahead of the others; Options::value_bytes bounds
  /// them. Otherwise counts the value until the operation has ended.
  bool take_value(Operation& operation, size_t bytes);
  /// Returns nullptr if the index is out of range. The operation may be in any stage.
  Operation* at(uint32_t index) { return index < pool_.size() ? pool_[index].get() : nullptr; }
  /// Returns all operations, including the unused ones.
  const std::vector<std::unique_ptr<Operation>>& all() const { return pool_; }
  uint32_t count(Origin origin) const { return counts_[static_cast<size_t>(origin)]; }
  bool empty() const { return counts_ == Counts{}; }
  /// Records whether this worker executes the operation as the owner of its slot.
  void set_executing(Operation& operation, bool is_executing);
  bool is_any_executing(uint16_t slot) const { return executing_[slot] != 0; }

  /// Sends `operation.reply` to the caller. The operation holds its key until finish().
  void answer(Operation& operation, End end);
  void succeed(Operation& operation);
  /// Like succeed(), and reports the state that was found.
  void succeed_direct_read(Operation& operation);
  /// Replies that the command was certainly not applied.
  void fail(Operation& operation, std::string_view why);
  void answer_unknown(Operation& operation, std::string_view why = {});
  /// Lets the operation leave its queue when its turn comes. REQUIRES: it has been answered.
  void finish(Operation& operation);
  /// Sends `reply` to the caller, and finishes the operation.
  void end_with(Operation& operation, End end, std::string_view reply);
  bool has_step_results() const { return !step_results_.empty(); }
  /// Calls `visit(result)` once for each step that was answered.
  template <class Visit>
  void visit_step_results(Visit visit) {
    for (size_t i = 0; i < step_results_.size(); ++i) visit(StepResult{step_results_[i]});
    step_results_.clear();
  }
  /// Frees the operations that have ended. REQUIRES: the output has been carried out.
  void recycle();
  bool has_any_ended() const { return !ended_.empty(); }

  /// Marks the key's queue as changed.
  void wake(Key& key);
  /// Calls `visit(key)` for each changed queue, including the queues that `visit` changes.
  template <class Visit>
  void visit_woken_keys(Visit visit) {
    for (size_t i = 0; i < woken_keys_.size(); ++i) {
      Key& key = *woken_keys_[i];
      key.is_woken = false;
      visit(key);
      if (!key.has_operations() && !key.is_idle && !key.is_woken) keys_.rest(key);
    }
    woken_keys_.clear();
  }
  bool has_woken_keys() const { return !woken_keys_.empty(); }
  /// Moves a step or a read from its private queue to its key's queue: to the end, or behind the
  /// running operation if the step passes_queue().
  void join_queue(Operation& step);
  /// Returns false if no step waits that may pass the lock. Otherwise makes such a step the first
  /// in the queue. REQUIRES: the key's first operation is Blocked.
  bool let_step_pass(Key& key);
  /// Returns nullptr if no step waits behind the key's first operation. Otherwise moves
  /// such a step to a private queue, in which it is running.
  Operation* set_step_aside(Key& key);
  /// Ends the key's first operation. REQUIRES: that operation is Ready.
  void pop_front(Key& key);
  /// Ends the key's first unstarted operation, without waiting for the operations before it.
  void drop_unstarted(Key& key);
  /// Returns true if the key has operations.
  bool is_in_use(std::string_view name) const;
  /// Returns true if the cache shows that the key has got a newer version.
  bool is_superseded(std::string_view name, const base::Version& version) const;
  /// Drops the cached state of a key. REQUIRES: the key is not in use.
  void forget_state(std::string_view name);

 private:
  using Counts = std::array<uint32_t, 6>;  // by Origin

  /// Returns `bytes` if a value of that size is modest, and else 0.
  size_t if_modest(size_t bytes) const;
  Operation& make(Origin origin, uint64_t id, const redis::QuorumCommand& command);
  Key& key_of(std::string_view name);
  void enqueue(Operation& operation, Key& key);
  void end(Operation& operation);

  const Context& context_;
  Output& output_;
  Counters& counters_;
  Listener& listener_;

  std::vector<std::unique_ptr<Operation>> pool_;
  std::vector<uint32_t> free_;
  std::vector<uint32_t> ended_;
  Counts counts_{};
  std::vector<uint32_t> executing_;  // the number of operations, by slot
  size_t value_bytes_ = 0;
  size_t modest_bytes_ = 0;  // the part of value_bytes_ that modest values take
  size_t spare_bytes_ = 0;   // the buffers of the free operations
  KeyTable keys_{limits::kKnownKeys, context_.options().cache_bytes};
  std::vector<Key*> woken_keys_;
  std::vector<StepResult> step_results_;
};

}  // namespace quorate::quorum
