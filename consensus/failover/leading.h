// Leading: finds a primary for a shard that is not open, or whose primary is dead, has restarted,
// or has been made a replica.
//
//   a follower counts ──► the one with the most data ─┐
//   none does, and the primary's server is back       ├─► REPLICAOF NO ONE ─► SET view ─► SetShard
//                     ──► the server with the newest  ┘
//                         data; all others are spared
//
// Each step is read from the server, so a new leader finishes what its predecessor began.
#pragma once

#include <optional>
#include <string>

#include "consensus/failover/desk.h"

namespace quorate::failover {

/// Returns true if `seen` shows the process that counted, with the data that made it count.
bool is_fit_to_lead(const Desk& desk, const cluster::Follower& follower, const Sighting& seen);

/// Returns false if the server's replica-priority forbids its promotion.
bool is_promotable(const Sighting& seen);

/// Takes the next step towards making `backend` the primary. REQUIRES: `seen` is its sighting.
void crown(Desk& desk, cluster::BackendSerial backend, const Sighting& seen);

class Leading {
 public:
  /// Returns true if the shard is between two primaries, so that no follower may join or leave.
  bool step(Desk& desk);

  /// Returns why the shard cannot get a primary, if `backend` is the reason.
  std::string obstacle_of(cluster::BackendSerial backend) const {
    return backend == hindering_ ? obstacle_ : std::string();
  }

 private:
  enum class Search : uint8_t { kBusy, kBlocked, kNoCandidate };

  bool is_primary_lost(const Desk& desk);
  Search promote_follower(Desk& desk);
  bool continue_with_chosen(Desk& desk);
  bool has_come_to_rest(Desk& desk, cluster::BackendSerial backend, const Sighting& seen) const;
  bool has_seen_all(Desk& desk) const;
  void open_shard(Desk& desk);
  void verify_servers(Desk& desk);
  void drop_restarted(Desk& desk) const;
  void begin_again(Desk& desk);
  void hinder(cluster::BackendSerial backend, std::string words);

  Moment began_ = 0;  // 0 while the primary is in order
  base::Instant began_at_{};
  bool is_demoted_ = false;  // the last sighting of the primary showed a replica or foreign data
  Moment full_seen_ = 0;     // since when a server with keys is seen beside an empty first primary
  std::optional<cluster::ShardServer> chosen_;
  cluster::BackendSerial hindering_{};
  std::string obstacle_;
};

}  // namespace quorate::failover
