// The peer port during a drill: it injects faults between proxies, and keeps the drill links.
//
// A connection that has been silent has lost frames, so it is closed when its fault ends. A new
// connection completes its handshake before it fails, because only the handshake names the peer.
#include <utility>

#include "proxy/common/clock.h"
#include "proxy/member/peers/peer_port.h"

namespace quorate::member {

namespace {

constexpr const char* kInjectedFailure = "a drill injects a failure";

}  // namespace

PeerFault PeerPort::fault_on(const PeerLink& link) const {
  if (!faults_ || link.is_drill_link()) return PeerFault::kNone;
  const peer::Hello& remote = link.connection()->remote();
  return faults_(remote.name, raft::number(remote.member) != 0);
}

void PeerPort::inject(PeerFaults faults) {
  if (timer_.is_closed()) return;
  faults_ = std::move(faults);
  for (const uint64_t id : links_.established()) {
    PeerLink* link = links_.find(id);
    if (link == nullptr) continue;
    const PeerFault fault = fault_on(*link);
    if (fault == PeerFault::kSilent) {
      link->fall_silent();
    } else if (fault == PeerFault::kBroken || link->is_silent()) {
      lose(*link, kInjectedFailure);
    }
  }
  members_.forget_backoffs();
  tick();
}

/// Returns false if a fault has closed the link, whose handshake has just been completed.
bool PeerPort::survives_faults(PeerLink& link) {
  if (fault_on(link) == PeerFault::kNone) return true;
  link.fall_silent();
  lose(link, kInjectedFailure);
  return false;
}

void PeerPort::keep_drill_links(std::set<std::string> addresses) {
  if (timer_.is_closed()) return;
  drill_links_.want(std::move(addresses));
  for (const uint64_t id : drill_links_.take_unwanted()) {
    if (PeerLink* link = links_.find(id)) lose(*link, "the drill is over");
  }
  for (const PeerLink* link : drill_links_.add_due(common::monotonic_now())) dial(*link);
}

}  // namespace quorate::member
