// ReplySlots: keeps a client's replies in command order, whichever backend replies first.
//
// Every command opens a slot. The reply for the front slot goes straight to the output. A reply
// that arrives early is held until all earlier slots are complete. With one backend connection no
// reply arrives early, so nothing is allocated.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "consensus/base/byte_chain.h"

namespace quorate::session {

class ReplySlots {
 public:
  uint32_t in_flight() const { return tail_ - head_; }
  uint32_t head() const { return head_; }
  /// Returns the slot that the next command will open.
  uint32_t next() const { return tail_; }
  bool is_head(uint32_t slot) const { return slot == head_; }
  uint32_t open() { return tail_++; }
  bool is_open(uint32_t slot) const { return slot - head_ < in_flight(); }

  /// Adds bytes to the reply of `slot`; `last` completes the reply. Bytes for the front slot go to
  /// `output`.
  [[gnu::always_inline]] void fill(base::ChunkPool& pool, uint32_t slot, const char* bytes,
                                   size_t count, bool last, base::ByteChain& output) {
    if (slot == head_) [[likely]] {
      output.append(pool, bytes, count);
      if (last) {
        advance(pool, output);
      } else {
        begun_ = head_;
      }
      return;
    }
    hold(pool, slot, bytes, count, last);
  }
  /// Like the other fill(), for bytes that are in a chain already.
  void fill(base::ChunkPool& pool, uint32_t slot, base::ByteChain& bytes, bool last,
            base::ByteChain& output);
  /// Completes the front slot, whose reply is in the output already.
  void advance(base::ChunkPool& pool, base::ByteChain& output) {
    ++head_;
    if (held_ != nullptr) [[unlikely]]
      drain(pool, output);
  }

  /// Returns true if the front reply is partly in the output. No other bytes may be inserted then.
  bool front_has_begun() const { return begun_ == head_ && in_flight() != 0; }
  /// Records that a part of the front reply was sent without fill().
  void begin_front() { begun_ = head_; }
  /// Returns false if `slot` is the front, whose bytes may have been sent. Otherwise discards the
  /// slot's incomplete reply.
  bool take_back(base::ChunkPool& pool, uint32_t slot);

  /// Returns the first bytes of the reply that waits in an open slot, or nullopt if that reply is
  /// not complete.
  std::optional<std::string_view> whole_reply_start(uint32_t slot) const;

  bool holds_any() const { return held_ != nullptr; }
  /// Returns the number of bytes held behind the front slot.
  size_t held_bytes() const { return held_bytes_; }
  /// Lets held_bytes() include the replies that wait for their hooks (reply_hooks.h).
  void count_collected(size_t count) { held_bytes_ += count; }
  void uncount_collected(size_t count) { held_bytes_ -= count; }
  void clear(base::ChunkPool& pool);

 private:
  struct Held {
    base::ByteChain bytes;
    bool complete = false;
  };

  void hold(base::ChunkPool& pool, uint32_t slot, const char* bytes, size_t count, bool last);
  void drain(base::ChunkPool& pool, base::ByteChain& output);
  Held& held_at(uint32_t slot);

  uint32_t head_ = 0;  // wraps around
  uint32_t tail_ = 0;
  uint32_t begun_ = UINT32_MAX;  // the last front slot whose reply was partly output
  uint32_t held_mask_ = 0;
  size_t held_bytes_ = 0;
  std::unique_ptr<Held[]> held_;  // by slot; allocated only while a reply is held
};

}  // namespace quorate::session
