// OwnWrites: what this proxy says when a shard has gone on from a file, and the cluster asks
// whether a write is missing (consensus/cluster/changes/restart_proof.h). Used by
// OwnWritesReporter. Pure.
//
// The workers know their own writes. A member also answers for its earlier processes, and for the
// observers that it has served without a session. Unless a clean stop has left their positions in a
// file, these may have written anywhere in the views that they knew.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "consensus/cluster/cluster_change.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::control {

class OwnWrites {
 public:
  using Writes = std::span<const relay::WorkerReport::Writes>;

  /// Takes the bytes of encode() from the last process. Returns false if they are damaged.
  bool inherit(std::string_view bytes);
  /// Notes that a proxy which cannot be asked may have known all of `map`.
  void add_unknown_writer(const cluster::ClusterMap& map);
  /// Takes each plan. The workers forget their writes in a pool that they no longer serve.
  void on_plan(const cluster::ClusterMap& map, const relay::ServingPlan& plan);

  /// Returns the answer to all open proofs of `map`. REQUIRES: the workers had the plan of `map`
  /// when they reported `writes`.
  cluster::NoteOwnWrites note(const cluster::ClusterMap& map, cluster::SessionId session,
                              Writes writes) const;
  /// Returns what the next process must know, or nullopt if no shard has a sequence number.
  /// REQUIRES: the workers had stopped when they reported `writes`.
  std::optional<std::string> encode(const cluster::ClusterMap& map, Writes writes) const;

 private:
  using ShardKey = std::pair<cluster::PoolSerial, std::string>;

  bool is_of(const relay::WorkerReport::Writes& writes, const cluster::Pool& pool,
             const std::string& shard) const;
  cluster::WritePosition of_others(const cluster::Pool& pool, const std::string& shard) const;

  std::map<ShardKey, cluster::WritePosition> others_;  // those for which this process answers
  std::map<std::string, cluster::PoolId> served_;
  std::set<cluster::PoolSerial> forgotten_;
};

/// Returns the index of the newest record that may still be proved harmless, or 0.
cluster::Index newest_open_proof(const cluster::ClusterMap& map);

}  // namespace quorate::control
