// Steward: the succession of one shard. It asks its parts in the order of urgency: who leads
// (HandingOver, Leading), who is waited for (Retinue), the servers' state (upkeep.h), who joins
// (Joining), and which proxies must be kept out (Fencing). All parts begin anew with each reign.
#pragma once

#include <functional>
#include <string>

#include "consensus/failover/desk.h"
#include "consensus/failover/fencing.h"
#include "consensus/failover/handing_over.h"
#include "consensus/failover/joining.h"
#include "consensus/failover/leading.h"
#include "consensus/failover/retinue.h"
#include "consensus/failover/trail.h"

namespace quorate::failover {

class Steward {
 public:
  Steward(uint64_t number, cluster::PoolSerial pool, std::string name,
          const std::function<cluster::Nonce()>& draw,
          const cluster::MembersByBackend& answering_others)
      : pool_(pool), name_(std::move(name)), desk_(number, draw, answering_others) {}

  /// Does nothing unless the map or an answer is new, or a time has come. REQUIRES: `map` has the
  /// shard.
  void step(const cluster::ClusterMap& map, base::Instant now, Succession::Output& output);

  void saw(Moment errand, Sighting sighting, base::Instant now);
  /// Returns the desk, for an answer after which the next step must run.
  Desk& wake() {
    due_ = {};
    return desk_;
  }

  bool serves(cluster::BackendSerial backend) const;
  ServerReport report_of(const cluster::ClusterMap& map, cluster::BackendSerial backend) const;

 private:
  struct Reign {
    Trail trail;
    Leading leading;
    HandingOver handing_over;
    Retinue retinue;
    Joining joining;
    Fencing fencing;
  };

  void decide();

  cluster::PoolSerial pool_;
  std::string name_;
  Desk desk_;
  Reign reign_;
  cluster::BackendSerial primary_{};
  raft::Index stepped_ = 0;
  base::Instant due_{};
};

}  // namespace quorate::failover
