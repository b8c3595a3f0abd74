#include "consensus/group/observer_rights.h"

#include <algorithm>

namespace quorate::group {
namespace {

bool is_session_of_observer(const cluster::OpenSession& open) {
  constexpr uint32_t kLongestExpiryMs = 24 * 3600 * 1000;
  return open.member == MemberId{} && !open.coordinator && open.address.empty() &&
         open.ttl_ms <= kLongestExpiryMs && open.name.size() <= cluster::kMaxNameBytes &&
         std::ranges::all_of(open.name, [](char c) { return c > ' ' && c <= '~'; }) &&
         std::ranges::all_of(open.zone, [](unsigned char c) { return c >= ' ' && c != 0x7f; });
}

/// Returns the session that a proxy's note about itself names, or nullopt for any other change.
std::optional<SessionId> session_of_note(const cluster::Change* change) {
  if (const auto* note = std::get_if<cluster::NotePolicies>(change)) return note->session;
  if (const auto* note = std::get_if<cluster::NoteOwnWrites>(change)) return note->session;
  return std::nullopt;
}

}  // namespace

std::optional<Refused> ObserverRights::judge(ConnectionId connection, const Request& request,
                                             const cluster::ClusterMap& map, Instant now) {
  const auto found = restricted_.find(connection);
  if (found == restricted_.end()) return std::nullopt;
  auto& [name, own] = found->second;
  const auto* change = std::get_if<cluster::Change>(&request);
  const auto* open = std::get_if<cluster::OpenSession>(change);
  if (const std::optional<SessionId> noted = session_of_note(change)) {
    // A connection that replaces a lost one opens no session, so `own` may be unknown.
    const auto session = map.sessions.find(*noted);
    if (!may_confirm(connection, *noted, map) || (own && own != session->second.nonce) ||
        (!name.empty() && name != session->second.name)) {
      return Refused{Refused::Reason::kInvalid, kObserverRefusal};
    }
    own = session->second.nonce;
  } else if (open == nullptr || !is_session_of_observer(*open) || (own && own != open->nonce) ||
             (!name.empty() && name != open->name)) {
    refused_.push_back(connection);
    return Refused{Refused::Reason::kInvalid, kObserverRefusal};
  } else {
    own = open->nonce;
    if (map.sessions.size() >= kMaxObserverSessions)
      return Refused{Refused::Reason::kInvalid, "too many observers have a session"};
  }
  if (now >= second_ends_) {
    second_ends_ = now + std::chrono::seconds(1);
    requests_in_this_second_ = 0;
  }
  if (++requests_in_this_second_ > kSessionsPerSecond) {
    return Refused{Refused::Reason::kBusy, "too many observers ask for a session"};
  }
  return std::nullopt;
}

bool ObserverRights::may_confirm(ConnectionId connection, SessionId session,
                                 const cluster::ClusterMap& map) const {
  if (!restricted_.contains(connection)) return true;
  const auto found = map.sessions.find(session);
  return found != map.sessions.end() && found->second.member == MemberId{} &&
         !found->second.coordinator;
}

HealthSummary ObserverRights::filter(ConnectionId connection, HealthSummary health,
                                     const cluster::ClusterMap& map) const {
  if (!restricted_.contains(connection)) return health;
  const auto is_unknown = [&](const std::string& pool) { return map.find_pool(pool) == nullptr; };
  std::erase_if(health.pools, is_unknown);
  std::ranges::sort(health.pools);
  health.pools.erase(std::unique(health.pools.begin(), health.pools.end()), health.pools.end());
  for (IncidentSummary& incident : health.incidents) {
    if (is_unknown(incident.pool)) incident.pool.clear();
    incident.what = incident.is_down ? "refuses commands" : "has an incident";
    incident.why = "the words of a proxy that has only observer_secret are not passed on";
    incident.next = "run `quorate status`";
  }
  return health;
}

}  // namespace quorate::group
