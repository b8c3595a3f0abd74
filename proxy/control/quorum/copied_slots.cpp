#include "proxy/control/quorum/copied_slots.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/cluster/changes/saves.h"

namespace quorate::control {

void CopiedSlots::add(uint16_t slot, uint32_t configuration) {
  Copy& copy = slots_[slot];
  if (copy.configuration != configuration) copy = {.configuration = configuration};
}

std::optional<cluster::Change> CopiedSlots::next(const cluster::ClusterMap& map,
                                                 const cluster::Pool& pool) {
  if (map.index < awaited_index_) return std::nullopt;
  // Forget moves that have ended in the map, whatever the outcome of the proposal was.
  std::erase_if(slots_, [&](const auto& one) {
    const cluster::SlotRun& run = cluster::run_of(pool, one.first);
    return run.phase != cluster::SlotPhase::kJoint || run.configuration != one.second.configuration;
  });
  cluster::EndMove end{.pool = pool.serial, .slots = {}};
  std::optional<cluster::RequestSave> request;
  // Most slots have the same replicas before and after their move, and so share a gate.
  std::map<std::tuple<uint16_t, uint16_t, uint64_t>, cluster::SaveGate> gates;
  for (auto& [slot, copy] : slots_) {
    const cluster::SlotRun& run = cluster::run_of(pool, slot);
    const auto [known, is_new] = gates.try_emplace({run.replica_set, run.next, copy.save});
    if (is_new) known->second = cluster::gate_of_move(map, pool, run, copy.save);
    const cluster::SaveGate& gate = known->second;
    if (gate.is_open && end.slots.size() < cluster::kMaxSlotsInMove)
      end.slots.push_back({slot, copy.configuration});
    // One request serves all gates that demand the same persistence. The others come later.
    if (!request) request = gate.request;
    copy.is_in_request = gate.request && gate.request->least == request->least;
    if (!copy.is_in_request || !is_new) continue;
    for (const cluster::BackendSerial server : gate.request->servers) {
      if (!std::ranges::contains(request->servers, server)) request->servers.push_back(server);
    }
  }
  if (request) return cluster::Change(std::move(*request));
  if (end.slots.empty()) return std::nullopt;
  return cluster::Change(std::move(end));
}

void CopiedSlots::on_applied(cluster::Index index, uint64_t id) {
  awaited_index_ = index;
  for (auto& [slot, copy] : slots_) {
    if (std::exchange(copy.is_in_request, false)) copy.save = id;
  }
}

}  // namespace quorate::control
