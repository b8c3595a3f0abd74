// SerialHistory: the calls of all clients on a few keys. Checks that they are strictly
// serializable: a single Redis could have given these replies, running each call at one moment
// between its beginning and its end.
//
// A call with an unknown end takes effect at any time after it began, or never; a failed call has
// no effect. An EXEC may run only if its watched keys have not changed since their WATCH. A key
// expires at its time, give or take the skew of the clocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/drill/canary/history.h"
#include "tests/simulation/quorum/single_server.h"

namespace quorate::test {

/// One command, or MULTI … EXEC. An argument in parentheses, such as "(17)", must be in no other
/// call.
struct Call {
  uint32_t client = 0;
  std::vector<Words> commands;
  bool is_multi = false;
  bool is_pipelined = false;    ///< sent behind the previous call of the history, which runs first
  std::vector<size_t> watches;  ///< the places in the history of its WATCH calls, each of one key
  base::Instant began{};
  base::Instant ended{};  ///< only for kSucceeded
  canary::EventOutcome known = canary::EventOutcome::kOpen;
  /// RESP3. Empty with kSucceeded: the call is known to have run, but its reply is lost.
  std::string reply;

  bool is_aborted() const { return is_multi && reply == "_\r\n"; }
};

class SerialHistory {
 public:
  static constexpr size_t kMaxCalls = 64;

  struct Options {
    base::WallTime epoch{};  ///< the wall time at the instant zero
    base::Duration skew{};
    /// An EXEC may reply nil although no command has tried to write its watched keys.
    bool allows_needless_nil = false;
  };

  /// Returns the call's place.
  size_t add(Call call) {
    calls_.push_back(std::move(call));
    return calls_.size() - 1;
  }
  Call& at(size_t place) { return calls_[place]; }
  const std::vector<Call>& calls() const { return calls_; }

  /// Returns nullopt if the search has not decided within `steps`. REQUIRES: at most kMaxCalls.
  std::optional<bool> is_serializable(const Options& options, uint64_t steps) const;
  /// Returns one line for each call; each line begins with a line end.
  std::string describe() const;

 private:
  std::vector<Call> calls_;
};

/// Returns the call's commands on one line.
std::string words_of(const Call& call);

}  // namespace quorate::test
