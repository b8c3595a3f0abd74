// Decides which spare stands in for which ejected backend, in a pool with on_eject = "spare".
// settle_ring() calls this after every change of a pool's backends.
#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/mutation.h"

namespace quorate::cluster::steps {
namespace {

/// Returns a free spare that is up, preferably in the zone of `target`, or nullptr.
Backend* free_spare(ClusterMap& map, const Backend& target) {
  Backend* best = nullptr;
  for (auto& [serial, backend] : map.backends) {
    if (backend.pool != target.pool || !backend.spec.spare) continue;
    if (backend.state != BackendState::kUp || backend.stands_in_for != BackendSerial{}) continue;
    const bool same_zone = backend.spec.zone == target.spec.zone;
    if (same_zone) return &backend;
    if (best == nullptr) best = &backend;
  }
  return best;
}

bool needs_stand_in(const ClusterMap& map, const Backend& backend) {
  const PoolSpec& spec = spec_of(map, backend);
  return backend.state == BackendState::kEjected && !backend.spec.spare &&
         spec.on_eject == OnEject::kSpare && !spec.is_quorum();
}

}  // namespace

void assign_spares(ClusterMap& map, PoolSerial pool) {
  for (auto& [serial, backend] : map.backends) {
    if (backend.pool != pool || backend.stands_in_for == BackendSerial{}) continue;
    const auto target = map.backends.find(backend.stands_in_for);
    const bool able = backend.spec.spare && backend.state == BackendState::kUp;
    const bool needed = target != map.backends.end() && needs_stand_in(map, target->second);
    if (!able || !(needed || mutated(Mutation::kKeepStandIn))) backend.stands_in_for = {};
  }
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool || !needs_stand_in(map, backend)) continue;
    if (map.stand_in_of(serial) != nullptr) continue;
    Backend* spare = free_spare(map, backend);
    if (spare != nullptr) spare->stands_in_for = serial;
  }
}

}  // namespace quorate::cluster::steps
