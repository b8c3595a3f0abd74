// CopiedSlots: the moving slots of one pool whose keys this process has copied. It decides when
// their moves end: at once, or after the new replicas have saved (cluster::gate_of_move). Pure;
// called by io/slot_mover.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "consensus/cluster/cluster_change.h"

namespace quorate::control {

class CopiedSlots {
 public:
  /// The keys were copied while the slot was kJoint under `configuration`. May be repeated.
  void add(uint16_t slot, uint32_t configuration);
  /// Returns the EndMove or the RequestSave that is due, or nullopt. REQUIRES: the last one has
  /// an outcome.
  std::optional<cluster::Change> next(const cluster::ClusterMap& map, const cluster::Pool& pool);
  /// The last change of next() was applied at `index`, with the Applied::id `id`.
  void on_applied(cluster::Index index, uint64_t id);

 private:
  struct Copy {
    uint32_t configuration = 0;
    uint64_t save = 0;  ///< the number of a request that was made after the copy
    bool is_in_request = false;
  };

  std::map<uint16_t, Copy> slots_;
  cluster::Index awaited_index_ = 0;
};

}  // namespace quorate::control
