// OwnerVersions: the last version that the owner of each slot has told this worker. A forwarded
// write names it as WriteIdentity::after. It is only a hint: the owner refuses a wrong one, and an
// old one settles fewer writes.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "consensus/base/version.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/quorum/output.h"

namespace quorate::quorum {

class OwnerVersions {
 public:
  void note(uint16_t slot, const OwnerVersion& told) {
    slots_.resize(cluster::kSlots);
    slots_[slot] = {told.version.term, told.worker};
    if (counters_.size() > cluster::kSlots) counters_.clear();  // some of these owners have ended
    counters_[{told.version.term.session, told.worker}] = told.version.counter;
  }

  /// Returns zero if `owner` has told nothing about the slot.
  base::Version of(uint16_t slot, cluster::SessionId owner) const {
    if (slots_.empty() || slots_[slot].term.session != cluster::number(owner)) return {};
    const auto counter = counters_.find({cluster::number(owner), slots_[slot].worker});
    return {slots_[slot].term, counter != counters_.end() ? counter->second : 0};
  }

 private:
  struct Owner {
    base::Term term;
    uint32_t worker = 0;
  };

  std::vector<Owner> slots_;  // empty until the first note()
  // By session and worker. All slots of a worker share its counter.
  std::map<std::pair<uint32_t, uint32_t>, uint64_t> counters_;
};

}  // namespace quorate::quorum
