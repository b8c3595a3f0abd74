// Founding: decides whether a member with `bootstrap` and an empty data_dir founds a cluster, or
// joins one under a new id. Pure. Called by Voter. docs/internals/cluster.md has the argument.
//
// The member asks all other founders, round after round. Each empty data_dir has a random disk id.
//
//   a member has a log, and was founded with this disk id    found: take the founder's id
//   a member has a log                                       join
//   two rounds in a row show the same empty disks            found, unless a server has a mark
//   anything else                                            wait
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/base/error.h"
#include "consensus/base/result.h"

namespace quorate::member {

/// The disk id of each founder, by its name.
using FounderDisks = std::map<std::string, uint64_t>;

/// What a member tells a founder that asks.
struct FounderState {
  std::string name{};
  bool has_log = false;
  FounderDisks founded_with{};  ///< empty unless this member has founded its cluster
  uint64_t disk = 0;            ///< 0 unless the member has `bootstrap` and no log
  bool has_searched = false;    ///< the member has asked its servers for their marks
  std::string mark{};           ///< MarkSearch::found
  bool ignores_marks = false;   ///< an operator has said that the marks' cluster is lost
};

class Founding {
 public:
  struct Decision {
    FounderDisks found_with{};                ///< not empty if the member takes its founder's id
    std::vector<std::string> join_through{};  ///< the addresses of members with a log
    std::optional<base::Error> problem{};     ///< why the member waits
  };

  /// `others` has the name of each other founder, by its address.
  explicit Founding(std::map<std::string, std::string> others) : asked_(std::move(others)) {}

  /// A member of some cluster has called from this address. It is asked too from now on.
  void on_caller(const std::string& address);
  /// Returns the addresses to ask. REQUIRES: !is_asking().
  std::vector<std::string> begin_round();
  void on_answer(const std::string& address, base::Result<FounderState, std::string> answer);
  bool is_asking() const { return !open_.empty(); }
  /// REQUIRES: one call for each round, when !is_asking().
  Decision end_round(const FounderState& own);

 private:
  std::map<std::string, std::string> asked_;  ///< a caller has no name
  std::set<std::string> open_;
  std::map<std::string, base::Result<FounderState, std::string>> answers_;
  FounderDisks last_round_;  ///< empty unless all founders had empty disks in that round
};

}  // namespace quorate::member
