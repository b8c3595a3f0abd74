#include "proxy/member/peers/dialed_members.h"

#include <algorithm>
#include <utility>

namespace quorate::member {

bool DialedMembers::add(raft::MemberId member, const std::string& address) {
  const auto [entry, fresh] = members_.try_emplace(member);
  if (fresh) entry->second.address = address;
  return fresh;
}

bool DialedMembers::expect(raft::MemberId member, base::Instant now) {
  const auto found = members_.find(member);
  if (found == members_.end()) return false;
  found->second.expected_until = now + kExpectation;
  if (!found->second.is_established) found->second.older_link = found->second.link;
  found->second.backoff = kBackoff;
  return found->second.link == 0;
}

bool DialedMembers::is_expected(raft::MemberId member, base::Instant now) const {
  const auto found = members_.find(member);
  return found != members_.end() && now < found->second.expected_until;
}

std::vector<uint64_t> DialedMembers::keep_only(
    const std::map<raft::MemberId, std::string>& addresses) {
  std::vector<uint64_t> links;
  for (auto it = members_.begin(); it != members_.end();) {
    const auto wanted = addresses.find(it->first);
    if (wanted != addresses.end() && wanted->second == it->second.address) {
      ++it;
      continue;
    }
    if (it->second.link != 0) links.push_back(it->second.link);
    it = members_.erase(it);
  }
  return links;
}

std::vector<raft::MemberId> DialedMembers::due(base::Instant now) const {
  std::vector<raft::MemberId> members;
  for (const auto& [member, dialed] : members_) {
    if (dialed.link == 0 && now >= dialed.next_try) members.push_back(member);
  }
  return members;
}

bool DialedMembers::has_tried_all() const {
  return std::ranges::all_of(members_, [](const auto& one) { return one.second.tried; });
}

bool DialedMembers::on_established(raft::MemberId member) {
  const auto found = members_.find(member);
  if (found == members_.end()) return false;
  found->second.tried = true;
  found->second.is_established = true;
  found->second.older_link = 0;
  found->second.backoff = kBackoff;
  found->second.problem.clear();
  return true;
}

bool DialedMembers::on_lost(raft::MemberId member, const std::string& why, base::Instant now) {
  Dialed& dialed = members_.at(member);
  if (dialed.link != dialed.older_link) dialed.expected_until = {};
  dialed.link = 0;
  dialed.is_established = false;
  dialed.tried = true;
  const int64_t pause = dialed.backoff.count();
  dialed.next_try = now + base::Duration{random_.between(pause / 2, pause)};
  dialed.backoff = std::min(dialed.backoff * 2, kBackoffMax);
  return std::exchange(dialed.problem, why) != why;
}

std::map<raft::MemberId, std::string> DialedMembers::problems() const {
  std::map<raft::MemberId, std::string> found;
  for (const auto& [member, dialed] : members_) {
    if (!dialed.problem.empty()) found[member] = dialed.problem;
  }
  return found;
}

void DialedMembers::forget_backoffs() {
  for (auto& [member, dialed] : members_) {
    dialed.next_try = {};
    dialed.backoff = kBackoff;
  }
}

}  // namespace quorate::member
