#include "consensus/group/connectivity.h"

#include "consensus/cluster/pool_access.h"

namespace quorate::group {

bool checks_servers(const cluster::ClusterMap& map, raft::MemberId id, const cluster::Pool& pool) {
  const auto member = map.members.find(id);
  return member != map.members.end() && member->second.role == cluster::MemberRole::kVoter &&
         cluster::may_connect(map, id, pool);
}

std::vector<raft::MemberId> Connectivity::voters_answered_by(const cluster::ClusterMap& map,
                                                             const cluster::Backend& backend,
                                                             raft::MemberId except) const {
  std::vector<raft::MemberId> voters;
  for (const auto& [id, state] : members) {
    if (id != except && checks_servers(map, id, map.pools.at(backend.pool)) &&
        number(backend.serial) < state.next_backend &&
        !std::ranges::binary_search(state.silent_backends, backend.serial)) {
      voters.push_back(id);
    }
  }
  return voters;
}

cluster::MembersByBackend Connectivity::answering_others(const cluster::ClusterMap& map,
                                                         raft::MemberId self) const {
  cluster::MembersByBackend answering;
  for (const auto& [serial, backend] : map.backends) {
    auto voters = voters_answered_by(map, backend, self);
    if (!voters.empty()) answering.emplace(serial, std::move(voters));
  }
  return answering;
}

std::vector<std::string> Connectivity::overloaded_observers() const {
  std::vector<std::string> names;
  for (const auto& [id, state] : members) {
    for (const ObserverHealth& observer : state.observers) {
      if (std::ranges::any_of(observer.health.incidents, &IncidentSummary::is_overload))
        names.push_back(observer.name);
    }
  }
  std::ranges::sort(names);
  return names;
}

}  // namespace quorate::group
