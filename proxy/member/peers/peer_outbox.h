// PeerOutbox: chooses the link for each outgoing message and queues the message there. Never opens
// or removes a link. PeerPort::flush() writes the queues.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "consensus/group/output.h"
#include "proxy/member/forwarder.h"
#include "proxy/member/peers/dialed_members.h"
#include "proxy/member/peers/peer_links.h"

namespace quorate::member {

class PeerOutbox {
 public:
  using OnMemberLost = std::function<void(raft::MemberId member)>;

  /// All arguments must outlive the outbox. `on_member_lost` may be empty.
  PeerOutbox(PeerLinks& links, const DialedMembers& members, const OnMemberLost& on_member_lost)
      : links_(links), members_(members), on_member_lost_(on_member_lost) {}

  /// The message may be lost; on_member_lost or take_undelivered() reports a loss.
  void send_to_member(raft::MemberId to, std::string_view bytes);
  /// Returns kOnItsWay if the forward is queued; any other result means "certainly not sent". A
  /// queued forward arrives whole, possibly out of order, and ends in a reply or in on_member_lost.
  /// A forward never causes the connection to close.
  Delivery forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more);
  /// Returns false if the connection is gone or the reply is too long. Otherwise queues the reply.
  bool reply_forward(uint64_t reply_to, std::string_view bytes, Pieces more);
  /// Returns false if so many replies wait on the connection that new requests must be refused.
  bool takes_replies(uint64_t reply_to) const;
  /// The messages arrive in order, or the connection closes.
  void send_to_observer(group::ConnectionId to, std::string_view bytes);
  void send_to_voter(std::string_view bytes);
  /// Sends the response to a request at once, unless the link is gone.
  void answer(uint64_t id, const std::string& text);

  /// Returns the members whose messages were dropped since the last call, as there was no link.
  std::set<raft::MemberId> take_undelivered() { return std::exchange(undelivered_, {}); }

 private:
  PeerLink* link_to(raft::MemberId member) const;

  PeerLinks& links_;
  const DialedMembers& members_;
  const OnMemberLost& on_member_lost_;
  std::set<raft::MemberId> undelivered_;
};

}  // namespace quorate::member
