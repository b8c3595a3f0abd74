// FailoverDriver: carries out Failover for the shards of Redis pools, while this proxy leads the
// group.
//
//   map, time ─► Failover ─► ServerRequests ─► servers ─► answers ─┐
//                  ▲    └──► SetShard ───────► group ───► outcome ─┤
//                  └───────────────────────────────────────────────┘
//
// This class decides nothing. Each term of leadership has a Failover of its own, and answers from
// an earlier term are dropped. A step always runs from a timer, never within a callback of the
// membership. Runs on the control loop. Called by ShardService.
#pragma once

#include <uv.h>

#include <cstdint>
#include <memory>

#include "consensus/failover/failover.h"
#include "proxy/common/timer.h"
#include "proxy/config/settings.h"
#include "proxy/control/shards/io/server_requests.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class FailoverDriver {
 public:
  /// All arguments must outlive this object.
  FailoverDriver(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
                 member::Membership& membership);

  /// Takes a step in the next turn of the loop. Called for each new map.
  void wake();
  /// Notices that this proxy has begun or ceased to lead.
  void on_tick();
  /// The loop must keep running until the handles are closed.
  void close();

  /// Returns an empty report unless this proxy leads the group.
  failover::ServerReport report_of(cluster::BackendSerial backend) const;

 private:
  /// Returns true if this proxy leads. Replaces the Failover of a term that is over.
  bool follow_term();
  void step();
  void note_connectivity(const cluster::ClusterMap& map);
  void propose(const failover::ShardProposal& proposal);

  member::Membership& membership_;
  std::shared_ptr<const group::Connectivity> table_;  ///< the one that `failover_` knows
  raft::Index table_index_ = 0;                       ///< of the map at that time
  common::Timer timer_;
  uint64_t term_ = 0;  ///< the term of `failover_`, or 0
  std::unique_ptr<failover::Failover> failover_;
  ServerRequests requests_;
};

}  // namespace quorate::control
