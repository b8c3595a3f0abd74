#include "proxy/quorum/ownership/peers.h"

#include <algorithm>

#include "proxy/quorum/limits.h"

namespace quorate::quorum {

bool Peers::is_reachable(cluster::SessionId session) const {
  if (session == context_.self()) return true;
  return std::ranges::none_of(unreachable_, [&](const Mark& one) {
    return one.session == session && one.until > context_.now();
  });
}

void Peers::mark_unreachable(cluster::SessionId session) {
  std::erase_if(unreachable_, [&](const Mark& one) {
    return one.session == session || one.until <= context_.now();
  });
  unreachable_.push_back({session, context_.now() + limits::kUnreachableDelay});
}

cluster::SessionId Peers::candidate_of(uint16_t slot, cluster::SessionId lost) {
  context_.table().candidates(slot, candidates_);
  return first_candidate_except(lost);
}

cluster::SessionId Peers::successor_of(uint16_t slot) {
  context_.table().candidates(slot, candidates_);
  const auto own = std::ranges::find(candidates_, context_.self());
  if (own != candidates_.end()) std::rotate(candidates_.begin(), own + 1, candidates_.end());
  return first_candidate_except(context_.self());
}

void Peers::mark_congested(cluster::SessionId session) {
  congested_.push_back({session, context_.now() + limits::kNoRoomDelay});
}

void Peers::clear_congested(cluster::SessionId session) {
  std::erase_if(congested_, [&](const Mark& one) { return one.session == session; });
}

bool Peers::waits_for_room(cluster::SessionId to) {
  const auto congested = std::ranges::find(congested_, to, &Mark::session);
  if (congested == congested_.end()) return false;
  if (congested->until > context_.now()) return true;
  congested->until = context_.now() + limits::kNoRoomDelay;  // this command is the probe
  return false;
}

cluster::SessionId Peers::first_candidate_except(cluster::SessionId excluded) const {
  for (const cluster::SessionId candidate : candidates_) {
    if (candidate != excluded && is_reachable(candidate)) return candidate;
  }
  return {};
}

}  // namespace quorate::quorum
