// ProgressTable: what this proxy has seen of the Redis servers of shards. It gives the lag of a
// replica, and the estimate of what a failover has lost. No failover decision depends on it.
//
// Bounds: two processes for each server, and kMaxSamples samples for each process. Older samples
// lie further apart. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "backends/redis/server_progress.h"
#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"
#include "consensus/failover/report.h"

namespace quorate::control {

/// Returns why the server is not the former primary of `loss` with its data, or nullopt.
std::optional<std::string> refusal_to_read_back(const cluster::Loss& loss,
                                                const redis::ServerProgress& seen,
                                                const std::optional<cluster::DataMark>& mark);

class ProgressTable {
 public:
  static constexpr size_t kMaxSamples = 64;

  /// Records the answer to a poll. Polls that were sent together must have the same `asked`.
  void saw(cluster::BackendSerial backend, redis::ServerProgress progress, base::Instant asked);
  /// Records that the connection to the server has ended.
  void missed(cluster::BackendSerial backend, base::Instant now);
  /// Forgets the servers that have left the map.
  void keep_only(const cluster::ClusterMap& map);

  /// Returns the server's newest answer, or nullptr if it was asked for before `since`.
  const redis::ServerProgress* seen_since(cluster::BackendSerial backend,
                                          base::Instant since) const;
  /// Returns nullopt unless `backend` is a replica in `shard`, seen with the primary's stream.
  std::optional<failover::Lag> lag_of(const cluster::Shard& shard,
                                      cluster::BackendSerial backend) const;

  /// Returns false if the former primary was not seen with `findings.stream`. Otherwise estimates
  /// the part of that stream from `findings.offset` on. The numbers are only lower bounds if the
  /// server may have run on after the last poll; `has_seen_end` is true if it has taken no write
  /// since.
  bool estimate_tail(const cluster::ShardServer& former, cluster::LossFindings& findings,
                     bool has_seen_end = false) const;
  /// Estimates by the number of keys, for a successor that has not copied the former primary.
  /// `own_keys` of each server's keys belong to quorate.
  void estimate_keys(const cluster::ShardServer& former, uint64_t successor_keys, uint64_t own_keys,
                     cluster::LossFindings& findings) const;

 private:
  struct Sample {
    base::Instant asked;
    uint64_t offset;
    uint64_t writes;
  };
  struct Track {
    redis::ServerProgress newest;
    std::vector<Sample> samples;  ///< of one stream; no field ever falls
    base::Instant missed = base::kNever;

    double writes_at(double offset) const;
    base::Duration pause() const;
    bool has_ended() const;
  };
  struct Server {
    Track current;
    Track previous;  ///< the process before the last restart
  };

  const Track* track_of(const cluster::ShardServer& server) const;

  std::map<cluster::BackendSerial, Server> servers_;
};

}  // namespace quorate::control
