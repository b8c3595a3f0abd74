// History: the commands and replies on one key. Checks that a single Redis could have given them.
//
// The check for linearizability is Wing and Gong's search with Lowe's cache of visited states. An
// operation with an unknown outcome may take effect at any time after it began, or never. A failed
// operation must have no effect. One client's operations take effect in the order in which they
// were sent.
//
// The canaries of a drill and the simulation of quorum pools use this search.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::canary {

/// The commands that the checker understands. An event's `text` is the value or the element:
/// "v" and a number, which no other event of the history has.
enum class Verb : uint8_t {
  kGet,
  kSet,
  kSetExpiring,
  kSetIfAbsent,
  kAppend,
  kDelete,
  kPush,
  kPop,
  kRange,
  kIncrement,  ///< `text` is the amount
  kAdd,        ///< adds a member to a set
  kMembers,    ///< the reply is an array in ascending order
};

enum class EventOutcome : uint8_t { kOpen, kSucceeded, kFailed, kUnknown };

struct Event {
  uint32_t client = 0;
  Verb verb{};
  std::string text;
  base::Instant began{};
  base::Instant ended{};                    ///< only for kSucceeded
  base::Instant expires_at = base::kNever;  ///< by a clock without skew
  EventOutcome known = EventOutcome::kOpen;
  std::string reply;  ///< RESP3; only for kSucceeded
};

class History {
 public:
  static constexpr size_t kMaxEvents = 64;

  size_t add(Event event) {
    events_.push_back(std::move(event));
    return events_.size() - 1;
  }
  Event& at(size_t index) { return events_[index]; }
  const std::vector<Event>& events() const { return events_; }
  size_t size() const { return events_.size(); }
  /// Returns nullopt if the search has not decided within `steps`. A value with a time to live may
  /// vanish once, because no client sees the moment of expiry. REQUIRES: size() <= kMaxEvents.
  std::optional<bool> is_linearizable(uint64_t steps) const;
  /// Returns one line for each event; each line begins with a line end.
  std::string describe() const;
  /// Returns a description if the history is not linearizable. The search has no bound.
  std::optional<std::string> violation() const;

 private:
  std::vector<Event> events_;
};

}  // namespace quorate::canary
