#include "consensus/group/connectivity.h"

#include "consensus/cluster/pool_access.h"

namespace quorate::group {

bool checks_servers(const cluster::ClusterMap& map, raft::MemberId id, const cluster::Pool& pool) {
  const auto member = map.members.find(id);
  return member != map.members.end() && member->second.role == cluster::MemberRole::kVoter &&
         cluster::may_connect(map, id, pool);
}

size_t Connectivity::voters_answered_by(const cluster::ClusterMap& map,
                                        const cluster::Backend& backend,
                                        raft::MemberId except) const {
  size_t count = 0;
  for (const auto& [id, state] : members) {
    if (id != except && checks_servers(map, id, map.pools.at(backend.pool)) &&
        number(backend.serial) < state.next_backend &&
        !std::ranges::binary_search(state.silent_backends, backend.serial)) {
      ++count;
    }
  }
  return count;
}

std::set<cluster::BackendSerial> Connectivity::answering_others(const cluster::ClusterMap& map,
                                                                raft::MemberId self) const {
  std::set<cluster::BackendSerial> answering;
  for (const auto& [serial, backend] : map.backends) {
    if (voters_answered_by(map, backend, self) > 0) answering.insert(serial);
  }
  return answering;
}

}  // namespace quorate::group
