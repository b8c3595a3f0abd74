#include "proxy/member/peers/member_addresses.h"

#include <chrono>
#include <utility>

namespace quorate::member {

MemberAddresses::MemberAddresses(const config::ClusterSettings& settings) {
  for (const config::BootstrapMember& one : settings.bootstrap) {
    if (one.name != settings.member) in_file_.insert(one.address.text());
  }
  for (const config::Address& one : settings.join) in_file_.insert(one.text());
  in_file_.erase(settings.own_address()->text());
}

void MemberAddresses::on_peers(ByMember peers) {
  for (auto& [id, address] : peers) {
    if (dialed_.contains(id)) address = dialed_.at(id);
  }
  dialed_ = std::move(peers);
  std::erase_if(heard_, [this](const auto& one) { return !dialed_.contains(one.first); });
}

void MemberAddresses::on_hello(raft::MemberId from, const std::string& address) {
  if (dialed_.contains(from)) heard_[from] = address;
}

void MemberAddresses::on_map(const cluster::ClusterMap& before, const cluster::ClusterMap& map) {
  for (const auto& [id, member] : map.members) {
    const auto former = before.members.find(id);
    if (former != before.members.end() && former->second.address != member.address)
      heard_.erase(id);
  }
}

void MemberAddresses::on_unreached(const ByMember& unreached, const cluster::ClusterMap& map) {
  for (const auto& [id, why] : unreached) {
    const auto agreed = map.members.find(id);
    if (heard_.contains(id)) {
      dialed_[id] = heard_.at(id);
    } else if (agreed != map.members.end() && !agreed->second.address.empty()) {
      dialed_[id] = agreed->second.address;
    }
  }
}

std::set<std::string> MemberAddresses::take_search(const ByMember& unreached, base::Instant now) {
  if (now < next_search_) return {};
  next_search_ = now + std::chrono::seconds(1);
  std::set<std::string> addresses = in_file_;
  for (const auto& [id, address] : dialed_) {
    if (!unreached.contains(id)) addresses.erase(address);
  }
  return addresses;
}

}  // namespace quorate::member
