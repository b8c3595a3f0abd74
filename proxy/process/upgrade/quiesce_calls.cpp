#include "proxy/process/upgrade/quiesce_calls.h"

#include <iterator>
#include <string>
#include <utility>

namespace quorate::process {

namespace {

std::string empty_forward(const relay::ForwardHeader& header) {
  relay::Forward forward;
  forward.header = header;
  std::string bytes;
  relay::encode(forward, bytes);
  return bytes;
}

}  // namespace

std::set<raft::MemberId> other_owners(const cluster::ClusterMap& map, cluster::SessionId own) {
  std::set<raft::MemberId> members;
  for (const auto& [id, session] : map.sessions) {
    if (session.coordinator && id != own) members.insert(session.member);
  }
  return members;
}

void QuiesceCalls::ask(std::set<raft::MemberId> members, quorum::OwnerWork work) {
  asked_ = {.slot = static_cast<uint16_t>(work), .id = membership_.map()->index, .seen = {}};
  awaited_ = members;
  unasked_ = std::move(members);
}

void QuiesceCalls::on_answer(raft::MemberId from, const relay::ForwardHeader& header) {
  if (header == asked_) awaited_.erase(from);
}

void QuiesceCalls::on_question(uint64_t reply_to, const relay::ForwardHeader& header,
                               base::Instant deadline) {
  questions_.erase(reply_to);
  questions_.emplace(reply_to, Question{header, deadline});
}

void QuiesceCalls::step(base::Instant now) {
  if (unasked_.empty() && questions_.empty()) return;
  send_questions();
  for (auto it = questions_.begin(); it != questions_.end();) {
    auto& [reply_to, question] = *it;
    const bool is_answered = can_answer(question);
    if (is_answered)
      membership_.forwarder().reply_forward(reply_to, empty_forward(question.header), {});
    it = is_answered || now >= question.deadline ? questions_.erase(it) : std::next(it);
  }
  membership_.forwarder().flush_forwards();
}

void QuiesceCalls::send_questions() {
  for (const raft::MemberId member : std::exchange(unasked_, {})) {
    switch (membership_.forwarder().forward_to_member(member, empty_forward(asked_), {})) {
      case member::Delivery::kOnItsWay: break;
      case member::Delivery::kNobody: awaited_.erase(member); break;
      case member::Delivery::kNotYet:
      case member::Delivery::kNoRoom: unasked_.insert(member); break;
    }
  }
}

bool QuiesceCalls::can_answer(Question& question) const {
  if (!question.rest && membership_.member_status().applied >= question.header.id) {
    const bool is_about_transactions =
        question.header.slot == static_cast<uint16_t>(quorum::OwnerWork::kTransactions);
    question.rest.emplace(workers_, is_about_transactions ? quorum::OwnerWork::kTransactions
                                                          : quorum::OwnerWork::kSlots);
  }
  return question.rest && question.rest->is_reached();
}

}  // namespace quorate::process
