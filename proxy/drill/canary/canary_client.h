// CanaryClient: the traffic on one key at a time. A client waits for its replies, so a stalled
// backend stops only its own clients, and each client measures its own pauses.
//
// A register is read just before each write, so no write is replaced before it was looked for. Some
// writes get a follow-up: a second command on the key at the same time, which gives the search for
// linearizability something to decide. A client keeps its key during a pause, because another key
// might live on a healthy server.
#pragma once

#include <cstdint>
#include <optional>

#include "consensus/base/random.h"
#include "proxy/drill/canary/verdicts.h"

namespace quorate::canary {

class CanaryClient {
 public:
  bool is_idle() const { return in_flight_ == 0; }
  /// Returns true if the next command belongs to the previous one, and should leave at once.
  bool has_follow_up() const { return next_.has_value(); }
  /// Returns the start of the first command that has not been followed by a success.
  std::optional<base::Instant> waiting_since() const { return waiting_since_; }
  const std::optional<TrackedKey>& key() const { return key_; }

  /// Returns true if the client needs open() before its next command. REQUIRES: is_idle().
  bool needs_key(const WorkloadOptions& options, base::Instant now) const;
  void open(TrackedKey key);
  /// Takes the key away. REQUIRES: is_idle().
  std::optional<TrackedKey> close();

  /// REQUIRES: the client has a key, and is idle or has a follow-up.
  Operation next(bool is_retry, const WorkloadOptions& options, base::Random& random,
                 base::Instant now);
  void on_reply(const Operation& operation, const Reply& reply, const WorkloadOptions& options,
                CanaryStats& stats, base::Instant now);

 private:
  Action choose(base::Random& random) const;

  std::optional<TrackedKey> key_;
  std::optional<Action> next_;
  std::optional<base::Instant> waiting_since_;
  uint32_t in_flight_ = 0;
  bool is_retrying_ = false;
  bool was_concurrent_ = false;  ///< the last commands ran at the same time
  bool has_failed_ = false;      ///< the last command did not succeed
  bool owes_write_ = false;      ///< the last write did not succeed
};

}  // namespace quorate::canary
