// World: what the parts of one Raft or cluster simulation share: virtual time, one source of
// randomness, the counts and the trace.
#pragma once

#include <cstdint>

#include "consensus/base/random.h"
#include "consensus/base/time.h"
#include "tests/simulation/kit/event_queue.h"
#include "tests/simulation/raft/counts.h"

namespace quorate::simulation {

using base::Duration;
using base::Instant;
using kit::digest;
using kit::Violation;

constexpr Duration ms(int64_t count) { return std::chrono::milliseconds(count); }
constexpr Duration us(int64_t count) { return std::chrono::microseconds(count); }

/// This limit is hundreds of times higher than a normal run needs.
inline constexpr uint64_t kMaxEvents = 3'000'000;

class World : public kit::EventQueue {
 public:
  World(uint64_t seed, bool verbose) : EventQueue({}, verbose, kMaxEvents), random(seed) {}

  base::Random random;
  Counts counts;

  /// Mixes an event into the trace hash. `text` returns the event's line for --verbose.
  template <class Text>
  void trace(uint64_t what, uint64_t where, uint64_t detail, Text text) {
    mix(static_cast<uint64_t>(now().time_since_epoch().count()));
    mix(what);
    mix(where);
    mix(detail);
    if (is_verbose()) say(text());
  }
  uint64_t trace_hash() const { return trace_; }

  Duration between(Duration low, Duration high) {
    return Duration(random.between(low.count(), high.count()));
  }

 private:
  void mix(uint64_t value) {
    trace_ ^= value + 0x9E3779B97F4A7C15u + (trace_ << 6) + (trace_ >> 2);
    trace_ *= 0xBF58476D1CE4E5B9u;
    trace_ ^= trace_ >> 29;
  }

  uint64_t trace_ = 0;
};

}  // namespace quorate::simulation
