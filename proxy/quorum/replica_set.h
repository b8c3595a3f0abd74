// ReplicaSet: the replicas of a slot and their quorums. Code names a replica by its index in the
// set.
//
// An operation builds the set once per step, so a step counts quorums in the configuration that it
// began with. In a joint phase a quorum needs a majority of the old replicas and a majority of the
// new replicas. A missing replica is not in the set, but still counts for the size of the majority.
#pragma once

#include <array>
#include <bit>
#include <cstdint>

#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/mutation.h"

namespace quorate::quorum {

inline constexpr size_t kMaxSetSize = size_t{2} * cluster::kMaxReplicas;
/// One bit for each replica of a ReplicaSet.
using ReplicaMask = uint16_t;

constexpr ReplicaMask bit_of(uint8_t replica) { return static_cast<ReplicaMask>(1u << replica); }

/// The indexes of a mask's replicas, ascending. It is the range of a `for`, and its own iterator.
struct ReplicaIndexes {
  unsigned mask = 0;

  ReplicaIndexes begin() const { return *this; }
  ReplicaIndexes end() const { return {}; }
  uint8_t operator*() const { return static_cast<uint8_t>(std::countr_zero(mask)); }
  void operator++() { mask &= mask - 1; }
  bool operator==(const ReplicaIndexes&) const = default;
};

struct ReplicaSet {
  struct Replica {
    cluster::BackendSerial serial{};
    cluster::BackendIndex index = cluster::kNobody;  ///< in the table that the set was built from
    cluster::Nonce incarnation;
    uint32_t joined = 0;
  };
  std::array<Replica, kMaxSetSize> replicas;
  uint8_t count = 0;
  uint8_t needed = 0;       ///< the majority of `current`
  uint8_t needed_next = 0;  ///< the majority of `next`; 0 outside a joint phase
  ReplicaMask current = 0;
  ReplicaMask next = 0;
  uint32_t configuration = 0;

  ReplicaSet() = default;
  ReplicaSet(const cluster::ReplicaTable& table, uint16_t slot) { assign(table, slot); }

  ReplicaMask all() const { return static_cast<ReplicaMask>((1u << count) - 1); }
  /// Returns the indexes of those replicas of the set that are in `mask`.
  ReplicaIndexes each(unsigned mask) const { return {mask & all()}; }
  /// Returns the replicas for whose index `test` returns true.
  template <class Test>
  ReplicaMask where(Test test) const {
    unsigned mask = 0;
    for (uint8_t i = 0; i < count; ++i) {
      if (test(i)) mask |= 1u << i;
    }
    return static_cast<ReplicaMask>(mask);
  }
  /// Returns the backend's bit, or 0 if the backend is not in the set.
  ReplicaMask mask_of(cluster::BackendSerial backend) const {
    for (uint8_t i = 0; i < count; ++i) {
      if (replicas[i].serial == backend) return bit_of(i);
    }
    return 0;
  }

  /// Returns true if a state that these replicas hold is chosen.
  bool is_write_quorum(ReplicaMask mask) const { return is_majority(mask); }
  /// Returns true if at least one of these replicas has seen each chosen state.
  bool is_read_quorum(ReplicaMask mask) const { return is_majority(mask); }
  /// Returns true if a term in these replicas' fences shuts out all earlier owners.
  bool is_fence_quorum(ReplicaMask mask) const { return is_majority(mask); }
  /// Returns true if these replicas are enough to serve reads and writes.
  bool can_serve(ReplicaMask mask) const { return is_majority(mask); }
  /// Returns true if a write fails at once when these replicas refuse it.
  bool blocks_writes(ReplicaMask mask) const { return is_majority(mask); }

  void assign(const cluster::ReplicaTable& table, uint16_t slot) {
    const cluster::SlotView& view = table.slot(slot);
    count = needed = needed_next = 0;
    current = next = 0;
    configuration = view.configuration;
    add(table, view.replica_set, current);
    needed = static_cast<uint8_t>(view.replica_set.majority());
    if (view.phase == cluster::SlotPhase::kJoint && !mutated(Mutation::kSkipJoint)) {
      add(table, view.next, next);
      needed_next = static_cast<uint8_t>(view.next.majority());
    }
  }

 private:
  bool is_majority(ReplicaMask mask) const {
    return std::popcount(static_cast<ReplicaMask>(mask & current)) >= needed &&
           (needed_next == 0 ||
            std::popcount(static_cast<ReplicaMask>(mask & next)) >= needed_next);
  }

  void add(const cluster::ReplicaTable& table, const cluster::ReplicaList& from,
           ReplicaMask& mask) {
    for (const cluster::ReplicaList::Place& entry : from.all()) {
      if (entry.backend == cluster::kNobody) continue;
      const cluster::ReplicaBackend& backend = table.backends()[entry.backend];
      if (!backend.admitted()) continue;
      uint8_t replica = 0;
      while (replica < count && replicas[replica].index != entry.backend) ++replica;
      if (replica == count) {
        replicas[count++] = {backend.serial, entry.backend, backend.incarnation, entry.joined};
      }
      mask |= bit_of(replica);
    }
  }
};

}  // namespace quorate::quorum
