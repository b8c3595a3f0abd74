// TamperingClient: a hostile client whose scripts break the replicas and forge the mark. It also
// checks what the cluster promises about that:
//
//   - The shard repairs itself. An operator acts only on a forged mark that a restart has outlived.
//   - A forged view never reaches the map.
//   - A replica that has skipped a command keeps its keys until a snapshot has arrived. Its resyncs
//     are paced, no empty server or older snapshot is preferred to it, and its promotion records a
//     possible loss.
#pragma once

#include <vector>

#include "tests/simulation/shards/site.h"

namespace quorate::shard_simulation {

class TamperingClient {
 public:
  explicit TamperingClient(Site& site);

  /// Sends a command that fails at each replica.
  void break_replicas();
  /// Does so for some seconds, and returns at their end.
  void keep_breaking_replicas();
  void forge_mark();
  /// The primary saves a snapshot, and restarts from it after both kinds of tampering.
  void outlive_snapshot();
  /// Another cluster, or a newer generation of this one, marks and claims the primary. Returns the
  /// mark that must stay.
  Mark take_over(bool is_newer_generation);

  void on_commit();
  void on_emptying(const Server& server);
  /// Returns what is left of the tampering, or nullptr.
  const char* flaw() const;

 private:
  /// Returns nullptr if no proxy would run a script now.
  Server* open_primary();
  Mark forgery_of(const Mark& mark);
  bool is_known_as_diverged(const cluster::Shard& shard, const Server& server) const;
  void check_promotion(const cluster::Shard& before);

  Site& site_;
  Scheduler& scheduler_;
  Map last_map_;
  uint32_t named_since_ = 0;      // the view from which the map has named no process of the primary
  std::vector<Mark> true_marks_;  // that the client has read
};

}  // namespace quorate::shard_simulation
