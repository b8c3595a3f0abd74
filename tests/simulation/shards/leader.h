// Leader: one leader of the group, with the production Failover and its connections to the servers.
// A former leader keeps its old map, and goes on sending commands until it is stopped.
#pragma once

#include <array>
#include <deque>
#include <map>
#include <memory>

#include "consensus/failover/failover.h"
#include "tests/simulation/shards/site.h"

namespace quorate::shard_simulation {

class Leader {
 public:
  /// With `older`, the leader is of a generation that has gone on from that map by itself. It must
  /// change no role and no mark.
  Leader(Site& site, size_t number, const Map& older = nullptr);

  void on_commit();
  void depose() { is_former_ = true; }
  /// What the leader has sent may still arrive.
  void stop() { is_stopped_ = true; }
  void freeze(Instant until) { frozen_until_ = until; }
  Instant frozen_until() const { return frozen_until_; }
  void cut(const Server& server, Instant until) {
    site_.cut_from_leader_until[&server] = std::max(site_.cut_from_leader_until[&server], until);
    cut_until_[server.number()] = until;
  }
  failover::ServerReport report_of(cluster::BackendSerial backend) const {
    return failover_.report_of(*map_, backend);
  }

 private:
  friend class PathRun;

  using Connection = LeaderConnection;

  /// Only the digest of a state reads this (state_digest.cpp).
  struct Progress {
    size_t command = 0;  // 1 + the index of the last request's action; 0 for a poll
    uint64_t polls = 0;  // that have arrived
  };

  void step();
  /// Runs `action` and a step when the leader next runs after `delay`.
  void hear(Duration delay, Action action);
  void propose(failover::ShardProposal proposal);
  void send(failover::ServerRequest request);
  void arrive(Connection& connection, const failover::ServerRequest& request, Server* named,
              Instant deadline);
  /// Does what ServerRequests does before a poll.
  void kill_earlier_connections(Connection& connection);
  void forget(cluster::BackendSerial backend);
  void end_unanswered(Connection& connection, bool is_poll, Duration delay);

  Site& site_;
  Scheduler& scheduler_;
  size_t number_;
  failover::Failover failover_;
  Map map_;
  std::deque<Connection> connections_;
  std::map<cluster::BackendSerial, Connection*> current_;
  std::vector<Instant> cut_until_;
  std::array<Progress, cluster::kMaxShardServers> progress_{};  // by server
  bool is_proposing_ = false;
  Instant frozen_until_{};
  Instant wake_ = base::kNever;
  bool is_of_older_generation_ = false;
  bool is_former_ = false;
  bool is_stopped_ = false;
};

}  // namespace quorate::shard_simulation
