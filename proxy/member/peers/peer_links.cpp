#include "proxy/member/peers/peer_links.h"

#include <utility>

#include "consensus/base/assert.h"

namespace quorate::member {

PeerLink& PeerLinks::add(PeerLink::Purpose purpose, std::string address, raft::MemberId member) {
  const uint64_t id = ++last_id_;
  auto& link = links_[id];
  link = std::make_unique<PeerLink>(id, purpose, std::move(address), member);
  return *link;
}

std::unique_ptr<PeerLink> PeerLinks::remove(uint64_t id) {
  const auto node = links_.extract(id);
  ASSERT(!node.empty());
  return std::move(node.mapped());
}

void PeerLinks::close_all() {
  for (auto& [id, link] : links_) link->close();
  links_.clear();
}

PeerLink* PeerLinks::to_voter() const {
  for (const auto& [id, link] : links_) {
    if (link->purpose() == PeerLink::Purpose::kVoter) return link.get();
  }
  return nullptr;
}

PeerLink* PeerLinks::incoming_from(raft::MemberId member) const {
  for (const auto& [id, link] : links_) {
    if (link->purpose() == PeerLink::Purpose::kIncoming && link->established() &&
        !link->is_observer() && !link->is_drill_link() &&
        link->connection()->remote().member == member) {
      return link.get();
    }
  }
  return nullptr;
}

std::vector<uint64_t> PeerLinks::failed() const {
  std::vector<uint64_t> ids;
  for (const auto& [id, link] : links_) {
    if (link->connection() != nullptr && link->connection()->over()) ids.push_back(id);
  }
  return ids;
}

std::vector<uint64_t> PeerLinks::established() const {
  std::vector<uint64_t> ids;
  for (const auto& [id, link] : links_) {
    if (link->was_established()) ids.push_back(id);
  }
  return ids;
}

void PeerLinks::write_all() {
  for (auto& [id, link] : links_) link->write();
}

void PeerLinks::on_time(base::Instant now) {
  for (auto& [id, link] : links_) {
    link->ask_time(now);
    if (link->connection() != nullptr) link->connection()->on_time(now);
  }
}

}  // namespace quorate::member
