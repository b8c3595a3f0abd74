// LinkStates: one member's link-state database, from which it derives its Connectivity.
//
// The flooding follows OSPF (RFC 2328, section 13), without acknowledgments: at each interval, a
// member sends every fresh link state that it has to all other members. Only the origin raises a
// state's sequence number, and a state whose number stops rising expires. The class is pure.
#pragma once

#include <map>
#include <memory>

#include "consensus/group/connectivity.h"
#include "consensus/group/messages.h"
#include "consensus/group/options.h"

namespace quorate::group {

class LinkStates {
 public:
  /// `life` must differ at each start of the process.
  LinkStates(MemberId self, uint64_t life, const Options& options)
      : self_(self), life_(life), election_timeout_(options.raft.election_timeout) {}

  Duration interval() const { return election_timeout_ / 2; }

  /// Notes any message from `member`.
  void on_message(MemberId member, Instant now);
  void on_connection_lost(MemberId member);
  void on_advertisements(MemberId from, const Advertisements& message,
                         const raft::Configuration& configuration, Instant now);
  /// Extends the timeouts by `gap`, a time during which this process was stalled.
  void extend_timeouts(Duration gap);
  /// Multiplies the silence after which a member counts as unreached (local_health.h).
  void set_multiplier(uint32_t multiplier) { multiplier_ = multiplier; }

  /// Completes `own` with the members to which this member has no link, and expires old states.
  /// Returns the message for the other members. Must be called once per interval().
  Advertisements advertise(LinkState own, const raft::Configuration& configuration, Instant now);
  /// Returns true if a recent message shows which program the member runs now.
  bool is_connected(MemberId member, Instant now) const;

  /// Never returns nullptr. The pointer changes only if the table does.
  const std::shared_ptr<const Connectivity>& table() const { return table_; }

 private:
  struct Neighbor {
    Instant heard{};  ///< the last message, or the time since which the member is known
    /// The same for link states. A member sends them only to members that it hears, so they prove
    /// both directions of the link.
    Instant advertised{};
    bool is_connected = false;
  };
  struct Entry {
    Advertisement last;
    Instant sent{};  ///< when its origin has sent it
  };

  Duration dead_interval() const { return 2 * election_timeout_ * multiplier_; }
  bool is_fresh(Instant sent, Instant now) const { return now - sent < 3 * election_timeout_; }
  void publish(Instant now);

  MemberId self_;
  uint64_t life_;
  Duration election_timeout_;
  uint32_t multiplier_ = 1;
  uint64_t sequence_ = 0;
  std::map<MemberId, Neighbor> neighbors_;
  /// An expired entry stays, so that a late copy of it is not taken for news.
  std::map<MemberId, Entry> entries_;
  std::shared_ptr<const Connectivity> table_ = std::make_shared<const Connectivity>();
};

}  // namespace quorate::group
