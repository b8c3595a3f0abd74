// StoredIndexes: how much of the committed log each member has had on its disk.
//
// A committed entry never leaves a disk. So a member that starts with a shorter log than it has had
// was set back, and may have forgotten votes. Only the other members can tell it that. They flood
// this table with the link states, and save it for their next start. The class is pure.
#pragma once

#include <map>
#include <vector>

#include "consensus/group/messages.h"

namespace quorate::group {

class StoredIndexes {
 public:
  /// Keeps the two highest runs of each member, because one of them may be its present run.
  void add(const Stored& stored);
  void keep_only(const raft::Configuration& configuration);
  std::vector<Stored> all() const;

 private:
  std::map<MemberId, std::vector<Stored>> runs_;  ///< the highest index first
};

}  // namespace quorate::group
