// VoterAnswers: what an observer has asked its voter, the recent answers, and the readers that
// wait for one. Pure.
//
// A reader that keeps asking waits only once: it then gets the last answer while the next one is on
// its way. So a silent voter does not slow the admin port down.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "proxy/control/fleet/stats_messages.h"

namespace quorate::control {

class VoterAnswers {
 public:
  static constexpr base::Duration kTimeout = std::chrono::milliseconds(700);

  /// Gets "" if there is no recent answer. Must not call this class.
  using Reader = std::function<void(const std::string& body)>;

  /// Returns true if the question must be sent now. Calls `reader` once, now or within kTimeout.
  bool ask(const StatsQuestion& question, Reader reader, base::Instant now);
  void on_answer(StatsAnswer answer, base::Instant now);
  void on_time(base::Instant now);

 private:
  struct Entry {
    base::Instant first_asked{};
    base::Instant asked{};
    base::Instant answered{};
    std::string body{};
    std::vector<Reader> readers{};  ///< not empty until the first answer or kTimeout
  };

  std::map<StatsQuestion, Entry> entries_;
};

}  // namespace quorate::control
