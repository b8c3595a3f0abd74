// The messages that a worker publishes at a primary, and receives again from each replica.
//
//   7         ack round 7 (ack_tracker.h)
//   0:3:41    a marker: request 41 of connection 3 (marker_tracker.h)
//   7:3:58    both: the round is also the marker behind the writes of its turn
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "consensus/base/text.h"

namespace quorate::relay {

/// The values of Pending::opcode for the worker's own requests to a primary.
inline constexpr uint16_t kRoundOpcode = 0;
inline constexpr uint16_t kViewOpcode = 1;
inline constexpr uint16_t kMarkerOpcode = 2;
inline constexpr uint16_t kSequenceOpcode = 3;
inline constexpr uint16_t kSequenceScriptOpcode = 4;

/// A full server still takes deletes and pops, but refuses INCR unless a script has begun to write.
inline constexpr std::string_view kIncrementWhenFull =
    "redis.call('DEL','~q:none') return redis.call('INCR','~q:seq')";

struct AckMessage {
  uint64_t round = 0;
  uint64_t connection = 0;
  uint64_t position = 0;  ///< 0 if the message is no marker

  void append_to(std::string& text) const {
    base::append_number(text, round);
    if (position == 0) return;
    base::append_number(text += ':', connection);
    base::append_number(text += ':', position);
  }
  /// A number that is missing or malformed is 0, and so has no effect.
  static AckMessage parse(std::string_view text) {
    const auto next = [&text] {
      return base::parse_integer<uint64_t>(base::cut_at(text, ':')).value_or(0);
    };
    return {next(), next(), next()};
  }
};

}  // namespace quorate::relay
