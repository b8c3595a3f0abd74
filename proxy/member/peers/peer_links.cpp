#include "proxy/member/peers/peer_links.h"

#include <algorithm>
#include <utility>

#include "consensus/base/assert.h"

namespace quorate::member {

PeerLink& PeerLinks::add(PeerLink::Purpose purpose, std::string address, raft::MemberId member) {
  const uint64_t id = ++last_id_;
  auto& link = links_[id];
  link = std::make_unique<PeerLink>(id, purpose, std::move(address), member, to_flush_);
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

std::vector<uint64_t> PeerLinks::established() const {
  std::vector<uint64_t> ids;
  for (const auto& [id, link] : links_) {
    if (link->was_established()) ids.push_back(id);
  }
  return ids;
}

std::vector<uint64_t> PeerLinks::flush() {
  std::vector<uint64_t> failed;
  for (const uint64_t id : to_flush_) {
    PeerLink* link = find(id);
    if (link != nullptr && !link->flush()) failed.push_back(id);
  }
  to_flush_.clear();
  return failed;
}

void PeerLinks::on_time(base::Instant now) {
  for (auto& [id, link] : links_) {
    if (!link->is_observer()) link->on_time(now);
  }
}

base::Instant PeerLinks::next_deadline() const {
  base::Instant next = base::kNever;
  for (const auto& [id, link] : links_) next = std::min(next, link->next_deadline());
  return next;
}

}  // namespace quorate::member
