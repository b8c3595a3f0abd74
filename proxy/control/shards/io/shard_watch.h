// ShardWatch: drives everything that tells the operator about shards. It decides nothing about the
// servers' roles.
//
//   every proxy    ProgressWatch   polls the servers, for the lag and for estimates
//                  ShardLog        logs what changes in the map
//                  ShardFacts      go to the workers, for QUORATE STATUS
//   the leader     LossTracker     finds out what each failover has lost
//                  join refusals   go into the map when they change, so every proxy can show them
//
// Runs on the control loop. ShardService calls on_tick() ten times a second.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <map>

#include "consensus/failover/report.h"
#include "proxy/control/health/backend_tracker.h"
#include "proxy/control/shards/io/loss_tracker.h"
#include "proxy/control/shards/io/progress_watch.h"
#include "proxy/control/shards/io/shard_log.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::control {

class ShardWatch {
 public:
  /// Returns what the leader knows about a server of a shard.
  using ReportOf = std::function<failover::ServerReport(cluster::BackendSerial)>;

  /// `settings`, `topology` and `facts` must outlive this object.
  ShardWatch(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
             const Topology& topology, relay::ProcessFacts& facts, ReportOf report_of);

  /// Without `has_caught_up`, the map is history.
  void on_tick(member::Membership& membership, const BackendTracker& backends, bool has_caught_up);
  /// The loop must keep running until the handles are closed.
  void close();

  const ProgressTable& progress() const { return progress_.table(); }
  const LossTracker& losses() const { return losses_; }

 private:
  void publish_facts(const BackendTracker& backends, base::Instant now);
  void note_join_refusals(member::Membership& membership, base::Instant now, uint64_t unix_seconds);

  const Topology& topology_;
  relay::ProcessFacts& facts_;
  ReportOf report_of_;
  ProgressWatch progress_;
  LossTracker losses_;
  ShardLog log_;
  cluster::Index facts_index_ = 0;
  base::Instant next_facts_{};
  base::Instant not_leading_at_{};
  base::Instant next_refusals_{};
  /// The earliest time of a server's next NoteJoinRefusal. Times in the past are dropped.
  std::map<cluster::BackendSerial, base::Instant> next_notes_;
};

}  // namespace quorate::control
