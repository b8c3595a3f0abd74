// Configuration: the members and voters of the group, and the rules for changing them.
//
// Voters change by joint consensus (§4.3), not one server at a time (§4.1). Why:
//  - Replacing a dead member is one decision. One at a time, three voters with one dead would pass
//    through four voters (majority three) or two (majority two), and tolerate no further failure.
//  - Every change of voters takes the same path, C_old → C_old,new → C_new, so one path is tested.
//  - Single-server changes have a known flaw (raft-dev, July 2015): two leaders can each have an
//    uncommitted change, with majorities that do not intersect. The flaw cannot arise here, because
//    C_old,new also needs a majority of C_old. The remedy is kept anyway: a leader makes one change
//    at a time, and only after committing an entry of its own term.
// Learners do not vote (§4.2.1), so a change that affects only learners takes a single entry.
//
// As in the paper, a configuration takes effect as soon as it is in a member's log, committed or
// not. A configuration includes the addresses, so restarted members find each other in their logs.
#pragma once

#include <map>
#include <string>
#include <variant>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/raft/ids.h"

namespace quorate::raft {

inline constexpr size_t kMaxVoters = 15;
inline constexpr size_t kMaxMembers = 64;
inline constexpr size_t kMaxAddressBytes = 512;

struct Learner {
  MemberId id{};
  bool joining = false;  ///< the leader promotes this learner once it has caught up

  bool operator==(const Learner&) const = default;
};

struct Configuration {
  std::vector<MemberId> voters;               ///< ascending; C_new while joint
  std::vector<MemberId> old_voters;           ///< ascending; C_old while joint, otherwise empty
  std::vector<Learner> learners;              ///< ascending
  std::map<MemberId, std::string> addresses;  ///< exactly one per member; opaque to Raft

  bool joint() const { return !old_voters.empty(); }
  /// Returns true if `id` votes in C_new, or in C_old during the joint phase.
  bool is_voter(MemberId id) const;
  const Learner* find_learner(MemberId id) const;
  bool contains(MemberId id) const { return addresses.contains(id); }
  std::vector<MemberId> members() const;  ///< voters and learners, ascending

  bool operator==(const Configuration&) const = default;
};

// One step of a change; the steps of one change take effect together.
struct AddLearner {
  MemberId id{};
  std::string address;
  bool joining = false;
};
struct Promote {  ///< a learner becomes a voter
  MemberId id{};
};
struct Remove {  ///< a voter or a learner leaves the group
  MemberId id{};
};
/// The order of the alternatives is part of the encoding: add new alternatives at the end.
using Change = std::vector<std::variant<AddLearner, Promote, Remove>>;

enum class ChangeError : uint8_t {
  kEmpty,          ///< nothing would change
  kJoint,          ///< a change of voters is under way
  kAlreadyMember,  ///< AddLearner of a member
  kNotLearner,     ///< Promote names an id that is not a learner
  kNotMember,      ///< Remove names an id that is not a member
  kNoVoter,        ///< no voter would be left
  kTooMany,        ///< more than kMaxVoters or kMaxMembers
  kBadAddress,     ///< longer than kMaxAddressBytes
};

/// Returns the next configuration, which is joint if the voters change.
base::Result<Configuration, ChangeError> enter(const Configuration& from, const Change& change);

/// Returns C_new of a joint configuration. REQUIRES: from.joint().
Configuration leave_joint(const Configuration& from);

/// Returns true if the functions above could have produced `configuration`. Used by the decoder.
bool valid(const Configuration& configuration);

}  // namespace quorate::raft
