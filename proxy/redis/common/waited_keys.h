// WaitedKeys: keys that sleeping commands wait for, each with its queue of sessions. The class
// decides when the keys are checked, and which sessions a key that exists wakes. It sends nothing.
//
// A key is checked once, however many sessions wait for it. A key that exists wakes one session.
// When that session has ended its command, the key is checked again at once, and wakes twice as
// many. So one element disturbs one client, and a thousand elements need only a few steps.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/slab.h"
#include "consensus/base/time.h"

namespace quorate::redis {

class WaitedKeys {
  struct Key {
    std::list<base::SlabId> sessions;
    bool is_asked = false;     ///< a check is in flight
    uint32_t to_wake = 1;      ///< the sessions that the next check may wake
    uint32_t awake = 0;        ///< the sessions that this key has woken, until their rounds end
    base::Instant woken_at{};  ///< when the last of them was woken
  };
  using Keys = std::map<std::string, Key, std::less<>>;

 public:
  /// One session's place in the queue of one key.
  struct Place {
    Keys::iterator key;
    std::list<base::SlabId>::iterator session;
  };
  /// Returns false if the session is not asleep. Otherwise wakes it, and keeps `place` for
  /// end_round().
  using Wake = std::function<bool(const Place& place)>;

  Place add(std::string_view key, base::SlabId session, base::Instant now);
  /// REQUIRES: end_round() has followed each wake of `place`.
  void remove(const Place& place);
  bool empty() const { return keys_.empty(); }
  bool contains(std::string_view key) const { return keys_.contains(key); }

  /// Wakes up to `max` sessions that wait for `key`, and moves them to the end of its queue.
  void wake(std::string_view key, size_t max, base::Instant now, const Wake& wake_one);
  /// Notes that the round of a woken session has ended. `has_popped` makes the key due again.
  void end_round(const Place& place, bool has_popped, base::Instant now);

  /// Returns the time at which take_due() has keys again. REQUIRES: !empty().
  base::Instant next_check() const;
  /// Returns the keys to check now. on_checked() must follow for each key. The next checks
  /// wait `cost` for each of these keys.
  std::vector<std::string> take_due(base::Instant now, base::Duration cost);
  void on_checked(std::string_view key, bool may_exist, base::Instant now, const Wake& wake_one);
  /// Returns true if the last pop is so recent that it still shortens the pauses.
  bool is_busy(base::Instant now) const;

 private:
  base::Instant next_sweep() const;

  Keys keys_;
  size_t places_ = 0;
  std::vector<std::string> to_repeat_;  // keys that may have more elements
  std::string cursor_;                  // a sweep in several parts continues at this key
  base::Instant sweep_began_{};
  base::Instant rests_until_{};
  base::Instant busy_until_{};
};

}  // namespace quorate::redis
