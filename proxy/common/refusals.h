// Refusals: counts and logs the refusals of the admin port or the peer port, by reason. The log
// takes a few lines a second for each reason, so that guessing cannot fill the disk.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <string_view>

#include "consensus/base/time.h"

namespace quorate::common {

class Refusals {
 public:
  /// `event` names the log lines; `reasons` become labels of a metric. All are string literals.
  Refusals(std::string_view event, std::initializer_list<std::string_view> reasons);

  /// REQUIRES: one of the constructor's reasons.
  void add(std::string_view reason, std::string_view from, std::string_view why);
  std::map<std::string_view, uint64_t> counts() const;

 private:
  struct Tally {
    uint64_t total = 0;
    uint64_t in_this_second = 0;
    base::Instant second_ends{};
  };
  std::string_view event_;
  std::map<std::string_view, Tally> tallies_;
};

}  // namespace quorate::common
