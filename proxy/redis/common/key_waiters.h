// KeyWaiters: the sessions whose blocking command (session.blocked) has found nothing, and sleeps
// until its next round. No server blocks for such a command. The command wakes:
//
// - when a check finds one of its keys (blocking/key_poller.h);
// - when this worker has written to one of its keys in a quorum pool;
// - at the client's timeout;
// - after a pause, if checks cannot serve it: it reads streams, or has too many or too long keys.
//   A reader of streams sleeps on while its streams are unchanged (unchanged_keys.h).
//
// Only commands with a similar number of keys share their checks, so that a huge command does not
// slow the checks of a small one. limits::kWaitedKeys bounds the keys of all commands.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/common/unchanged_keys.h"
#include "proxy/redis/common/waited_keys.h"

namespace quorate::redis {

class KeyWaiters final : public Receiver {
 public:
  /// The commands that share one WaitedKeys.
  struct Group {
    static constexpr uint8_t kStreams = UINT8_MAX;  ///< the size class that no check wakes

    cluster::PoolId pool{};
    uint16_t database = 0;
    uint8_t size_class = 0;

    auto operator<=>(const Group&) const = default;  // NOLINT(modernize-use-nullptr)
  };

  explicit KeyWaiters(Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  /// Ends a round that found nothing, and lets the command sleep.
  void sleep(Session& session);
  /// Lets the command sleep for a pause in the middle of a round.
  void pause(Session& session);
  /// Schedules the session at `at`. Its keys are not checked.
  void sleep_until(Session& session, base::Instant at) {
    set_alarm(session, waiters_[session.id.place], at);
  }
  /// Forgets the session's command, which has ended.
  void remove(const Session& session);

  bool empty() const { return places_ == 0; }
  bool contains(cluster::PoolId pool, std::string_view key) const;
  /// Wakes the sessions that may get something from the written key.
  void on_written(cluster::PoolId pool, std::string_view key);

  UnchangedKeys& unchanged() { return unchanged_; }
  /// Calls visit(group, keys) for each WaitedKeys that has keys.
  template <class Visit>
  void for_each_waited(Visit&& visit) {
    for (auto& [group, keys] : groups_) {
      if (!keys.empty()) visit(group, keys);
    }
  }
  /// Takes the result of a check that WaitedKeys::take_due() has asked for.
  void on_checked(const Group& group, std::string_view key, bool may_exist);

  void on_time() override;
  void on_session_end(Session& session) override { remove(session); }

 private:
  using Alarms = std::multimap<base::Instant, base::SlabId>;
  struct Waiter {
    WaitedKeys* keys = nullptr;  ///< nullptr if the command has no places
    bool is_checked = false;
    bool has_ended_round = false;  ///< the alarm does not end a pause in the middle of a round
    std::vector<WaitedKeys::Place> places;
    std::optional<WaitedKeys::Place> woken_by;
    std::optional<Alarms::iterator> alarm;
    base::Instant round_began{};  ///< of the last round that followed a pause
  };

  void take_places(const Session& session, Waiter& waiter);
  void set_alarm(Session& session, Waiter& waiter, base::Instant at);
  void end_round(Waiter& waiter, bool ends_command);
  base::Instant end_of_pause(const Session& session) const;
  /// Returns true if a round would find what the last one has found: nothing.
  bool is_needless(const Session& session, const Waiter& waiter) const;
  bool wake(const WaitedKeys::Place& place);

  Core& relay_;
  std::map<Group, WaitedKeys> groups_;
  std::unordered_map<uint32_t, Waiter> waiters_;  // by the place of the session's id
  Alarms alarms_;
  UnchangedKeys unchanged_;
  size_t places_ = 0;
};

}  // namespace quorate::redis
