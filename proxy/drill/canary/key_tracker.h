// KeyTracker: the writes and reads of one key, and the check of each reply against them.
//
// A reply "lacks" a write if the write was acknowledged before the command began, and the reply
// shows neither the write nor, in a register, a write that may have replaced it. One such reply
// proves little, because the read may be stale. So the key takes no more writes, which could hide
// the evidence, and later reads decide: a write that comes back was missed by a stale read, and a
// write that stays away for kProofTime is lost.
//
// A cache may forget a key as a whole. There a write is lost only if an earlier write is still
// there; otherwise it is missed.
#pragma once

#include <cstdint>
#include <vector>

#include "proxy/drill/canary/history.h"
#include "proxy/drill/canary/operation.h"

namespace quorate::canary {

inline constexpr base::Duration kProofTime = std::chrono::seconds(1);

class KeyTracker {
 public:
  KeyTracker(KeyType shape, bool is_cache) : shape_(shape), is_cache_(is_cache) {}

  /// Returns the number of the write to send. A write that has certainly failed is sent again.
  /// REQUIRES: takes_writes().
  uint32_t begin_write(base::Instant now);
  /// Records the end of a read or write.
  void on_reply(const Operation& operation, const Reply& reply, base::Instant now);

  bool takes_writes() const;
  /// Returns true if a reply was not what a single server would have given.
  bool is_suspect() const { return is_suspect_; }
  /// Returns the writes that the last reply lacked, but not yet for kProofTime.
  Writes in_doubt() const { return lacking_ & ~(lost_ | missed_); }

  Writes acknowledged() const { return acknowledged_; }
  Writes lost() const { return lost_; }
  Writes missed() const { return missed_; }
  base::Instant acknowledged_at(uint32_t write) const { return writes_[write].ended; }
  uint32_t stale_reads() const;
  uint32_t unexpected() const;
  bool has_foreign_value() const { return has_foreign_value_; }
  uint32_t wrong_replies() const { return wrong_replies_; }

  /// Returns true if a cache has forgotten the key, so that no history can explain the replies.
  bool was_forgotten() const { return was_forgotten_; }
  /// Returns the key's history for the search, with times that count from `zero`.
  History history(base::Instant zero) const;
  /// Frees the reads, once the history is checked. The other checks do not need them.
  void forget_reads() { reads_ = std::vector<Read>(); }

 private:
  struct Write {
    base::Instant began{};
    base::Instant ended{};
    /// The write had certainly taken effect by then: it was acknowledged, or a reply showed it.
    base::Instant settled = base::kNever;
    ObservedValue reply;
    EventOutcome known = EventOutcome::kOpen;
  };
  struct Read {
    base::Instant began{};
    base::Instant ended{};
    ObservedValue observed;
  };

  void end_write(uint32_t number, const Reply& reply, base::Instant now);
  void evaluate(const Read& read);
  /// Returns true if one of `shown` had taken effect before `write` began.
  bool shows_earlier(Writes shown, const Write& write) const;
  Event event_of(uint32_t number) const;
  Event event_of(const Read& read) const;

  KeyType shape_;
  bool is_cache_;
  bool is_suspect_ = false;
  bool was_forgotten_ = false;
  bool has_foreign_value_ = false;
  Writes acknowledged_ = 0;
  Writes lacking_ = 0;  ///< in the last reply that showed the key
  Writes lost_ = 0;
  Writes missed_ = 0;
  Writes unexpected_ = 0;
  uint32_t wrong_replies_ = 0;
  base::Instant lacking_since_{};  ///< the end of the last reply that lacked more than before
  std::vector<Write> writes_;
  std::vector<Read> reads_;
  std::vector<Writes> gaps_;  ///< what replies lacked, apart from a cache's misses; bounded
};

}  // namespace quorate::canary
