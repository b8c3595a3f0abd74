#include "proxy/drill/canary/lane.h"

#include <utility>

#include "consensus/base/assert.h"
#include "proxy/drill/canary/commands.h"

namespace quorate::canary {

bool Lane::needs_key(const Rules& rules, base::Instant now) const {
  if (!key_ || now - key_->created > rules.watch_for) return true;
  return !key_->book.takes_writes() && !has_failed_;
}

void Lane::open(BookedKey key) { key_ = std::move(key); }

std::optional<BookedKey> Lane::close() {
  next_.reset();
  return std::exchange(key_, std::nullopt);
}

Action Lane::choose(base::Random& random) const {
  ASSERT(key_.has_value());
  if (!key_->book.takes_writes()) return Action::kRead;
  if (next_) return *next_;
  if (key_->key.shape == Shape::kRegister) return Action::kRead;
  return owes_write_ || random.below(3) != 0 ? Action::kWrite : Action::kRead;
}

Order Lane::next(bool is_retry, const Rules& rules, base::Random& random, base::Instant now) {
  ASSERT(key_.has_value());
  if (!next_) is_retrying_ = is_retry;
  Order order{.key = key_->key, .action = choose(random), .began = now, .is_retry = is_retrying_};
  next_.reset();
  has_company_ = in_flight_ != 0;
  if (order.action == Action::kWrite) {
    order.write = key_->book.begin_write(now);
    // A cache may forget a key between two such commands, and their replies need not show that.
    if (!has_company_ && !waiting_since_ && !rules.is_cache && random.below(4) == 0) {
      const bool may_write = order.key.shape != Shape::kRegister && random.below(2) == 0;
      next_ = may_write ? Action::kWrite : Action::kRead;
    }
  }
  ++in_flight_;
  if (!waiting_since_) waiting_since_ = now;
  return order;
}

void Lane::on_reply(const Order& order, const Reply& reply, const Rules& rules, Tally& tally,
                    base::Instant now) {
  ASSERT(key_.has_value());
  --in_flight_;
  next_.reset();
  KeyBook& book = key_->book;
  const bool is_write = order.action == Action::kWrite;
  has_failed_ = reply.known != Known::kSucceeded;
  if (is_write) owes_write_ = has_failed_;
  // A reply that comes so late says nothing about the key.
  const Reply taken =
      rules.may_have_expired(key_->created, now) ? no_reply(order, "timeout") : reply;
  book.on_reply(order, taken, now);
  // Retries would distort the share of errors. They count only if they may have changed a key.
  if (!order.is_retry || (is_write && taken.known != Known::kFailed)) {
    tally.on_reply(order, taken, now);
  }
  if (!has_failed_ && !owes_write_ && waiting_since_ && is_idle()) {
    tally.on_pause(*waiting_since_, now);
    waiting_since_.reset();
  }
  if (order.key.shape == Shape::kRegister && !is_write && !has_failed_ && !has_company_ &&
      book.takes_writes()) {
    next_ = Action::kWrite;
  }
}

}  // namespace quorate::canary
