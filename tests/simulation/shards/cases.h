// The rare cases of the shard simulation: each was once a defect, and has a seed in CMakeLists.txt.
// Site, Leader and the nemesis tell CaseWatch what happens. It only reads the world.
#pragma once

#include "consensus/cluster/cluster_map.h"
#include "consensus/failover/server_command.h"
#include "tests/simulation/shards/server.h"

namespace quorate::shard_simulation {

class Site;

class CaseWatch {
 public:
  explicit CaseWatch(Site& site) : site_(site) {}

  /// Takes a change of the pool. The site still has the map before it.
  void on_commit(const cluster::Pool& next);
  void on_polled(const Server& server);
  /// Takes a command that has arrived, after the server has run it or its WATCH has stopped it.
  void on_command(const Server& server, const failover::ServerCommand& command, bool is_overtaken);
  /// An operator is about to send REPLICAOF NO ONE.
  void on_detaching(const Server& server);

 private:
  void on_new_term(const cluster::Pool& next);
  /// Returns nullptr if the present map does not manage the server.
  const cluster::ManagedServer* managed(const Server& server) const;

  Site& site_;
};

}  // namespace quorate::shard_simulation
