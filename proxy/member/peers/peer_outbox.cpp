#include "proxy/member/peers/peer_outbox.h"

#include <utility>

#include "consensus/base/limits.h"
#include "proxy/common/clock.h"

namespace quorate::member {

PeerLink* PeerOutbox::link_to(raft::MemberId member) const {
  PeerLink* dialed = links_.find(members_.link_of(member));
  if (dialed != nullptr && dialed->established()) return dialed;
  // A newly added member has no addresses yet, so it replies on incoming connections.
  return links_.incoming_from(member);
}

void PeerOutbox::send_to_member(raft::MemberId to, std::string_view bytes) {
  PeerLink* link = link_to(to);
  if (link == nullptr) {
    undelivered_.insert(to);
    return;
  }
  if (link->send(peer::FrameKind::kMember, bytes) == peer::SendResult::kDropped &&
      on_member_lost_) {
    on_member_lost_(to);
  }
}

Delivery PeerOutbox::forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) {
  PeerLink* link = links_.find(members_.link_of(to));
  if (link == nullptr || !link->established()) {
    return members_.is_expected(to, common::monotonic_now()) ? Delivery::kNotYet
                                                             : Delivery::kNobody;
  }
  const peer::Connection& connection = *link->connection();
  const bool has_room = more.empty() ? connection.has_room(bytes.size())
                                     : connection.waiting_bytes() < limits::kForwardsWaiting;
  const bool sent =
      has_room && link->send_in_turn(peer::FrameKind::kForward, bytes, std::move(more));
  return sent ? Delivery::kOnItsWay : Delivery::kNoRoom;
}

bool PeerOutbox::reply_forward(uint64_t reply_to, std::string_view bytes, Pieces more) {
  PeerLink* link = links_.find(reply_to);
  if (link == nullptr || !link->established()) return false;
  return link->send_in_turn(peer::FrameKind::kForwardReply, bytes, std::move(more));
}

bool PeerOutbox::takes_replies(uint64_t reply_to) const {
  const PeerLink* link = links_.find(reply_to);
  return link == nullptr || link->connection() == nullptr ||
         link->connection()->waiting_bytes() < limits::kRepliesWaiting;
}

void PeerOutbox::send_to_observer(group::ConnectionId to, std::string_view bytes) {
  PeerLink* link = links_.find(group::number(to));
  if (link != nullptr && link->connection() != nullptr) link->send(peer::FrameKind::kFollow, bytes);
}

void PeerOutbox::send_to_voter(std::string_view bytes) {
  PeerLink* link = links_.to_voter();
  if (link == nullptr || !link->established()) return;
  link->send(peer::FrameKind::kFollow, bytes);
}

void PeerOutbox::answer(uint64_t id, const std::string& text) {
  PeerLink* link = links_.find(id);
  if (link == nullptr || !link->established()) return;
  link->send(peer::FrameKind::kResponse, text);
  link->write();
}

}  // namespace quorate::member
