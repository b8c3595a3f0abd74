#include "proxy/quorum/transactions/locked_keys.h"

namespace quorate::quorum {

void LockedKeys::forget_slot(uint16_t slot) {
  has_any_.reset(slot);
  names_.erase(slot);
}

void LockedKeys::add(uint16_t slot, std::string_view name) {
  has_any_.set(slot);
  names_[slot].emplace(name);
}

void LockedKeys::remove(uint16_t slot, std::string_view name) {
  auto& names = names_.at(slot);
  if (const auto found = names.find(name); found != names.end()) names.erase(found);
  if (names.empty()) forget_slot(slot);
}

}  // namespace quorate::quorum
