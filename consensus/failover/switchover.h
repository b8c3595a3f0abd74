// Switchover: moves the primary role from a draining primary to a replica that is in sync, without
// a loss.
//
//   SetShard names the target ─► SetReplicaPassword at the target ─► FAILOVER TO
//                             ─► SET view ─► SetShard: the target is the primary
//
// Workers hold commands while the map names a failover target. An attempt that fails takes the name
// out again, and the next one waits.
#pragma once

#include <optional>
#include <string>

#include "consensus/failover/shard_servers.h"

namespace quorate::failover {

class Switchover {
 public:
  /// Names a failover target if the primary drains and a replica can take over.
  void consider(ShardServers& servers);
  /// REQUIRES: the shard has a failover target.
  void step(ShardServers& servers);

  /// Returns why the primary has not switched over, or nullopt.
  const std::optional<std::string>& join_refusal() const { return join_refusal_; }

 private:
  struct Attempt {
    cluster::BackendSerial failover_target{};
    base::Instant began_at{};
    cluster::Nonce password;
    LogicalTime password_sent = 0;
    LogicalTime failover_to_sent = 0;
  };

  void send_commands(ShardServers& servers, const ServerState& primary,
                     const ServerState& failover_target);
  void fail(ShardServers& servers, const std::string& why);

  Attempt attempt_;
  uint32_t failures_ = 0;
  base::Instant next_attempt_{};
  std::optional<std::string> join_refusal_;
};

}  // namespace quorate::failover
