// History: the commands and replies on one key. Checks that a single Redis could have given them.
//
// The check for linearizability is Wing and Gong's search with Lowe's cache of visited states. An
// operation with an unknown outcome may take effect at any time after it began, or never. A failed
// operation must have no effect. One client's operations take effect in the order in which they
// were sent.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::replicate_simulation {

/// The commands that the checker understands. An event's `text` is the value or the element.
enum class Verb : uint8_t {
  kGet,
  kSet,
  kSetExpiring,
  kSetIfAbsent,
  kAppend,
  kDelete,
  kPush,
  kPop,
  kRange
};

enum class Known : uint8_t { kOpen, kSucceeded, kFailed, kUnknown };

struct Event {
  uint32_t client = 0;
  Verb verb{};
  std::string text;
  base::Instant began{};
  base::Instant ended{};                    ///< only for kSucceeded
  base::Instant expires_at = base::kNever;  ///< by a clock without skew
  Known known = Known::kOpen;
  std::string reply;  ///< RESP3; only for kSucceeded
};

class History {
 public:
  size_t add(Event event) {
    events_.push_back(std::move(event));
    return events_.size() - 1;
  }
  Event& at(size_t index) { return events_[index]; }
  size_t size() const { return events_.size(); }
  /// Returns a description if the history is not linearizable. A value with a time to live may
  /// vanish once, because no client sees the moment of expiry.
  std::optional<std::string> violation() const;
  /// Returns a description if a read returned a value that expired at least `skew` before the read.
  std::optional<std::string> read_after_its_time(base::Duration skew) const;

 private:
  std::vector<Event> events_;
};

}  // namespace quorate::replicate_simulation
