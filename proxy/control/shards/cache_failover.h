// CacheFailover: chooses the primaries and the replicas in the shards of memcached pools. The map,
// the time and the results of commands go in; commands and changes of the map come out.
//
//   open     the primary's process is recorded
//   join     a server that answers becomes a joining replica, and proxies invalidate its keys.
//            After 3 s it is flushed, is in sync, and gets the term mark that allows copies
//   drop     a replica is ejected, drains, or is another process
//   promote  the primary is ejected, drains, or is another process. All replicas lose the term
//            mark (marks.h); then a replica in sync is promoted. Without such a replica, a flushed
//            server replaces an ejected primary
//   flush    a proxy has reported that a replica has missed a write
//
// Invariants: a foreign server (data_mark.h) is neither primary nor replica; a server that was away
// is flushed before it is in sync or primary; a server has one command at a time. The object serves
// one term of the group's leader, and starts from the map alone.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/cluster_map.h"
#include "consensus/failover/report.h"
#include "proxy/control/shards/cache_command.h"

namespace quorate::control {

class CacheFailover {
 public:
  static constexpr base::Duration kJoinTime = std::chrono::seconds(3);

  struct Output {
    std::vector<CacheCommand> commands;
    std::vector<cluster::SetShard> changes;
  };

  /// Returns what is due. The caller calls it every 100 ms, and may call it at any time.
  Output step(const cluster::ClusterMap& map, base::Instant now);
  /// Takes the result of the server's command. Each command must end once.
  void on_result(cluster::BackendSerial server, const CacheResult& result, base::Instant now);
  /// Returns true if the last step has found a shard that waits for a new primary.
  bool has_vacancy() const { return has_vacancy_; }
  /// Returns why the last command to the server has failed.
  failover::ServerReport report_of(cluster::BackendSerial server) const;

 private:
  /// What is known about a server. A time is kNever while its event has not happened.
  struct Server {
    std::optional<CacheCommand> command;  ///< the command in progress
    base::Instant commanded_at = base::kNever;
    std::string run_id;
    std::string failure;                         ///< of the last command
    cluster::DataMark foreign;                   ///< of the last command
    std::string flush_failure;                   ///< of the last command with a flush
    base::Instant answers_since = base::kNever;  ///< as this process, without a failure
    base::Instant joins_since = base::kNever;
    base::Instant flushed_at = base::kNever;  ///< when the last flush that succeeded was sent
    base::Instant fenced_at = base::kNever;   ///< since then it certainly has no term mark
    base::Instant reported_at = base::kNever;
    uint32_t shown_view = 0;                                ///< the view mark that it has got
    std::map<cluster::BackendSerial, std::string> reports;  ///< the last ones that it has shown
  };
  struct Watch {
    uint32_t view = 0;
    base::Instant view_since{};
    uint32_t old_view = 0;  ///< a view that all proxies have had the time to learn
    base::Instant vacant_since = base::kNever;  ///< the primary should go, or is not recorded
    uint32_t proposed_index = 0;
    base::Instant proposed_at{};
  };
  /// One shard in one step.
  struct Context {
    const cluster::ClusterMap& map;
    const cluster::Shard& shard;
    std::vector<const cluster::Backend*> servers;
    Watch& watch;
    base::Instant now;
    const cluster::Backend* failover_target = nullptr;

    cluster::BackendState state_of(cluster::BackendSerial server) const {
      return map.backends.at(server).state;
    }
  };

  void observe(Context& context);
  const cluster::Backend* choose_failover_target(const Context& context);
  std::optional<cluster::Shard> decide(const Context& context);
  std::optional<cluster::Shard> promote(const Context& context);
  std::optional<cluster::Shard> open(const Context& context);
  cluster::Shard update_replicas(const Context& context);
  void send_command(const Context& context, const cluster::Backend& backend, Output& output);

  bool is_replaced(const cluster::ShardServer& server);
  /// Returns the time from which a flush brings the joining replica in sync, or kNever.
  base::Instant flushable_at(const Context& context, cluster::BackendSerial replica);
  bool needs_flush(const Context& context, cluster::BackendSerial serial);

  std::map<cluster::BackendSerial, Server> servers_;
  std::map<std::pair<cluster::PoolSerial, std::string>, Watch> watches_;
  bool has_vacancy_ = false;
};

}  // namespace quorate::control
