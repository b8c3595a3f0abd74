#include "proxy/redis/common/key_waiters.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <functional>
#include <string>

namespace quorate::redis {

namespace {

// The pause of a command without checks grows with the blocked clients, which bounds the load.
constexpr std::chrono::milliseconds kShortestPause{50};
constexpr std::chrono::milliseconds kLongestPause{1000};
constexpr std::chrono::milliseconds kPausePerClient{1};

/// Returns 0 for up to 7 keys, 1 for up to 127 keys, 2 for up to 2,047 keys, and so on.
uint8_t size_class_of(size_t keys) { return static_cast<uint8_t>(std::bit_width(keys) / 4); }

}  // namespace

void KeyWaiters::sleep(Session& session) {
  session.blocked->end_round();
  relay_.clients.count_blocked(session, true);
  Waiter& waiter = waiters_[session.id.place];
  end_round(waiter, false);
  waiter.has_ended_round = true;
  if (waiter.keys == nullptr) take_places(session, waiter);
  if (!waiter.is_checked) return set_alarm(session, waiter, end_of_pause(session));
  set_alarm(session, waiter, session.blocked->deadline);
  relay_.turn.wake_at(waiter.keys->next_check());
}

void KeyWaiters::pause(Session& session) {
  Waiter& waiter = waiters_[session.id.place];
  waiter.has_ended_round = false;
  set_alarm(session, waiter, end_of_pause(session));
}

void KeyWaiters::remove(const Session& session) {
  const auto known = waiters_.find(session.id.place);
  if (known == waiters_.end()) return;
  Waiter& waiter = known->second;
  end_round(waiter, true);
  for (const WaitedKeys::Place& place : waiter.places) waiter.keys->remove(place);
  places_ -= waiter.places.size();
  if (waiter.is_checked && !waiter.keys->empty()) relay_.turn.wake_at(waiter.keys->next_check());
  if (waiter.alarm) alarms_.erase(*waiter.alarm);
  waiters_.erase(known);
}

bool KeyWaiters::contains(cluster::PoolId pool, std::string_view key) const {
  return std::ranges::any_of(
      groups_, [&](const auto& one) { return one.first.pool == pool && one.second.contains(key); });
}

void KeyWaiters::on_written(cluster::PoolId pool, std::string_view key) {
  for (auto& [group, keys] : groups_) {
    if (group.pool != pool) continue;
    // Every reader of a stream gets a new entry, but only one client gets an element.
    keys.wake(key, group.size_class == Group::kStreams ? SIZE_MAX : 1, relay_.turn.now(),
              std::bind_front(&KeyWaiters::wake, this));
  }
}

void KeyWaiters::on_checked(const Group& group, std::string_view key, bool may_exist) {
  const auto known = groups_.find(group);
  if (known == groups_.end()) return;
  known->second.on_checked(key, may_exist, relay_.turn.now(),
                           std::bind_front(&KeyWaiters::wake, this));
}

void KeyWaiters::on_time() {
  const base::Instant now = relay_.turn.now();
  while (!alarms_.empty() && alarms_.begin()->first <= now) {
    const base::SlabId id = alarms_.begin()->second;
    alarms_.erase(alarms_.begin());
    Waiter& waiter = waiters_.at(id.place);
    waiter.alarm.reset();
    Session* session = relay_.clients.find_live(id);
    if (session == nullptr) continue;
    if (is_needless(*session, waiter)) {
      set_alarm(*session, waiter, end_of_pause(*session));
    } else {
      if (waiter.has_ended_round && session->blocked->is_asleep) waiter.round_began = now;
      session->blocked->is_asleep = false;
      relay_.clients.schedule(*session);
    }
  }
  if (!alarms_.empty()) relay_.turn.wake_at(alarms_.begin()->first);
  std::erase_if(groups_,
                [now](const auto& one) { return one.second.empty() && !one.second.is_busy(now); });
}

void KeyWaiters::take_places(const Session& session, Waiter& waiter) {
  const session::BlockedCommand& blocked = *session.blocked;
  const size_t count = blocked.keys.size();
  const auto is_long = [](const std::string& key) { return key.size() > limits::kCheckedKeyBytes; };
  if (count > limits::kBlockingArguments || places_ + count > limits::kWaitedKeys ||
      std::ranges::any_of(blocked.keys, is_long)) {
    return;
  }
  waiter.is_checked = !blocked.reads_streams;
  waiter.keys =
      &groups_[{.pool = session.pool,
                .database = link::database_of(session.database),
                .size_class = waiter.is_checked ? size_class_of(count) : Group::kStreams}];
  waiter.places.reserve(count);
  for (const std::string& key : blocked.keys) {
    waiter.places.push_back(waiter.keys->add(key, session.id, relay_.turn.now()));
  }
  places_ += count;
}

void KeyWaiters::set_alarm(Session& session, Waiter& waiter, base::Instant at) {
  session.blocked->is_asleep = true;
  if (waiter.alarm) alarms_.erase(*waiter.alarm);
  waiter.alarm = alarms_.emplace(at, session.id);
  relay_.turn.wake_at(at);
}

void KeyWaiters::end_round(Waiter& waiter, bool ends_command) {
  // Only a check takes a key from the list of keys to repeat, and no check wakes for a stream.
  const bool has_popped = ends_command && waiter.is_checked;
  if (waiter.woken_by) waiter.keys->end_round(*waiter.woken_by, has_popped, relay_.turn.now());
  waiter.woken_by.reset();
}

base::Instant KeyWaiters::end_of_pause(const Session& session) const {
  const auto waiting = static_cast<int64_t>(relay_.pools[session.listener_pool].counters.blocked);
  const auto length = std::clamp(kPausePerClient * waiting, kShortestPause, kLongestPause);
  return std::min(relay_.turn.now() + length, session.blocked->deadline);
}

bool KeyWaiters::is_needless(const Session& session, const Waiter& waiter) const {
  const session::BlockedCommand& blocked = *session.blocked;
  const base::Instant now = relay_.turn.now();
  const auto is_unchanged = [&](const std::string& key) {
    const auto state = unchanged_.find(session.pool, key, now);
    return state && state->read_at < waiter.round_began;
  };
  return waiter.has_ended_round && blocked.is_asleep && now < blocked.deadline &&
         std::ranges::all_of(blocked.keys, is_unchanged);
}

bool KeyWaiters::wake(const WaitedKeys::Place& place) {
  Session* session = relay_.clients.find_live(*place.session);
  if (session == nullptr || !session->blocked->is_asleep) return false;
  Waiter& waiter = waiters_.at(session->id.place);
  if (waiter.woken_by) return false;  // the woken command pauses in the middle of its round
  waiter.woken_by = place;
  session->blocked->is_asleep = false;
  relay_.clients.schedule(*session);
  return true;
}

}  // namespace quorate::redis
