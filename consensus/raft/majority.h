// All majority arithmetic: majorities for votes and for stored entries. While a configuration is
// joint, a majority is a majority of C_new and a majority of C_old (§4.3). Learners never count.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

#include "consensus/raft/configuration.h"
#include "consensus/raft/mutation.h"

namespace quorate::raft {

constexpr size_t majority(size_t voters) { return voters / 2 + 1; }

/// Returns true if `has(MemberId)` holds for a majority of `voters`; false if `voters` is empty.
template <class Has>
bool majority_has(const std::vector<MemberId>& voters, Has has) {
  const auto count = static_cast<size_t>(std::count_if(voters.begin(), voters.end(), has));
  return !voters.empty() && count >= majority(voters.size());
}

/// Returns true if `has(MemberId)` holds for a majority of the configuration.
template <class Has>
bool joint_majority_has(const Configuration& configuration, Has has) {
  if (!majority_has(configuration.voters, has)) return false;
  if (!configuration.joint() || mutated(Mutation::kJointByOneMajority)) return true;
  return majority_has(configuration.old_voters, has);
}

/// Returns the largest index that `needed` of `ids` have reached, or 0 if there are too few ids.
/// `match(MemberId)` gives a member's index.
template <class Match>
Index index_reached_by(const std::vector<MemberId>& ids, size_t needed, Match match) {
  if (ids.size() < needed) return 0;
  std::vector<Index> reached;
  reached.reserve(ids.size());
  for (const MemberId id : ids) reached.push_back(match(id));
  const auto place = reached.begin() + static_cast<ptrdiff_t>(needed - 1);
  std::nth_element(reached.begin(), place, reached.end(), std::greater<>());
  return *place;
}

template <class Match>
Index majority_index(const std::vector<MemberId>& voters, Match match) {
  return index_reached_by(voters, majority(voters.size()), match);
}

/// Returns the largest index that a majority of the configuration has reached.
template <class Match>
Index joint_majority_index(const Configuration& configuration, Match match) {
  const std::vector<MemberId>& voters = configuration.voters;
  if (mutated(Mutation::kCountLearners))
    return index_reached_by(configuration.members(), majority(voters.size()), match);
  const Index reached = majority_index(voters, match);
  if (!configuration.joint() || mutated(Mutation::kJointByOneMajority)) return reached;
  return std::min(reached, majority_index(configuration.old_voters, match));
}

}  // namespace quorate::raft
