// KeyWaiters: the sessions whose blocking pop in a replicated pool found nothing. Such a session
// retries after a delay, or at once when this worker has written to one of its keys.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class KeyWaiters {
 public:
  explicit KeyWaiters(Core& relay) : relay_(relay) {}

  /// Resumes the session's blocked command at `until`, or earlier by wake(). A second call for the
  /// same session and key replaces the first.
  void add(base::SlabId session, std::string_view key, base::Instant until);
  bool empty() const { return by_key_.empty(); }
  bool contains(std::string_view key) const { return by_key_.contains(key); }
  /// Resumes all sessions that wait for `key`.
  void wake(std::string_view key);
  /// Resumes the sessions whose delay is over.
  void on_time();

 private:
  struct Waiter {
    base::SlabId session;
    std::string key;
  };
  using ByTime = std::multimap<base::Instant, Waiter>;

  void resume(base::SlabId id, bool at_once);

  Core& relay_;
  ByTime by_time_;
  std::map<std::string, std::vector<ByTime::iterator>, std::less<>> by_key_;
};

}  // namespace quorate::redis
