#include "proxy/control/plan/ready_proxies.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "consensus/base/error.h"

namespace quorate::control {

namespace {

/// A member stays listed for this long without a link state, if nothing shows that it is dead.
constexpr base::Duration kLinkStateGap = std::chrono::seconds(5);
/// After the death of another proxy, one survivor may do worse than the others for a moment.
constexpr base::Duration kShortImpairment = std::chrono::seconds(3);

bool lacks_link_state(const ReadyProxies::Facts& facts) {
  return std::ranges::any_of(facts.map.members, [&](const auto& one) {
    const auto& [id, member] = one;
    return member.name != facts.name && member.role == cluster::MemberRole::kVoter &&
           facts.connectivity.find(id) == nullptr && !facts.unreached.contains(member.name);
  });
}

}  // namespace

ProxyList ReadyProxies::update(const Facts& facts, base::Instant now) {
  impaired_at_ = facts.is_impaired ? std::min(impaired_at_, now + kShortImpairment) : base::kNever;
  ProxyList list{.is_impaired = now >= impaired_at_};
  update_own(facts, facts.is_ready && !list.is_impaired);
  std::erase_if(peers_, [&](const auto& one) { return !facts.map.members.contains(one.first); });
  std::set<std::pair<uint64_t, std::string>> ready;
  if (own_.since_ms != 0) ready.emplace(own_.since_ms, facts.name);
  for (const auto& [id, member] : facts.map.members) {
    if (member.name != facts.name && update_peer(facts, member, now)) {
      ready.emplace(peers_.at(id).readiness.since_ms, member.name);
    }
  }
  if (!ready.empty())
    lists_at_ = std::min(lists_at_, lacks_link_state(facts) ? now + kLinkStateGap : now);
  if (now < lists_at_) return list;
  for (const auto& [since_ms, name] : ready) list.ready.push_back(name);
  return list;
}

void ReadyProxies::on_member_lost(cluster::MemberId member) {
  const auto peer = peers_.find(member);
  if (peer != peers_.end()) peer->second.is_lost = true;
}

void ReadyProxies::update_own(const Facts& facts, bool is_ready) {
  // After a failed upgrade, the old process needs a moment to get a session again.
  const bool is_upgrading =
      facts.is_upgrading || (own_.is_upgrading && facts.session == cluster::SessionId{});
  // The others have dropped a proxy whose session has ended, so it begins at the end of the list.
  const bool was_dropped = own_.session != cluster::SessionId{} && facts.session != own_.session &&
                           !is_upgrading && !own_.is_upgrading;
  if (own_.since_ms == 0 || was_dropped) own_.since_ms = facts.cluster_time_ms;
  own_ = {is_ready ? own_.since_ms : 0, facts.session, is_upgrading};
}

bool ReadyProxies::update_peer(const Facts& facts, const cluster::Member& member,
                               base::Instant now) {
  const auto is_current = [&](const group::Readiness& told) {
    return told.is_upgrading || !facts.has_leader || told.session == cluster::SessionId{} ||
           facts.map.sessions.contains(told.session);
  };
  Peer& peer = peers_[member.id];
  const group::LinkState* state = facts.connectivity.find(member.id);
  // The first link states of a process say nothing about its health.
  if (state != nullptr && state->health != group::HealthSummary() &&
      is_current(state->health.readiness)) {
    peer.readiness = state->health.readiness;
    peer.heard = now;
  }
  const cluster::Member* self = facts.map.find_member(facts.name);
  const bool is_only_link_cut = state != nullptr && self != nullptr && !state->reaches(self->id);
  const auto problem = facts.unreached.find(member.name);
  const bool is_unreached = problem != facts.unreached.end() && !is_only_link_cut;
  peer.is_lost = peer.is_lost && is_unreached && !peer.readiness.is_upgrading;
  if (!is_unreached && peer.readiness.since_ms != 0)
    peer.connected_since_ms = peer.readiness.since_ms;
  // The peer port stays open in an upgrade, so a refusal counts even then.
  if (is_unreached && base::tells_of(problem->second, base::ErrorKind::kConnectionRefused)) {
    peer.dead_since_ms = peer.connected_since_ms;
    peer.dead_until = now + kLinkStateGap;
  }
  const bool is_dead =
      now < peer.dead_until && peer.readiness.since_ms == peer.dead_since_ms && !is_only_link_cut;
  if (peer.is_lost || is_dead || !is_current(peer.readiness) || now - peer.heard >= kLinkStateGap) {
    peer.readiness = {};
  }
  return peer.readiness.since_ms != 0;
}

}  // namespace quorate::control
