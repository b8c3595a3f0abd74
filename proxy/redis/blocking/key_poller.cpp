#include "proxy/redis/blocking/key_poller.h"

#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace quorate::redis {

namespace {

/// Returns the pause that the check of one key earns. The pause is several times the work of the
/// proxy and the servers, so that checks never take more than a small part of a core.
base::Duration pause_per_key(const PoolPlan& pool) {
  if (pool.is_quorum()) return std::chrono::microseconds(200);
  return std::chrono::microseconds(pool.by_slot ? 50 : 20);
}

}  // namespace

void KeyPoller::on_time() { waiters_.for_each_waited(std::bind_front(&KeyPoller::check, this)); }

void KeyPoller::check(const KeyWaiters::Group& group, WaitedKeys& waited) {
  const base::Duration cost = pause_per_key(*relay_.pools[group.pool].plan);
  const base::Instant now = relay_.turn.now();
  const UnchangedKeys& unchanged = waiters_.unchanged();
  std::vector<KeyChecks::Key> keys;
  for (std::string& key : waited.take_due(now, cost)) {
    const auto state = unchanged.find(group.pool, key, now);
    if (group.size_class == KeyWaiters::Group::kStreams ? unchanged.may_begin(group.pool, key, now)
                                                        : !state || state->exists) {
      keys.push_back({.name = std::move(key)});
    } else {
      waiters_.on_checked(group, key, false);
    }
  }
  relay_.turn.wake_at(waited.next_check());
  checks_.ask(
      {.asker = this, .pool = group.pool, .database = group.database, .number = group.size_class},
      std::move(keys));
}

void KeyPoller::on_checked(const KeyChecks::Question& question, const KeyChecks::Key& key,
                           bool may_exist) {
  const bool is_stream = question.number == KeyWaiters::Group::kStreams;
  if (is_stream || (key.found && !may_exist))
    tracking_.track_waited(question.pool, key.name, key.found);
  waiters_.on_checked({.pool = question.pool,
                       .database = question.database,
                       .size_class = static_cast<uint8_t>(question.number)},
                      key.name, may_exist && !is_stream);
}

}  // namespace quorate::redis
