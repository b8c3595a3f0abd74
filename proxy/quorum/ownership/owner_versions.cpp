#include "proxy/quorum/ownership/owner_versions.h"

#include "proxy/quorum/ownership/slot_ownership.h"

namespace quorate::quorum {

std::string list_terms(const SlotOwnership& slots) {
  std::string list(cluster::kSlots, 0);
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const uint16_t bump = slots[slot].term.bump();
    if (slots.is_owned(slot) && bump < UINT8_MAX) list[slot] = static_cast<char>(bump + 1);
  }
  return list;
}

void OwnerVersions::note(uint16_t slot, const OwnerVersion& told) {
  slots_.resize(cluster::kSlots);
  slots_[slot] = {told.version.term, told.worker};
  if (counters_.size() > cluster::kSlots) counters_.clear();  // some of these owners have ended
  counters_[{told.version.term.session, told.worker}] = told.version.counter;
}

void OwnerVersions::note_list(std::string_view list, const OwnerVersion& told,
                              const cluster::ReplicaTable& table) {
  if (list.size() != cluster::kSlots) return;
  slots_.resize(cluster::kSlots);
  const uint32_t session = told.version.term.session;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const auto byte = static_cast<uint8_t>(list[slot]);
    if (byte == 0) continue;
    const auto term = base::Term::of(table.slot(slot).configuration, byte - 1, session);
    // This worker's table may be older than a term that the owner has told in full.
    Owner& known = slots_[slot];
    if (known.term.session != session || known.term < term) known = {term, told.worker};
  }
}

base::Version OwnerVersions::of(uint16_t slot, cluster::SessionId owner) const {
  if (slots_.empty() || slots_[slot].term.session != cluster::number(owner)) return {};
  const auto counter = counters_.find({cluster::number(owner), slots_[slot].worker});
  return {slots_[slot].term, counter != counters_.end() ? counter->second : 0};
}

}  // namespace quorate::quorum
