// World: one shard of a Redis pool, with leaders, proxies, clients and faults, from one seed.
//
// A world has a time of faults (nemesis.cpp), and then a calm. In the calm the shard must repair by
// itself: every server is in sync again, or is released if the pool has no copies any more. The
// health checks and the reading of lost writes are modelled only by the changes that they make.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/shards/leader.h"
#include "tests/simulation/shards/mix.h"
#include "tests/simulation/shards/proxy.h"
#include "tests/simulation/shards/tampering_client.h"

namespace quorate::shard_simulation {

class World {
 public:
  World(Scheduler& scheduler, const Mix& mix, cluster::ClusterVersion cluster_version);

  void run();
  std::string setting() const;

 private:
  friend class PathRun;

  struct Health {
    uint32_t failures = 0;
    Instant suspected_until{};
  };

  void set_up_servers();
  void define_pool(cluster::Consistency mode);
  void on_emptying(const Server& server, const Server& source);
  void elect();
  void check_health();
  void send_command();
  void begin_command(Proxy& proxy);
  /// Returns what keeps the shard from being healthy, or nullptr.
  const char* flaw();
  bool has_own_settings(const Server& server) const;
  const char* flaw_of(const Server& server);
  /// Lets the time pass until each fault has ended.
  void await_calm();
  void repair();
  /// A forced recovery may have forgotten that a server is back.
  void repeat_operators_changes();
  void act_on_join_refusals(bool may_empty = true);
  void adopt_servers();
  void prove_service();
  void prove_surrender();

  // nemesis.cpp
  void strike(Fault fault);
  void strike_server(Fault fault, Server& server, Instant until);
  void strike_leader(Fault fault, const Server& server, Instant until);
  void drain(const Server& server, Instant until, bool replaces);
  void ambush_joiner(Server& server);
  void kill_unseen(Server& server);
  void outlive_replicas();
  void send_deadly_request(Proxy& proxy);
  void hide_resync(Server& server, Proxy& proxy);
  void kill_failover_target();
  void give_up_primary(const Server& successor);
  void time_failover();
  void recover();
  void recover_by_force(const Map& earlier);
  void restart(Server& server);
  /// Starts the server at `when`, unless another fault has started it.
  void start_at(Server& server, Instant when, bool with_file);
  void swap_addresses(Server& server, Server* other, Instant until);
  void drain_for_long();
  void strengthen();
  void miss_fence(Proxy& proxy);
  Duration fault_length();

  // lost_majority.cpp
  void lose_majority();
  void prove_calm_recovery();
  /// `untouched` is a server that the new generation cannot reach, or nullptr.
  void run_older_generation(const Map& lost, const Server* untouched);

  // power_failure.cpp
  void fail_power();
  /// Returns the servers that have run.
  std::vector<Server*> cut_power();
  /// Does what `quorate pool recover` does.
  void give_up_missing();
  /// Returns false if the shard has no primary after `longest`.
  bool await_primary(Duration longest);

  Scheduler& scheduler_;
  const Mix& mix_;
  size_t server_count_;
  Site site_;
  cluster::PoolSpec spec_;
  std::vector<Health> health_;
  std::vector<cluster::ServerLimits> own_limits_;
  std::deque<Leader> leaders_;
  std::deque<Leader> older_leaders_;  // of a generation that a recovery has left out
  std::deque<Proxy> proxies_;
  Elements
      of_lost_majority_;  // what its primary had acknowledged; no join may delete the last copy
  std::optional<TamperingClient> tampering_client_;  // if the mix has one
  size_t next_element_ = kForeignKeys + 1;
  std::vector<Fault> struck_;
  Instant faults_end_{};
  bool has_clients_ = true;
  bool needs_calm_start_ = false;
  std::map<const Server*, size_t> written_outside_;  // since the server was released
};

}  // namespace quorate::shard_simulation
