#include "proxy/drill/canary/workload.h"

#include <algorithm>
#include <array>
#include <string>

#include "consensus/base/assert.h"
#include "consensus/base/text.h"
#include "proxy/drill/canary/commands.h"

namespace quorate::canary {

namespace {

using std::chrono::milliseconds;

constexpr uint32_t kMinClients = 12;
constexpr base::Duration kRetryAfter = milliseconds(5);
/// Turns that are late by up to this time are made up for.
constexpr base::Duration kSlack = milliseconds(20);
constexpr base::Duration kLastChecksInterval = std::chrono::microseconds(500);

/// Returns the same number of clients for each ring node.
size_t clients_for(uint32_t node_count) {
  const uint32_t count = std::max(node_count, 1u);
  return size_t{count} * ((kMinClients + count - 1) / count);
}

/// A long run is slowed down, so that the KeyVerifier has room for all of its keys.
base::Duration interval_for(const WorkloadOptions& options) {
  constexpr int64_t kCommandsPerKey = int64_t{2} * kWritesPerKey;  // at least
  return std::max(base::Duration(std::chrono::seconds(1)) / std::max(options.rate, 1u),
                  base::Duration(options.watch_for) / (int64_t{kMaxKeys} * kCommandsPerKey));
}

}  // namespace

/// The traffic on one key at a time. A client waits for its replies, so a stalled backend stops
/// only its own clients, and each client measures its own pauses.
///
/// A register is read just before each write, so no write is replaced before it was looked for.
/// Some writes get a follow-up: a second command on the key at the same time, which gives the
/// search for linearizability something to decide. A client keeps its key during a pause, because
/// another key might live on a healthy server.
class CanaryClient {
 public:
  bool is_idle() const { return in_flight_ == 0; }
  /// Returns true if the next command belongs to the previous one, and should leave at once.
  bool has_follow_up() const { return next_.has_value(); }
  /// Returns the start of the first command that has not been followed by a success.
  std::optional<base::Instant> waiting_since() const { return waiting_since_; }
  const std::optional<TrackedKey>& key() const { return key_; }

  /// Returns true if the client needs open() before its next command. REQUIRES: is_idle().
  bool needs_key(const WorkloadOptions& options, base::Instant now) const {
    if (!key_ || now - key_->created > options.watch_for) return true;
    return !key_->tracker.takes_writes() && !has_failed_;
  }

  void open(TrackedKey key) { key_ = std::move(key); }

  /// Takes the key away. REQUIRES: is_idle().
  std::optional<TrackedKey> close() {
    next_.reset();
    return std::exchange(key_, std::nullopt);
  }

  /// REQUIRES: the client has a key, and is idle or has a follow-up.
  Operation next(bool is_retry, const WorkloadOptions& options, base::Random& random,
                 base::Instant now) {
    ASSERT(key_.has_value());
    if (!next_) is_retrying_ = is_retry;
    Operation operation{.key = key_->key,
                        .action = choose(random),
                        .began = now,
                        .is_retry = is_retrying_,
                        .failures = failures_};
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

  void on_reply(const Operation& operation, const Reply& reply, const WorkloadOptions& options,
                CanaryStats& stats, base::Instant now) {
    ASSERT(key_.has_value());
    --in_flight_;
    next_.reset();
    KeyTracker& tracker = key_->tracker;
    const bool is_write = operation.action == Action::kWrite;
    has_failed_ = reply.known != EventOutcome::kSucceeded;
    if (has_failed_) failures_ = operation.failures + 1;  // two at a time count once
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
      failures_ = 0;
    }
    if (operation.key.shape == KeyType::kRegister && !is_write && !has_failed_ &&
        !was_concurrent_ && tracker.takes_writes()) {
      next_ = Action::kWrite;
    }
  }

 private:
  Action choose(base::Random& random) const {
    ASSERT(key_.has_value());
    if (!key_->tracker.takes_writes()) return Action::kRead;
    if (next_) return *next_;
    if (key_->key.shape == KeyType::kRegister) return Action::kRead;
    return owes_write_ || random.below(3) != 0 ? Action::kWrite : Action::kRead;
  }

  std::optional<TrackedKey> key_;
  std::optional<Action> next_;
  std::optional<base::Instant> waiting_since_;
  uint32_t in_flight_ = 0;
  uint32_t failures_ = 0;  ///< since `waiting_since_`
  bool is_retrying_ = false;
  bool was_concurrent_ = false;  ///< the last commands ran at the same time
  bool has_failed_ = false;      ///< the last command did not succeed
  bool owes_write_ = false;      ///< the last write did not succeed
};

Workload::Workload(WorkloadOptions options, uint64_t seed, base::Instant now, int64_t now_ms)
    : options_(std::move(options)),
      random_(seed),
      stats_(now, now_ms),
      clients_(clients_for(options_.node_count)),
      verifier_(options_, stats_, clients_.size()),
      interval_(interval_for(options_)),
      next_turn_(now) {
  base::append_number(options_.key_prefix, random_.next() >> 24, 36);
}

Workload::~Workload() = default;

Key Workload::make_key(uint32_t client) {
  constexpr auto kWords = std::to_array({":register:", ":counter:", ":set:"});
  const uint32_t node_count = std::max(options_.node_count, 1u);
  // The clients of one node begin with different key types.
  const size_t shapes = kWords.size() - (options_.only_strings ? 1 : 0);
  const uint64_t shape = keys_made_ < clients_.size() ? (client + client / node_count) % shapes
                                                      : random_.below(shapes);
  Key key{++keys_made_, {}, static_cast<KeyType>(shape)};
  const std::string stem = options_.key_prefix + kWords[shape] + std::to_string(key.number) + ":";
  // A node without keys, or with very few, cannot be hit. Then any key will do.
  for (uint32_t tries = 0; tries < 30 * node_count + 1000; ++tries) {
    key.name = stem;
    base::append_number(key.name, random_.next() >> 40, 36);
    if (!options_.node_of || options_.node_of(key.name) == client % node_count) break;
  }
  return key;
}

void Workload::close_key(uint32_t client, base::Instant now) {
  if (auto closed = clients_[client].close()) verifier_.add(std::move(*closed), client, now);
}

Operation Workload::operation_of(uint32_t client, bool is_retry, base::Instant now) {
  CanaryClient& one = clients_[client];
  if (one.is_idle() && one.needs_key(options_, now)) {
    close_key(client, now);
    Key key = make_key(client);
    KeyTracker tracker(key.shape, options_.is_cache);
    one.open({std::move(key), now, std::move(tracker)});
  }
  Operation operation = one.next(is_retry, options_, random_, now);
  operation.client = client;
  if (one.has_follow_up()) follow_ups_.push_back(client);
  return operation;
}

std::optional<Operation> Workload::retry(base::Instant now) {
  while (!retries_.empty() && retries_.front().first <= now) {
    const uint32_t client = retries_.front().second;
    retries_.pop_front();
    if (clients_[client].is_idle() && clients_[client].waiting_since())
      return operation_of(client, true, now);
  }
  return std::nullopt;
}

std::optional<Operation> Workload::choose(base::Instant now) {
  while (!follow_ups_.empty()) {
    const uint32_t client = follow_ups_.front();
    follow_ups_.pop_front();
    if (clients_[client].has_follow_up()) return operation_of(client, false, now);
  }
  if (now < next_turn_) return std::nullopt;
  if (finished_ != base::kNever) return verifier_.next(now);
  ++turns_;
  if (auto operation = turns_ % 2 == 1 ? retry(now) : std::nullopt) return operation;
  if (auto operation = turns_ % 4 == 0 ? verifier_.next(now) : std::nullopt) return operation;
  for (size_t tried = 0; tried < clients_.size(); ++tried) {
    const auto client = static_cast<uint32_t>(next_client_++ % clients_.size());
    if (clients_[client].is_idle()) return operation_of(client, false, now);
  }
  return std::nullopt;
}

std::optional<Operation> Workload::next(base::Instant now) {
  std::optional<Operation> operation = choose(now);
  if (!operation) return operation;
  const bool is_two =
      operation->action == Action::kWrite && operation->key.shape != KeyType::kRegister;
  next_turn_ = std::max(next_turn_, now - kSlack) + (is_two ? 2 : 1) * interval_;
  return operation;
}

base::Instant Workload::next_deadline(base::Instant now) const {
  return next_turn_ > now ? next_turn_ : now + kRetryAfter;
}

void Workload::on_reply(const Operation& operation, const Reply& reply, base::Instant now) {
  if (operation.is_check) return verifier_.on_reply(operation, reply, now);
  CanaryClient& client = clients_[operation.client];
  client.on_reply(operation, reply, options_, stats_, now);
  if (!client.is_idle()) return;
  if (finished_ != base::kNever) return close_key(operation.client, now);
  if (client.has_follow_up()) {
    follow_ups_.push_back(operation.client);
  } else if (client.waiting_since() && std::ranges::none_of(retries_, [&](auto one) {
               return one.second == operation.client;
             })) {
    retries_.emplace_back(now + kRetryAfter, operation.client);
  }
}

void Workload::finish(base::Duration timeout, base::Instant now) {
  finished_ = now;
  timeout_ = timeout;
  interval_ = std::min(interval_, kLastChecksInterval);
  next_turn_ = now;
  follow_ups_.clear();
  verifier_.finish(now);
  for (uint32_t client = 0; client < clients_.size(); ++client) {
    if (clients_[client].is_idle()) close_key(client, now);
  }
}

bool Workload::is_over(base::Instant now) const {
  if (finished_ == base::kNever || !std::ranges::all_of(clients_, &CanaryClient::is_idle))
    return false;
  return verifier_.empty() ||
         (now - finished_ >= timeout_ && now - verifier_.last_progress() > 2 * kProofTime);
}

drill::CanaryResults Workload::results(bool is_final, base::Instant now) const {
  Verdicts verdicts = verifier_.verdicts(is_final);
  for (const CanaryClient& client : clients_) {
    if (const auto& key = client.key()) verdicts.add(*key, !is_final, options_, stats_);
  }
  drill::CanaryResults results = verdicts.results();
  results.checks_linearizability = options_.checks_linearizability;
  stats_.add_to(results);
  for (const CanaryClient& client : clients_) {
    const std::optional<base::Instant> since = client.waiting_since();
    if (!since || std::min(now, finished_) - *since <= results.longest_pause) continue;
    results.longest_pause = std::min(now, finished_) - *since;
    results.longest_pause_began_ms = stats_.wall_ms(*since);
  }
  return results;
}

}  // namespace quorate::canary
