// ReplicaTable: the data path's lookup table for one quorum pool:
// key -> slot -> replicas, owner, phase.
//
// The table is immutable. The control thread builds it from the committed ClusterMap, and workers
// read it without a lock. The same index gives the same table in every process. The table holds the
// agreed state, not the current health of the backends.
//
// A majority is counted over all places of a set. A place whose replica has lost its data is
// kNobody, counts as a replica that never replies, and stays until the slot is reconfigured.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {

/// An index into ReplicaTable::backends().
using BackendIndex = uint16_t;
inline constexpr BackendIndex kNobody = UINT16_MAX;

/// The replicas of a slot in one phase, first choice first.
struct ReplicaList {
  struct Place {
    BackendIndex backend = kNobody;
    BackendIndex former = kNobody;  ///< for kNobody: the replica that may return with its data
    uint32_t joined = 0;  ///< the slot's configuration when the replica joined; sent in Install

    bool may_return() const { return former != kNobody; }
    bool operator==(const Place&) const = default;
  };
  std::array<Place, kMaxReplicas> places{};
  uint8_t count = 0;

  std::span<const Place> all() const { return {places.data(), count}; }
  uint32_t majority() const { return count / 2u + 1; }
  bool operator==(const ReplicaList&) const = default;
};

struct SlotView {
  uint32_t configuration = 0;  ///< the "cfg" part of the slot's terms
  SlotPhase phase = SlotPhase::kStable;
  SessionId owner{};        ///< the committed owner, or 0
  ReplicaList replica_set;  ///< the old replicas in kJoint
  ReplicaList next;  ///< the new replicas in kJoint, whose majority is also needed; otherwise empty

  bool operator==(const SlotView&) const = default;
};

struct ReplicaBackend {
  BackendSerial serial{};
  std::string name;
  std::string address;
  std::string run_id;  ///< identifies the admitted server process
  Nonce incarnation;   ///< expected in the fences; zero if not admitted, which counts as down
  BackendState state{};
  bool is_faulty = false;
  uint32_t evidence_cleared = 0;  ///< see Backend

  bool admitted() const { return static_cast<bool>(incarnation); }
  bool operator==(const ReplicaBackend&) const = default;
};

struct ReplicaSession {
  SessionId id{};
  std::string name;
  std::string address;       ///< the proxy's peer address
  bool coordinator = false;  ///< may own slots
  bool is_distant = false;   ///< see Pool::distant_voters

  bool operator==(const ReplicaSession&) const = default;
};

class ReplicaTable {
 public:
  /// REQUIRES: `pool` is a quorum pool of `map`.
  static std::shared_ptr<const ReplicaTable> build(const ClusterMap& map, const Pool& pool);

  /// Returns the cluster id of the map that the table was built from.
  const Nonce& cluster() const { return cluster_; }
  Index index() const { return index_; }
  PoolSerial pool() const { return pool_; }
  uint32_t replicas() const { return replicas_; }
  /// Returns true if all proxies know the locks and the records of transactions
  /// (cluster_version.h).
  bool has_transactions() const { return has_transactions_; }
  /// Returns true if every proxy that knows these configurations raises a server's generation when
  /// it installs a term. That came with the same cluster version.
  bool has_generations() const { return has_transactions_; }
  /// Returns true if every proxy can settle a write that is in doubt.
  bool settles_writes() const { return has_transactions_; }
  /// Returns true if a server can have the same incarnation after a restart (ReadmitBackend).
  bool keeps_incarnations() const { return keeps_incarnations_; }
  /// Returns true if every proxy knows commit groups, and forwards that name their timeout. That
  /// came with the same cluster version.
  bool has_commit_groups() const { return keeps_incarnations_; }

  /// Returns the upper 12 bits of the hash of the key or of its hash tag; see also record_keys.h.
  uint16_t slot_of(std::string_view key) const;
  /// REQUIRES: slot < kSlots.
  const SlotView& slot(uint16_t slot) const { return slots_[slot]; }
  /// Returns the slot's entry in Pool::gc_watermarks.
  base::Version gc_watermark(uint16_t slot) const {
    return gc_watermarks_.empty() ? base::Version{} : gc_watermarks_[slot];
  }

  /// Returns the backends by ascending serial, without spares and removed backends.
  std::span<const ReplicaBackend> backends() const { return backends_; }
  const ReplicaBackend* find_backend(BackendSerial serial) const;

  /// Returns the sessions by ascending id.
  std::span<const ReplicaSession> sessions() const { return sessions_; }
  const ReplicaSession* find_session(SessionId id) const;

  /// Replaces `out` with the coordinators, in the order in which they take over `slot` (rendezvous
  /// hashing of their names, the distant ones last). Hashes every name, so use it only for
  /// failover.
  void candidates(uint16_t slot, std::vector<SessionId>& out) const;

  /// Returns true if the tables differ at most in their index, so that workers need no update.
  bool says_the_same_as(const ReplicaTable& other) const;

 private:
  ReplicaTable() = default;

  Nonce cluster_;
  Index index_ = 0;
  PoolSerial pool_{};
  std::string pool_name_;
  ring::HashKind hash_ = ring::HashKind::kXxh3;
  std::string hash_tag_;  // empty, or the opening and the closing character
  uint32_t replicas_ = 0;
  bool has_transactions_ = false;
  bool keeps_incarnations_ = false;
  std::vector<SlotView> slots_;
  std::vector<base::Version> gc_watermarks_;
  std::vector<ReplicaBackend> backends_;
  std::vector<ReplicaSession> sessions_;
};

}  // namespace quorate::cluster
