// LoginFailures: the recent failed logins on all workers. Workers use it to bound password
// guessing (logins.h), and the control thread logs its reports.
//
// The class is thread-safe. Only add() and take_reports() take the lock. The table has a fixed
// size, so two sources can share a counter.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::relay {

class LoginFailures {
 public:
  /// The failures in one pool since its last report. `client` and `user` describe the last failure.
  struct Report {
    std::string pool;
    std::string client;
    std::string user;
    uint64_t count = 1;
  };

  /// Records a failure. `source` is a hash of the pool, the client's host and the user. Only a
  /// guess, which is a new password, delays the next check. `rate` is wrong_password_rate.
  void add(uint64_t source, bool is_guess, uint32_t rate, Report failure, base::Instant now);
  /// Returns the time from which the next password of `source` may be checked. After a burst of
  /// `rate` guesses, each guess puts that time off by 1 / `rate` seconds.
  base::Instant next_check(uint64_t source) const;
  /// Returns the reports that are due: for each pool at most one in ten seconds.
  std::vector<Report> take_reports(base::Instant now);

 private:
  struct Unreported {
    Report report{.count = 0};
    base::Instant due{};
  };

  // A leaky bucket for each source: the time when its failures are forgotten.
  std::array<std::atomic<base::Instant>, 4096> forgotten_at_{};
  std::mutex mutex_;
  std::map<std::string, Unreported> pools_;
};

}  // namespace quorate::relay
