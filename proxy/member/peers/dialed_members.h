// DialedMembers: the members to which the peer port keeps a connection, with the backoff between
// connection attempts. Opens no sockets: PeerPort dials and reports the results.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/base/time.h"
#include "consensus/raft/ids.h"

namespace quorate::member {

class DialedMembers {
 public:
  explicit DialedMembers(uint64_t seed) : random_(seed) {}

  /// Returns false if the member is already known.
  bool add(raft::MemberId member, const std::string& address);
  /// Returns true if the member is known and has no link: the caller dials it now. Notes a reason
  /// to believe that the member is alive.
  bool expect(raft::MemberId member, base::Instant now);
  /// Returns true for a moment after expect(), unless a later connection attempt has failed.
  bool is_expected(raft::MemberId member, base::Instant now) const;
  /// Returns the link ids of the removed members. Removes each member that is not in `addresses`
  /// or has another address there.
  std::vector<uint64_t> keep_only(const std::map<raft::MemberId, std::string>& addresses);
  void clear() { members_.clear(); }

  const std::string& address_of(raft::MemberId member) const { return members_.at(member).address; }
  /// Returns 0 if the member is unknown or has no link.
  uint64_t link_of(raft::MemberId member) const {
    const auto found = members_.find(member);
    return found == members_.end() ? 0 : found->second.link;
  }
  /// Returns the members that have no link and whose backoff is over.
  std::vector<raft::MemberId> due(base::Instant now) const;
  bool has_tried_all() const;
  std::map<raft::MemberId, std::string> problems() const;

  void on_dialing(raft::MemberId member, uint64_t link) { members_.at(member).link = link; }
  /// Returns false if the member is unknown. Resets the backoff.
  bool on_established(raft::MemberId member);
  /// Makes the members without a link due at once.
  void forget_backoffs();
  /// Returns true if the reason has changed. Schedules the next attempt.
  bool on_lost(raft::MemberId member, const std::string& why, base::Instant now);

 private:
  static constexpr base::Duration kBackoff = std::chrono::milliseconds(50);
  static constexpr base::Duration kBackoffMax = std::chrono::seconds(1);
  static constexpr base::Duration kExpectation = std::chrono::seconds(2);

  struct Dialed {
    std::string address;
    uint64_t link = 0;  ///< 0 while there is no link
    base::Instant next_try{};
    base::Instant expected_until{};
    uint64_t older_link = 0;  ///< an attempt from before expect(); its failure proves nothing
    bool is_established = false;
    base::Duration backoff = kBackoff;
    bool tried = false;   ///< true once a connection attempt has succeeded or failed
    std::string problem;  ///< why there is no connection, or empty
  };

  base::Random random_;
  std::map<raft::MemberId, Dialed> members_;
};

}  // namespace quorate::member
