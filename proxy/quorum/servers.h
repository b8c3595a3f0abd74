// Servers: this worker's observations of the pool's servers: which servers lose requests, how far
// each server is, and which Redis release it runs. Other parts use them to choose a replica.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

class Servers {
 public:
  explicit Servers(const Context& context) : context_(context) {}

  /// Follows a new table: forgets the servers that were removed.
  void adopt();

  /// Returns true if the server was silent until now.
  bool note_answer(cluster::BackendSerial backend) {
    return !silent_since_.empty() && silent_since_.erase(backend) != 0;
  }
  /// Returns the replicas that have not answered since they lost a request.
  ReplicaMask silent_of(const ReplicaSet& set) const;
  void note_lost_request(cluster::BackendSerial backend);
  /// Returns true if the server has lost a request recently.
  bool is_avoided(const ReplicaSet::Replica& replica) const;
  /// Takes the time of an answer. `index` may belong to an earlier table, or be kNobody.
  void note_round_trip(cluster::BackendIndex index, cluster::BackendSerial backend,
                       base::Instant sent_at);
  /// Returns the longest round trip of these replicas. That of an unmeasured server is 0.
  base::Duration round_trip_of(const ReplicaSet& set, ReplicaMask replicas) const;
  /// Returns the replicas that are clearly farther than a quorum of the others.
  ReplicaMask distant_of(const ReplicaSet& set) const;
  /// Returns true, once in a while, if the server's round trip should be measured again.
  bool is_measurement_due(const ReplicaSet::Replica& replica);
  void note_faulty(cluster::BackendSerial backend);
  /// Returns true if the server is avoided, or was found faulty recently.
  bool is_read_last(const ReplicaSet::Replica& replica) const;
  /// Returns true if the server loses all requests, and is ejected or has done so for a whole
  /// request timeout. A short silence may only mean a slow server or a reconnect.
  bool is_gone(cluster::BackendSerial serial) const;
  /// Returns true if so many replicas lost their last request that a write would end as unknown.
  bool seems_without_quorum(uint16_t slot) const;

  void note_release(cluster::BackendSerial backend, uint32_t release) {
    releases_[backend] = release;
  }
  /// Returns UINT32_MAX if the release is not known.
  uint32_t release_of(const ReplicaSet::Replica& replica) const;
  /// Returns the replica with the oldest release. REQUIRES: `replicas` is not empty.
  uint8_t oldest_of(const ReplicaSet& set, ReplicaMask replicas) const;

  /// Returns the oldest release of all servers, or nullopt if no server is known to be newer.
  std::optional<uint32_t> oldest_of_mixed_releases() const;

  /// Returns the replica to try first, modulo the size of the set. Rotating it spreads the load.
  uint32_t next_turn() { return turn_++; }
  void set_next_turn(uint8_t replica) { turn_ = replica; }

 private:
  /// The shortest round trips of two periods. Load and pauses only make a round trip longer.
  struct RoundTrips {
    cluster::BackendSerial backend{};
    base::Duration current{};
    base::Duration previous{};
    base::Instant period_ends_at{};
    base::Instant measured_at{};  // by the last request that was sent only for that
  };

  base::Duration round_trip_of(const ReplicaSet::Replica& replica) const;

  const Context& context_;

  std::vector<RoundTrips> round_trips_;       // by BackendIndex
  std::vector<base::Instant> avoided_until_;  // by BackendIndex
  std::map<cluster::BackendSerial, base::Instant> silent_since_;
  std::map<cluster::BackendSerial, base::Instant> faulty_until_;
  std::map<cluster::BackendSerial, uint32_t> releases_;
  uint32_t turn_ = 0;
};

}  // namespace quorate::quorum
