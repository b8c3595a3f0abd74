// NameHistory: the last answers of DNS for one name. Pure.
//
// An address is there as soon as one answer has it. It is gone only when several answers in a row
// lack it, because a DNS server may send a part of a long list. A failed or empty lookup is no
// answer.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/base/result.h"

namespace quorate::control {

/// The IP addresses of a name as text, or why there are none.
using Lookup = base::Result<std::vector<std::string>, std::string>;

class NameHistory {
 public:
  static constexpr size_t kAnswersToLeave = 3;
  static constexpr size_t kMaxAddresses = 256;

  void on_lookup(const Lookup& lookup);

  bool was_tried() const { return !answers_.empty() || problem_.has_value(); }
  /// Returns the addresses of the last answer, or none.
  std::set<std::string> addresses() const;
  bool is_gone(const std::string& address) const;
  /// Returns why the last lookup was no answer, or nullopt.
  const std::optional<std::string>& problem() const { return problem_; }

 private:
  std::deque<std::set<std::string>> answers_;  ///< the newest is last
  std::optional<std::string> problem_;
};

using NameHistories = std::map<std::string, NameHistory>;  ///< by DNS name

}  // namespace quorate::control
