// Workload: decides which command the canaries send next, and checks the replies.
//
//   next() ─► Operation ─► a connection ─► Reply ─► on_reply()
//
// The clients take turns, and each ring node has at least one. A client whose command has failed
// gets extra turns, so that the end of its pause is seen at once. Closed keys go to the
// KeyVerifier, whose checks get a quarter of the turns at most. All commands together keep to the
// rate; only the last checks are faster. Pure; called by cli::Canaries.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/base/random.h"
#include "proxy/drill/canary/key_verifier.h"

namespace quorate::canary {

class CanaryClient;

class Workload {
 public:
  /// `now_ms` is the time of `now` in ms since 1970. `seed` makes the key names of this run differ
  /// from those of any other.
  Workload(WorkloadOptions options, uint64_t seed, base::Instant now, int64_t now_ms);
  ~Workload();
  Workload(const Workload&) = delete;
  Workload& operator=(const Workload&) = delete;

  /// Returns the command to send now, if any. Each operation needs one call of on_reply().
  std::optional<Operation> next(base::Instant now);
  void on_reply(const Operation& operation, const Reply& reply, base::Instant now);
  /// Returns when next() may have an operation again, unless a reply comes first.
  base::Instant next_deadline(base::Instant now) const;

  /// Ends the writing. The remaining operations are the last checks.
  void finish(base::Duration timeout, base::Instant now);
  /// Returns true if all keys are checked, or if the timeout has passed and no check succeeds.
  bool is_over(base::Instant now) const;

  const WorkloadOptions& options() const { return options_; }
  /// Returns what is known so far. With `is_final`, keys without a last check count as unchecked.
  drill::CanaryResults results(bool is_final, base::Instant now) const;

 private:
  std::optional<Operation> choose(base::Instant now);
  std::optional<Operation> retry(base::Instant now);
  Operation operation_of(uint32_t client, bool is_retry, base::Instant now);
  Key make_key(uint32_t client);
  void close_key(uint32_t client, base::Instant now);

  WorkloadOptions options_;
  base::Random random_;
  CanaryStats stats_;
  std::vector<CanaryClient> clients_;
  KeyVerifier verifier_;
  base::Duration interval_;  ///< between two commands
  base::Instant next_turn_;
  uint64_t turns_ = 0;
  uint64_t keys_made_ = 0;
  size_t next_client_ = 0;
  std::deque<uint32_t> follow_ups_;                         ///< clients that may have a follow-up
  std::deque<std::pair<base::Instant, uint32_t>> retries_;  ///< when, and the client
  base::Instant finished_ = base::kNever;
  base::Duration timeout_{};
};

}  // namespace quorate::canary
