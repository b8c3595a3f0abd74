#include "proxy/drill/canary/canary_client.h"

#include <utility>

#include "consensus/base/assert.h"
#include "proxy/drill/canary/commands.h"

namespace quorate::canary {

bool CanaryClient::needs_key(const WorkloadOptions& options, base::Instant now) const {
  if (!key_ || now - key_->created > options.watch_for) return true;
  return !key_->tracker.takes_writes() && !has_failed_;
}

void CanaryClient::open(TrackedKey key) { key_ = std::move(key); }

std::optional<TrackedKey> CanaryClient::close() {
  next_.reset();
  return std::exchange(key_, std::nullopt);
}

Action CanaryClient::choose(base::Random& random) const {
  ASSERT(key_.has_value());
  if (!key_->tracker.takes_writes()) return Action::kRead;
  if (next_) return *next_;
  if (key_->key.shape == KeyType::kRegister) return Action::kRead;
  return owes_write_ || random.below(3) != 0 ? Action::kWrite : Action::kRead;
}

Operation CanaryClient::next(bool is_retry, const WorkloadOptions& options, base::Random& random,
                             base::Instant now) {
  ASSERT(key_.has_value());
  if (!next_) is_retrying_ = is_retry;
  Operation operation{
      .key = key_->key, .action = choose(random), .began = now, .is_retry = is_retrying_};
  next_.reset();
  was_concurrent_ = in_flight_ != 0;
  if (operation.action == Action::kWrite) {
    operation.write = key_->tracker.begin_write(now);
    // A cache may forget a key between two such commands, and their replies need not show that.
    if (!was_concurrent_ && !waiting_since_ && !options.is_cache && random.below(4) == 0) {
      const bool may_write = operation.key.shape != KeyType::kRegister && random.below(2) == 0;
      next_ = may_write ? Action::kWrite : Action::kRead;
    }
  }
  ++in_flight_;
  if (!waiting_since_) waiting_since_ = now;
  return operation;
}

void CanaryClient::on_reply(const Operation& operation, const Reply& reply,
                            const WorkloadOptions& options, CanaryStats& stats, base::Instant now) {
  ASSERT(key_.has_value());
  --in_flight_;
  next_.reset();
  KeyTracker& tracker = key_->tracker;
  const bool is_write = operation.action == Action::kWrite;
  has_failed_ = reply.known != EventOutcome::kSucceeded;
  if (is_write) owes_write_ = has_failed_;
  // A reply that comes so late says nothing about the key.
  const Reply taken =
      options.may_have_expired(key_->created, now) ? no_reply(operation, "timeout") : reply;
  tracker.on_reply(operation, taken, now);
  // Retries would distort the share of errors. They count only if they may have changed a key.
  if (!operation.is_retry || (is_write && taken.known != EventOutcome::kFailed)) {
    stats.on_reply(operation, taken, now);
  }
  if (!has_failed_ && !owes_write_ && waiting_since_ && is_idle()) {
    stats.on_pause(*waiting_since_, now);
    waiting_since_.reset();
  }
  if (operation.key.shape == KeyType::kRegister && !is_write && !has_failed_ && !was_concurrent_ &&
      tracker.takes_writes()) {
    next_ = Action::kWrite;
  }
}

}  // namespace quorate::canary
