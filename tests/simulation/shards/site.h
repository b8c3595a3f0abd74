// Site: what the leaders and proxies of a world share: the servers of one shard, the committed
// maps, and the oracle. The Raft log is taken as correct, so a commit is one call of the production
// apply(). Leaders and proxies learn of it late, or never.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "consensus/failover/failover.h"
#include "tests/simulation/shards/cases.h"
#include "tests/simulation/shards/oracle.h"
#include "tests/simulation/shards/server.h"

namespace quorate::shard_simulation {

using Map = std::shared_ptr<const cluster::ClusterMap>;

inline const cluster::Pool& pool_in(const Map& map) { return map->pools.begin()->second; }
inline const cluster::Shard& shard_in(const Map& map) { return pool_in(map).shards.front(); }

/// A leader's connection to a server.
struct LeaderConnection {
  Server& server;
  uint64_t process;
  std::pair<uint32_t, size_t> term;  ///< the generation, and the number of the leader
  uint64_t watched = 0;              ///< the server's touches at the last WATCH
  failover::Ticket ticket{};
  bool is_open = true;  ///< at the leader
  bool is_named = false;
  bool is_fenced = false;  ///< it has killed the earlier ones
  bool is_killed = false;
};

class Site {
 public:
  Site(Scheduler& of_world, size_t server_count, cluster::ClusterVersion cluster_version);

  /// Returns the settings under which a server is a backend of the shard.
  static cluster::BackendSpec spec_of(const Server& server);
  Server& server_at(const std::string& address) { return *servers[std::stoul(address)]; }
  Server& server_of(const Map& in, cluster::BackendSerial backend) {
    return server_at(in->backends.at(backend).spec.address);
  }
  Server& primary() { return server_of(map, shard_in(map).primary.backend); }
  cluster::Consistency mode() const { return pool_in(map).spec.consistency; }
  /// Returns nullptr if the server is not in the pool.
  const cluster::Backend* backend_of(const Server& server) const;

  /// Returns false if the map refuses the change.
  bool commit(const cluster::Change& change);
  /// Goes back to an earlier map, as `member recover` does on a member that was behind.
  void recover(const Map& earlier);
  /// Tells the oracle whether a server is left that must have all writes.
  void review();
  /// A known limit: a proxy that knows only `none` accepts a server that has no mark, has restarted
  /// from an old file, or was removed. `was_unmarked` tells of the start of its connection.
  bool cannot_fence(const Server& server, bool was_unmarked);
  bool is_known_as_diverged(const Server& server) const;
  /// Returns true if the server was neither frozen nor cut off from the leader in the last `time`.
  bool has_answered_leader(const Server& server, Duration time);
  /// Returns the writes in the server's file, without those whose ack round it lacks.
  Elements counted_in_file(const Server& server) const;
  /// Returns true if a rollback or a forced recovery has gone on without the server's file.
  bool has_given_up_file(const Server& server) const;
  /// A script has changed the mark.
  void note_forgery() { forged_in_ = shard_in(map).view; }
  /// A forged mark can hide a newer view from a proxy whose plan has this `shard`.
  bool may_be_deceived(uint32_t view_of_plan) const { return view_of_plan < forged_in_; }
  /// A proxy with this `plan` acknowledges a write.
  void check_copies(const Map& plan, size_t element);
  void note_written(const Server& server, size_t element);
  /// A proxy with the plan `shard` acknowledges a write, and takes `position` for its last one.
  void note_position(size_t element, cluster::WritePosition position, const cluster::Shard& shard,
                     uint32_t view_when_sent);

  Scheduler& scheduler;
  Oracle oracle;
  CaseWatch cases{*this};
  Server::Listeners listeners;
  std::vector<Server*> servers;  ///< those of the shard, then a stranger
  std::vector<LeaderConnection*> named_connections;
  bool may_keep_settings = false;  ///< a released server may have the group's settings
  std::map<const Server*, Instant> cut_from_leader_until;
  Map map;
  std::function<void()> on_commit;

 private:
  void announce(Map next);
  void check_replicas(const Map& next);
  /// Returns false if a forced recovery passes the server over, and protects it.
  bool can_recover_from(cluster::BackendSerial backend);
  /// Returns true under `none`, and until the first primary term after it.
  bool works_as_none() const;
  /// An empty server must not become the primary while another one may have the data.
  void check_empty_start(const cluster::Shard& next);

  /// Data that has reached the position of an acknowledged write must have that write.
  void check_positions(const Server& server, const cluster::Shard& shard);

  struct Acknowledged {
    size_t element;
    uint32_t since;
    cluster::WritePosition position;
  };

  std::deque<Server> storage_;
  std::set<std::string> primaries_;  // the processes that a map has named
  uint32_t forged_in_ = 0;           // the view of the last forgery
  // These servers have saved a password, and have left the shard or were needed before their join
  // ended.
  std::set<const Server*> forgotten_files_;
  std::vector<cluster::Nonce> lost_passwords_;  // a recovered map does not know who has got these
  std::vector<Acknowledged> acknowledged_;
  std::map<size_t, uint32_t> terms_;  // by element: the primary term of its acknowledgement
  std::map<size_t, cluster::WritePosition> before_writes_;  // by element; of the first attempt
  Map lost_;                                                // the last map before a forced recovery
};

}  // namespace quorate::shard_simulation
