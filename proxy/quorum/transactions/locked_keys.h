// LockedKeys: the keys of this worker's slots that may be locked. A blind write does not look at
// the old state, so it must ask here first. A name too many costs only one read.
//
// The names come from the answers to an install, and from every state that the owner has read or
// chosen since. They are kept apart from KeyTable, which forgets idle keys.
#pragma once

#include <bitset>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "consensus/cluster/cluster_map.h"

namespace quorate::quorum {

class LockedKeys {
 public:
  bool contains(uint16_t slot, std::string_view name) const {
    return has_any_[slot] && names_.at(slot).contains(name);
  }
  void note(uint16_t slot, std::string_view name, bool is_locked) {
    if (is_locked) [[unlikely]]
      return add(slot, name);
    if (has_any_[slot]) [[unlikely]]
      remove(slot, name);
  }
  void forget_slot(uint16_t slot);

 private:
  void add(uint16_t slot, std::string_view name);
  void remove(uint16_t slot, std::string_view name);

  std::bitset<cluster::kSlots> has_any_;
  std::map<uint16_t, std::set<std::string, std::less<>>> names_;
};

}  // namespace quorate::quorum
