#include "proxy/member/forward_router.h"

#include <utility>

namespace quorate::member {

namespace {

constexpr int kLinkBits = 48;

}  // namespace

void ForwardRouter::on_new_voter() {
  ++voters_started_;
  unanswered_ = 0;
}

uint64_t ForwardRouter::on_received(uint64_t link) {
  ++unanswered_;
  return uint64_t{voters_started_} << kLinkBits | link;
}

Delivery ForwardRouter::forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) {
  Part& part = is_through_observer_ ? parts_.observer : parts_.front();
  const Delivery delivery = part.member->forward_to_member(to, bytes, std::move(more));
  if (delivery == Delivery::kOnItsWay) ++part.forwards;
  return delivery;
}

uint64_t ForwardRouter::link_of(uint64_t reply_to) const {
  const bool is_current = parts_.voter.runs() && reply_to >> kLinkBits == voters_started_;
  return is_current ? reply_to & ((uint64_t{1} << kLinkBits) - 1) : 0;
}

bool ForwardRouter::reply_forward(uint64_t reply_to, std::string_view bytes, Pieces more) {
  const uint64_t link = link_of(reply_to);
  if (link == 0) return false;
  --unanswered_;
  return parts_.voter.member->reply_forward(link, bytes, std::move(more));
}

bool ForwardRouter::takes_replies(uint64_t reply_to) const {
  const uint64_t link = link_of(reply_to);
  return link == 0 || parts_.voter.member->takes_replies(link);
}

bool ForwardRouter::is_restricted(uint64_t reply_to) const {
  const uint64_t link = link_of(reply_to);
  return link == 0 || parts_.voter.member->is_restricted(link);
}

const char* ForwardRouter::refusal_for_forward(uint64_t reply_to, const std::string& pool) {
  const uint64_t link = link_of(reply_to);
  return link == 0 ? "the connection is gone"
                   : parts_.voter.member->refusal_for_forward(link, pool);
}

void ForwardRouter::flush_forwards() {
  for (const Part* part : {&parts_.voter, &parts_.observer}) {
    if (part->runs()) part->member->flush_forwards();
  }
}

}  // namespace quorate::member
