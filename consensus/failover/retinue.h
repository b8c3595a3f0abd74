// Retinue: watches the followers that are waited for. It lets one count once it shows the view, and
// drops one that no longer follows.
//
// A follower whose link is down looks the same whether the link or the primary has died, and in the
// second case it has the only copy. So a follower is dropped only if the primary has answered a
// look that began after the doubt.
#pragma once

#include <map>

#include "consensus/failover/desk.h"
#include "consensus/failover/trail.h"

namespace quorate::failover {

/// Returns true if it has proposed. Records in the map what decides whether a replica may be
/// promoted: its replica-priority, and commands that it has skipped. Such a replica is dropped at
/// once, also if its primary is dead. Also records whether each server is persistent.
bool note_fitness(Desk& desk);

/// Proposes the shard without the follower, in a new view.
void drop_follower(Desk& desk, cluster::BackendSerial backend);

class Retinue {
 public:
  void step(Desk& desk, const Trail& trail);

 private:
  std::map<cluster::BackendSerial, Moment> doubts_;
};

}  // namespace quorate::failover
