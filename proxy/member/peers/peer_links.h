// PeerLinks: owns the links of the peer port. An id is never 0 and never reused. An upcall may
// remove any link, so callers keep the id and look the link up again after an upcall.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proxy/member/peers/peer_link.h"

namespace quorate::member {

class PeerLinks {
 public:
  PeerLink& add(PeerLink::Purpose purpose, std::string address, raft::MemberId member = {});
  /// Returns the link, still open. REQUIRES: the link exists.
  std::unique_ptr<PeerLink> remove(uint64_t id);
  /// Closes and removes all links.
  void close_all();
  size_t size() const { return links_.size(); }

  /// Returns nullptr if the link is gone.
  PeerLink* find(uint64_t id) const {
    const auto found = links_.find(id);
    return found == links_.end() ? nullptr : found->second.get();
  }
  /// Returns an observer's link to its voter, or nullptr.
  PeerLink* to_voter() const;
  /// Returns an established link that `member` has dialed, or nullptr.
  PeerLink* incoming_from(raft::MemberId member) const;
  /// Returns the ids of the links whose handshake is complete.
  std::vector<uint64_t> established() const;

  /// Returns the ids of the links whose connection has failed. Writes the queued frames.
  std::vector<uint64_t> flush();
  /// Runs the timers of all links.
  void on_time(base::Instant now);
  /// Returns when on_time() must be called next. REQUIRES: all handshakes are complete.
  base::Instant next_deadline() const;

 private:
  uint64_t last_id_ = 0;
  std::vector<uint64_t> to_flush_;
  std::map<uint64_t, std::unique_ptr<PeerLink>> links_;
};

}  // namespace quorate::member
