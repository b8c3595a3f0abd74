// OpenWrites: a client's unanswered writes that the near caches must hear of. Each write names a
// counter of relay::WriteCounters, which is incremented before the client can read the reply.
//
// relay::Output calls count_answered() whenever it has added to the client's output. The socket is
// written only after the event. A write needs no hook, so its reply is never collected.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "consensus/base/ring_buffer.h"
#include "proxy/session/session.h"

namespace quorate::session {

class OpenWrites {
 public:
  using Counter = std::atomic<uint32_t>;

  /// REQUIRES: no write has a later slot.
  void add(uint32_t slot, Counter& counter) { writes_.push_back({slot, &counter}); }
  /// Counts the writes whose replies have begun, with any outcome.
  void count_answered(const ReplySlots& slots) {
    for (; !writes_.empty(); writes_.pop_front()) {
      const uint32_t slot = writes_.front().slot;
      if (slots.is_open(slot) && !(slots.is_head(slot) && slots.front_has_begun())) return;
      ++*writes_.front().counter;
    }
    writes_.trim(kKeptWrites);
  }
  void clear() { writes_.clear(); }

  size_t size() const { return writes_.size(); }
  size_t held_bytes() const {
    return writes_.capacity_bytes() + queued.capacity() * sizeof(Counter*);
  }

  std::vector<Counter*> queued;  ///< the writes since MULTI, which get the slot of EXEC

 private:
  static constexpr uint32_t kKeptWrites = 64;

  struct Write {
    uint32_t slot;
    Counter* counter;
  };

  base::RingBuffer<Write> writes_;
};

inline bool has_open_writes(const Session& session) {
  return session.hooks != nullptr && session.hooks->writes != nullptr &&
         session.hooks->writes->size() != 0;
}

inline OpenWrites& own_open_writes(Session& session) {
  auto& writes = session.own_hooks().writes;
  if (writes == nullptr) writes = std::make_unique<OpenWrites>();
  return *writes;
}

}  // namespace quorate::session
