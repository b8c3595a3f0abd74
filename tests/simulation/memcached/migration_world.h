// MigrationWorld: one migration of a memcached pool, determined by a seed. The production map,
// MigrationRunner, CacheAttempt, MigrationInvalidator and CacheWarmer run against CacheModel. In a
// pool with shards, ShardInvalidator and CacheFailover run too.
//
// The world stands in for the relay, for Raft and for the CacheCopier. migration_world.cpp has the
// proxies, the clients and the faults, migration_copier.cpp has the runner, and
// migration_shards.cpp has the replicas and the failovers.
//
// The guarantee: a read returns no value that is older than a write which was acknowledged before
// the read began. After one broken link, that holds 2.5 s later. After more faults, it holds when
// they are over, unless the writing proxy was killed. A fault may leave an unchecked copy for 3 s.
// A failover has the exceptions of oracle.h.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proxy/control/migration/migration_runner.h"
#include "proxy/memcached/shards/migration_invalidator.h"
#include "tests/simulation/memcached/world.h"

namespace quorate::memcached_simulation {

class MigrationWorld : public kit::EventQueue {
 public:
  MigrationWorld(uint64_t seed, bool verbose);

  /// Throws a Violation if a guarantee breaks.
  void run();
  std::string describe() const;

  std::array<uint64_t, kCounts> counts{};

 private:
  using OnReply = std::function<void(std::string_view)>;  ///< empty if there is no reply
  using Map = std::shared_ptr<const cluster::ClusterMap>;
  static constexpr cluster::PoolSerial kPool{1};
  static constexpr size_t kNodes = 3;
  static constexpr size_t kServers = 2 * kNodes;  ///< server n belongs to node n % kNodes

  struct Connection {
    base::Duration latency{};  ///< the longest
    uint32_t generation = 0;
    base::Instant held_until{};
    base::Instant refused_until{};
    base::Instant last_there{};
    base::Instant last_back{};
    std::deque<OnReply> waiting{};
  };
  /// A proxy, or the runner.
  struct Party {
    int number = 0;
    cluster::SessionId session{};
    Map map{};
    std::array<Connection, kServers> connections{};
    base::Instant timer = base::kNever;
  };
  struct Proxy : Party {
    std::unique_ptr<memcached::MigrationInvalidator> invalidator{};
    std::array<std::unique_ptr<memcached::ShardInvalidator>, kNodes> shards{};
    std::map<memcached::MigrationInvalidator::Ticket, Action> replies{};
    /// With their servers, by the fence that the proxy knew.
    std::multimap<uint64_t, std::pair<memcached::Write, cluster::BackendId>> open_writes{};
    base::Instant deaf_since = base::kNever;  ///< it hears no map, and loses its session
    base::Instant lease_until = base::kNever;
    std::array<uint64_t, kServers> fences{};  ///< as the servers have shown them
  };
  struct Server {
    CacheModel model;
    bool is_up = true;
    uint32_t outages = 0;
    base::Instant ejected_at{};  ///< if it is still down then
  };
  /// What the CacheCopier knows.
  struct Copier {
    std::shared_ptr<const control::MigrationRoutes> routes;
    std::vector<size_t> servers{};             ///< by node
    std::multimap<size_t, size_t> replicas{};  ///< by node
    std::map<size_t, uint32_t> outages{};      ///< by node, for those of kConnect
    std::map<size_t, std::string> run_ids{};
    std::map<size_t, uint32_t> flushes{};
    std::map<size_t, std::string> reports{};
    std::deque<std::function<std::string()>> work{};  ///< each returns a failure, or ""
    memcached::Outbox out{};
    std::deque<memcached::CacheWarmer> warmers{};
  };
  struct Acknowledged {
    size_t key = 0;
    uint64_t version = 0;
    int proxy = 0;
    base::Instant at{};
    bool is_doubted = false;  ///< a delete has failed, or was overdue
    bool is_deaf = false;
    bool is_lost = false;
  };

  base::Duration within(base::Duration max);
  const cluster::Pool& pool() const { return map_->pools.at(kPool); }
  static size_t server_at(const cluster::Backend& backend);
  static size_t owner_of(const cluster::ClusterMap& map, const std::string& key);
  void found_pool();
  std::vector<cluster::BackendSpec> specs_of(size_t node) const;
  void store_items(const cluster::ClusterMap& before);
  group::Outcome commit(const cluster::Change& change);
  void open_session(Party& party);
  void tick();
  void check_end();

  // The network.
  bool send(Party& party, size_t server, std::function<std::string()> execute, OnReply on_reply);
  void send_all(Party& party, memcached::Outbox& outbox,
                const std::function<void(const memcached::Tag&, std::string_view)>& on_reply);
  static void reset(Connection& connection);
  base::WallTime wall() const;

  // Proxies and clients.
  void start_proxy(Proxy& proxy);
  bool is_up_to_date(const Proxy& proxy) const;
  void adopt(Proxy& proxy);
  void carry_out(Proxy& proxy);
  void renew_lease(Proxy& proxy);
  bool is_fenced(const Proxy& proxy, size_t server);
  void plan_burst(base::Instant begin, base::Duration length);
  void write(Proxy& proxy, size_t key, bool removes);
  void read(Proxy& proxy, size_t key);
  /// Returns the oldest version that a read may return if it begins now.
  uint64_t least_version(const Proxy& reader, size_t key) const;
  void check_item(const Proxy& reader, size_t server, size_t key, uint64_t least);
  /// Checks what a read at this server would return now, because a copy may be old for a moment.
  void check_copies(size_t server);
  bool binds(const Acknowledged& write, const Proxy& reader) const;

  // Faults.
  void strike();
  void count_fault(base::Instant end);
  /// A write under the old ring misses its target at the cutover. Both may then fail too.
  void ambush();
  void disturb_link(Proxy& proxy, size_t server, base::Instant end);
  void take_down(size_t server, base::Instant end);

  // migration_shards.cpp
  void open_shards();
  void adopt_shards(Proxy& proxy);
  /// Sends the requests of the proxy's shards, and returns their next deadline.
  base::Instant carry_out_shards(Proxy& proxy);
  void step_failover();
  void check_health();
  void drain(size_t node, base::Instant end);
  /// Checks the replicas in sync, because one may be promoted at any time.
  void check_replicas();

  // migration_copier.cpp
  void start_runner();
  void advance_runner();
  void start_task(const control::CopierTask& task);
  void plan_step(const control::CopierTask& task, size_t node);
  /// Visits the node's primary and then its replicas. Returns a failure, or "".
  std::string for_each_server(size_t node, const std::function<void(CacheModel&)>& visit);
  std::string look_for_doubts(size_t node);
  std::string flush_if_reported(size_t node);
  void copy_from(size_t source, uint32_t attempt);
  /// Does the copier's next piece of work, or ends its task.
  void work(const std::shared_ptr<Copier>& copier);

  base::Random random_;
  const base::Duration latency_;
  const bool has_shards_;
  std::string change_;
  std::vector<std::string> keys_;  // all migrate; only an ambush writes the last one
  uint64_t planned_faults_ = 0;
  uint64_t faults_ = 0;
  uint64_t link_faults_ = 0;
  bool strikes_at_cutover_ = false;
  bool has_ambush_ = false;
  bool has_lost_fence_ = false;
  bool has_failed_over_ = false;
  bool is_calm_ = false;
  base::Instant calm_at_{};

  Map map_;
  std::vector<Server> servers_;
  std::deque<Proxy> proxies_;
  Party voter_{.number = 100};
  std::unique_ptr<control::MigrationRunner> runner_;
  uint64_t runners_ = 0;
  std::shared_ptr<Copier> copier_;
  control::CacheFailover failover_;

  uint64_t last_version_ = 1;
  std::vector<Acknowledged> acknowledged_;
};

}  // namespace quorate::memcached_simulation
