#include "consensus/group/observer_rights.h"

#include <algorithm>

namespace quorate::group {
namespace {

bool is_session_of_observer(const cluster::OpenSession& open) {
  return open.member == MemberId{} && !open.coordinator && open.address.empty() &&
         open.name.size() <= cluster::kMaxNameBytes &&
         std::ranges::all_of(open.name, [](char c) { return c > ' ' && c <= '~' && c != '/'; }) &&
         std::ranges::all_of(open.zone, [](unsigned char c) { return c >= ' ' && c != 0x7f; });
}

/// Returns the session that a proxy's note about itself names, or nullopt for any other change.
std::optional<SessionId> session_of_note(const cluster::Change* change) {
  if (const auto* note = std::get_if<cluster::NotePolicies>(change)) return note->session;
  if (const auto* note = std::get_if<cluster::NoteOwnWrites>(change)) return note->session;
  return std::nullopt;
}

bool belongs_to(const cluster::Session& session, const cluster::ObserverCredential& credential,
                const cluster::ClusterMap& map) {
  if (session.member != MemberId{} || session.coordinator) return false;
  const std::string_view owner = cluster::credential_of(session);
  // A voter of release 0.3.0 writes no credential into a session.
  if (owner.empty())
    return map.cluster_version < 4 || credential.name == cluster::kSharedCredential;
  return owner == credential.name;
}

/// Takes the other pools out of a note. Returns false if the map knows the rest already.
bool confine_note(cluster::Change& change, const cluster::ObserverCredential& credential,
                  const cluster::ClusterMap& map) {
  if (auto* writes = std::get_if<cluster::NoteOwnWrites>(&change)) {
    // A doubt stays, because it only keeps a loss from being called harmless. Silence does that
    // too.
    for (cluster::NoteOwnWrites::Missing& missing : writes->missing)
      missing.is_certain = missing.is_certain && credential.has_pool(map, missing.pool);
    return true;
  }
  auto& note = std::get<cluster::NotePolicies>(change);
  std::erase_if(note.keys, [&](const auto& keys) { return !credential.has_pool(map, keys.pool); });
  // An observer with more pools in its file repeats its note for ever.
  const cluster::Session& session = map.sessions.at(note.session);
  return !session.has_named_keys || session.keys != note.keys ||
         session.policies_epoch < note.epoch;
}

bool has_room_for_session(const Restriction& observer, const cluster::ClusterMap& map) {
  const auto own = std::ranges::count_if(map.sessions, [&](const auto& one) {
    return cluster::credential_of(one.second) == observer.credential->name;
  });
  return cluster::has_room_for_credential(ObserverRights::kMaxObserverSessions, map.sessions.size(),
                                          static_cast<size_t>(own), observer.credentials);
}

}  // namespace

void ObserverRights::restrict(ConnectionId connection, Restriction restriction) {
  const auto [place, is_new] = restricted_.try_emplace(connection);
  if (is_new) ++uses_[restriction.credential->name].connections;
  static_cast<Restriction&>(place->second) = std::move(restriction);
}

void ObserverRights::forget(ConnectionId connection) {
  const auto node = restricted_.extract(connection);
  if (node) --uses_.at(node.mapped().credential->name).connections;
}

bool ObserverRights::admit(ConnectionId connection, std::string& name, size_t max_observers) const {
  const auto found = restricted_.find(connection);
  if (found == restricted_.end()) return true;
  if (name.contains('/')) return false;
  const std::string& credential = found->second.credential->name;
  name = cluster::qualified_name(credential, name);
  return cluster::has_room_for_credential(max_observers, restricted_.size() - 1,
                                          uses_.at(credential).connections - 1,
                                          found->second.credentials);
}

std::optional<Outcome> ObserverRights::judge(ConnectionId connection, Request& request,
                                             const cluster::ClusterMap& map, Instant now) {
  const auto found = restricted_.find(connection);
  if (found == restricted_.end()) return std::nullopt;
  Restricted& observer = found->second;
  Refused forbidden{Refused::Reason::kInvalid, kObserverRefusal};
  auto* change = std::get_if<cluster::Change>(&request);
  auto* open = std::get_if<cluster::OpenSession>(change);
  if (const std::optional<SessionId> noted = session_of_note(change)) {
    if (!may_confirm(connection, *noted, map)) return forbidden;
    if (!confine_note(*change, *observer.credential, map)) return Done{map.index, number(*noted)};
  } else if (open == nullptr || !is_session_of_observer(*open) ||
             (observer.nonce && observer.nonce != open->nonce) ||
             (!observer.name.empty() && observer.name != open->name)) {
    refused_.push_back(connection);
    return forbidden;
  }
  if (!counts_request(observer, now))
    return Refused{Refused::Reason::kBusy, "too many observers ask for a session"};
  if (open == nullptr) return std::nullopt;

  // The rate bounds these passes over the sessions. Everybody can read the nonces in the map.
  const cluster::Session* known = map.find_session(open->nonce);
  if (known != nullptr && !belongs_to(*known, *observer.credential, map)) return forbidden;
  observer.nonce = open->nonce;
  if (!has_room_for_session(observer, map))
    return Refused{Refused::Reason::kInvalid, "too many observers have a session"};
  open->address = cluster::address_for_credential(observer.credential->name);
  return std::nullopt;
}

/// Returns false if the credential has made too many requests in this second.
bool ObserverRights::counts_request(const Restricted& observer, Instant now) {
  Use& use = uses_.at(observer.credential->name);
  if (now >= use.second_ends) {
    use.second_ends = now + std::chrono::seconds(1);
    use.requests = 0;
  }
  return ++use.requests <= kSessionsPerSecond;
}

bool ObserverRights::may_confirm(ConnectionId connection, SessionId session,
                                 const cluster::ClusterMap& map) {
  const auto found = restricted_.find(connection);
  if (found == restricted_.end()) return true;
  Restricted& observer = found->second;
  const auto named = map.sessions.find(session);
  // A connection that replaces a lost one opens no session, so its nonce may be unknown.
  if (named == map.sessions.end() || !belongs_to(named->second, *observer.credential, map) ||
      (observer.nonce && observer.nonce != named->second.nonce) ||
      (!observer.name.empty() && observer.name != named->second.name)) {
    return false;
  }
  observer.nonce = named->second.nonce;
  return true;
}

bool ObserverRights::may_report(ConnectionId connection, BackendSerial backend,
                                const cluster::ClusterMap& map) const {
  const auto found = restricted_.find(connection);
  if (found == restricted_.end()) return true;
  const auto named = map.backends.find(backend);
  return named != map.backends.end() && found->second.credential->has_pool(map, named->second.pool);
}

HealthSummary ObserverRights::filter(ConnectionId connection, HealthSummary health,
                                     const cluster::ClusterMap& map) const {
  const auto found = restricted_.find(connection);
  if (found == restricted_.end()) return health;
  const auto is_foreign = [&](const std::string& pool) {
    return map.find_pool(pool) == nullptr || !found->second.credential->has_pool(pool);
  };
  std::erase_if(health.pools, is_foreign);
  std::ranges::sort(health.pools);
  health.pools.erase(std::unique(health.pools.begin(), health.pools.end()), health.pools.end());
  for (IncidentSummary& incident : health.incidents) {
    if (is_foreign(incident.pool)) incident.pool.clear();
    if (!incident.is_overload())
      incident.what = incident.is_down ? "refuses commands" : "has an incident";
    incident.why = "the words of a proxy that has only observer_secret are not passed on";
    incident.next = "run `quorate status`";
  }
  return health;
}

}  // namespace quorate::group
