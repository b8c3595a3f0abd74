// OwnerVersions: the last version that the owner of each slot has told this worker. A forwarded
// write names it as WriteIdentity::after. It is only a hint: the owner refuses a wrong one, and an
// old one settles fewer writes.
//
// Each reply of an owner tells one slot. A refusal lists the terms of all slots of the owner's
// worker, so that a new proxy is refused once for each such worker, and not once for each slot.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/version.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

/// Returns a list with one byte for each slot: the bump of this worker's term, plus 1, or else 0.
std::string list_terms(const SlotOwnership& slots);

class OwnerVersions {
 public:
  void note(uint16_t slot, const OwnerVersion& told);
  /// Takes the reply of a refusal, and ignores it unless list_terms() has made it.
  void note_list(std::string_view list, const OwnerVersion& told,
                 const cluster::ReplicaTable& table);
  /// Returns zero if `owner` has told nothing about the slot.
  base::Version of(uint16_t slot, cluster::SessionId owner) const;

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
