// ProgressHistory: a coarse history of Redis servers, by the calendar. It gives the bounds of a
// loss. A voter keeps it in a file (io/progress_watch.h), so that the bounds are known after a
// power failure. No failover decision depends on it.
//
// Bounds: a server has its two newest processes and those that the map names. A process has
// kMaxSamples samples; older ones lie further apart. Times are ms since the Unix epoch. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/server_progress.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

class ProgressHistory {
 public:
  static constexpr size_t kMaxSamples = 48;

  /// Every write that was acknowledged before `ms` lies at or below `offset`.
  struct Sample {
    uint64_t ms = 0;
    uint64_t offset = 0;  ///< 0 if the server has no backlog, and so does not count its writes
  };
  struct ServerProcess {
    std::string run_id{};
    std::string stream{};
    uint64_t first_ms = 0;  ///< the first answer had arrived by then
    uint64_t seen_ms = 0;   ///< the time of `keys`
    uint64_t keys = 0;
    bool appends = false;
    uint64_t last_save = 0;
    Sample before_save{};  ///< the last poll at which no file was being written
    /// The server's files have its data up to here. With `appends`, the offset is of an earlier
    /// time.
    Sample stored{};
    std::vector<Sample> samples{};  ///< of `stream`, ascending
  };
  struct Server {
    cluster::BackendSerial backend{};
    std::vector<ServerProcess> processes{};  ///< the oldest first
  };

  /// An estimate for a quorum pool. A deleted key counts half while its tombstone is kept.
  struct KeyCount {
    cluster::PoolSerial pool{};
    uint64_t ms = 0;
    uint64_t keys = 0;
  };

  /// Returns an empty history if `bytes` is not a result of encode().
  static ProgressHistory decode(std::string_view bytes);
  std::string encode() const;
  size_t server_count() const { return servers_.size(); }

  /// Records the answer to a poll, which was sent at `asked_ms` and answered at `now_ms`.
  void saw(cluster::BackendSerial backend, cluster::Persistence persistence,
           const redis::ServerProgress& progress, uint64_t asked_ms, uint64_t now_ms);
  /// Forgets what no loss can need. `map` may be older than the history.
  void keep_only(const cluster::ClusterMap& map);

  /// Counts the keys of each quorum pool whose slots all have a majority. Any other pool keeps its
  /// last count, and so does one with a loss that has no bounds yet.
  void count_quorum_pools(const cluster::ClusterMap& map);
  /// Sets the keys before and after the recovery of a quorum pool. Returns false while a replica
  /// has not been seen since its restart.
  bool note_keys_of_quorum(const cluster::ClusterMap& map, const cluster::Pool& pool,
                           cluster::LossBounds& bounds) const;

  /// Sets the bounds of a loss whose new primary has answered with `successor`, and has
  /// `successor_keys` keys. `own_keys` of each server's keys belong to quorate. Missing keys also
  /// become the estimate, if `findings` has none.
  void note_bounds(const cluster::Loss& loss, const redis::ServerProgress& successor,
                   uint64_t successor_keys, uint64_t own_keys,
                   cluster::LossFindings& findings) const;
  /// Returns a time in seconds at which the process had ended, or 0 if it may still run.
  uint64_t end_of(const cluster::ShardServer& server) const;

 private:
  const ServerProcess* find(const cluster::ShardServer& server) const;
  std::optional<KeyCount> count_keys(const cluster::ClusterMap& map, const cluster::Pool& pool,
                                     bool is_recovered) const;
  uint64_t stored_until(const cluster::Loss& loss, const ServerProcess& former,
                        const std::string& successor_run_id) const;

  std::map<cluster::BackendSerial, Server> servers_;
  std::vector<KeyCount> key_counts_;
};

}  // namespace quorate::control
