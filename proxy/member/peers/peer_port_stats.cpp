// The peer port carries the stats of the fleet on the connections that it has anyway. Stats may be
// lost, and never close a connection.
#include "proxy/member/peers/peer_port.h"

namespace quorate::member {

namespace {

/// With this much in the queue, and the longest stats behind it, Raft still has room.
constexpr size_t kMaxQueuedBeforeStats = size_t{1} << 20;

}  // namespace

std::optional<StatsPeer> PeerPort::stats_peer_of(const PeerLink& link) const {
  if (!link.established() || link.is_drill_link()) return std::nullopt;
  const peer::Hello& remote = link.connection()->remote();
  StatsPeer other{.link = link.id(),
                  .name = remote.name,
                  .role = StatsPeer::Role::kMember,
                  .credential = link.connection()->authenticator().credential()};
  if (link.is_observer()) {
    other.role = StatsPeer::Role::kObserver;
  } else if (link.purpose() == Purpose::kVoter) {
    other.role = StatsPeer::Role::kVoter;
  } else if (raft::number(remote.member) == 0 || raft::number(local_.hello.member) == 0) {
    return std::nullopt;
  }
  return other;
}

std::vector<StatsPeer> PeerPort::stats_peers() const {
  std::vector<StatsPeer> peers;
  for (const uint64_t id : links_.established()) {
    const PeerLink& link = *links_.find(id);
    auto other = stats_peer_of(link);
    if (other && (other->role != StatsPeer::Role::kMember || link.purpose() == Purpose::kMember))
      peers.push_back(std::move(*other));
  }
  return peers;
}

void PeerPort::send_stats(uint64_t id, std::string_view bytes) {
  PeerLink* link = links_.find(id);
  if (link == nullptr || bytes.size() > peer::kMaxPayloadBytes) return;
  const auto other = stats_peer_of(*link);
  if (!other) return;
  if (link->connection()->queued_bytes() > kMaxQueuedBeforeStats) return;
  link->send(peer::FrameKind::kStats, bytes);
  link->write();
}

}  // namespace quorate::member
