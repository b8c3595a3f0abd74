#include "proxy/control/plan/io/removed_backends.h"

#include <utility>
#include <vector>

namespace quorate::control {

void RemovedBackends::on_tick(const Tick& tick) {
  constexpr size_t kKept = 64;
  const auto map = tick.membership.map();
  if (!tick.is_serving || is_requesting_ || map->index == checked_index_ ||
      !tick.membership.member_status().leads) {
    return;
  }
  checked_index_ = map->index;
  std::vector<cluster::BackendSerial> removed;
  for (const auto& [serial, backend] : map->backends) {
    if (backend.state == cluster::BackendState::kRemoved) removed.push_back(serial);
  }
  for (size_t i = 0; i + kKept < removed.size(); ++i) {
    cluster::Change change = cluster::RemoveBackend{removed[i]};
    if (cluster::validate(*map, change)) continue;
    is_requesting_ = true;
    return tick.membership.request(std::move(change),
                                   [this](const group::Outcome&) { is_requesting_ = false; });
  }
}

}  // namespace quorate::control
