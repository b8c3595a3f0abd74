#include "proxy/control/fleet/copy_progress.h"

#include "proxy/control/fleet/stats_table.h"

namespace quorate::control {

uint32_t CopyProgress::copied_slots(const cluster::Pool& pool) const {
  uint32_t sum = 0;
  for (const Entry& entry : entries) {
    if (entry.pool != pool.serial) continue;
    for (const cluster::SlotRun& run : pool.slots) {
      if (run.phase == cluster::SlotPhase::kJoint && run.owner == entry.owner)
        sum += run.count * entry.share;
    }
  }
  return sum / kWhole;
}

void CopyProgressTable::add(const CopyProgress& progress, base::Instant now) {
  for (const CopyProgress::Entry& entry : progress.entries)
    received_[{entry.pool, entry.owner}] = {entry, now};
}

void CopyProgressTable::expire(base::Instant now) {
  std::erase_if(received_, [now](const auto& one) { return now - one.second.at >= kStatsExpiry; });
}

CopyProgress CopyProgressTable::all() const {
  CopyProgress progress;
  for (const auto& [key, received] : received_) progress.entries.push_back(received.entry);
  return progress;
}

}  // namespace quorate::control
