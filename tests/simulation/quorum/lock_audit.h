// LockAudit: sees every version that a backend accepts, and so knows which versions are chosen. It
// checks the rules of the two-phase commit at the moment when one is broken:
//
//  - A record is chosen only while all its keys are locked, and before any of these locks has
//  ended.
//  - A locked key keeps its value. Its lock ends with the change that the chosen record names, or
//    without a change if there is no such record.
//  - A record is replaced only after all its locks have ended.
//
// A client often cannot see such a fault, because a later write hides it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "backends/redis/quorum/lock_mark.h"
#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/version.h"
#include "consensus/cluster/replica_table.h"
#include "tests/simulation/quorum/counts.h"

namespace quorate::quorum_simulation {

class LockAudit {
 public:
  struct State {
    base::Version version;
    redis::TransactionId holder;  ///< zero: not locked
    std::string dump;             ///< test::dump_of(), or "" if the key is absent
  };

  explicit LockAudit(Counts& counts) : counts_(counts) {}

  /// Notes the replicas of the slot's configuration, unless they are known. May throw a Violation.
  void note_members(const cluster::ReplicaTable& table, uint16_t slot);
  /// May throw a Violation.
  void note_accepted(cluster::BackendSerial backend, uint16_t slot, const std::string& key,
                     const State& state);

 private:
  using Backends = std::set<cluster::BackendSerial>;
  struct Quorum {
    Backends replica_set;
    uint32_t majority = 0;
  };
  struct Accepted {
    State state;
    Backends by;
  };
  struct Key {
    uint16_t slot = 0;
    State chosen;
    bool has_lock_ended = false;  ///< some backend has accepted the end of the chosen lock
    std::map<base::Version, Accepted> accepted;
  };

  bool is_chosen(uint16_t slot, const Accepted& accepted) const;
  void choose(const std::string& name, Key& key, const State& state);
  void check_successor_of_lock(const std::string& name, Key& key, const State& next);
  void check_record(const State& before, const State& now);

  Counts& counts_;
  std::map<std::pair<uint16_t, uint32_t>, std::vector<Quorum>> quorums_;  // by slot, configuration
  std::map<std::string, Key> keys_;
  std::map<redis::TransactionId, std::vector<redis::QuorumCommand>> committed_;
  std::set<redis::TransactionId> aborted_;
};

}  // namespace quorate::quorum_simulation
