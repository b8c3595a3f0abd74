// World: one memcached shard, its proxies and the group's leader, all determined by a seed. The
// production ShardInvalidator, CacheWarmer and CacheFailover run against CacheModel.
//
//   faults and writes (8 s) ─► faults end, all are in sync ─► last writes ─► replicas are warm
//
// The world stands in for the relay, for Raft and for the health checks. world.cpp has the parts
// and the network, and nemesis.cpp has the faults.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/random.h"
#include "proxy/control/shards/cache_failover.h"
#include "proxy/memcached/shards/shard_invalidator.h"
#include "tests/simulation/kit/event_queue.h"
#include "tests/simulation/memcached/cache_model.h"
#include "tests/simulation/memcached/oracle.h"

namespace quorate::memcached_simulation {

enum Count : uint8_t {
  kWrites,
  kReported,
  kWarmKeys,
  kJoins,
  kWarmPromotions,
  kColdPromotions,
  // Of a MigrationWorld.
  kMigrations,
  kCancelledMigrations,
  kHits,
  kKills,
  kFencedRequests,
  kLateReports,
  kFailovers,
  kCounts
};
inline constexpr std::array<std::string_view, kCounts> kCountNames = {
    "writes",    "reported", "warm_keys", "joins",  "warm_leads",   "cold_leads", "migrations",
    "cancelled", "hits",     "kills",     "fenced", "late_reports", "failovers"};

class World : public kit::EventQueue {
 public:
  World(uint64_t seed, bool verbose);

  /// Throws a Violation if a guarantee breaks.
  void run();
  std::string describe() const;

  std::array<uint64_t, kCounts> counts{};

 private:
  using OnReply = std::function<void(std::string_view)>;  ///< empty if there is no reply

  struct Connection {
    bool is_open = false;
    uint32_t generation = 0;
    base::Instant held_until{};  ///< nothing passes before this time
    base::Instant refused_until{};
    base::Instant last_there{};
    base::Instant last_back{};
    std::deque<OnReply> waiting{};
  };
  struct Proxy {
    std::unique_ptr<memcached::ShardInvalidator> copies;
    std::vector<Connection> connections;  // by server
    size_t primary = 0;
    uint32_t view = 0;
    /// The old view in which a write has ended, until a read of the view mark follows.
    std::optional<uint32_t> unchecked_view{};
    base::Instant timer = base::kNever;
    base::Instant stalled_until{};
    base::Instant deaf_until{};
  };
  struct Server {
    CacheModel model;
    bool is_up = true;
    uint32_t outages = 0;
  };
  enum class Command : uint8_t { kSet, kDelete, kInvalidate, kTouch, kFlush };

  base::Duration within(base::Duration max);

  // Proxies.
  void start_proxy(size_t proxy);
  void adopt(size_t proxy);
  /// Runs `action` when the proxy does not stand still, and then sends the proxy's requests.
  void wake(size_t proxy, base::Instant time, Action action);
  void carry_out(size_t proxy);
  /// Returns false if the request cannot be sent.
  bool send(size_t proxy, size_t server, std::function<std::string()> execute, OnReply on_reply);
  void deliver(size_t proxy, size_t server, uint32_t generation, const std::string& reply);
  void reset(size_t proxy, size_t server);
  /// Notes the case of a proxy that has got a newer map between a write and its read of the mark.
  void watch_view_mark(Proxy& proxy, uint32_t written_in, std::string_view reply);
  /// Returns the number of keys whose value the primary shares with a replica that is in sync.
  size_t copied_keys();

  // Clients.
  void plan_clients();
  void write(size_t proxy, size_t key, Command command);
  std::vector<Bond> execute(size_t server, size_t key, Command command, size_t size);

  // The group.
  cluster::Shard& shard() { return map_.pools.begin()->second.shards.front(); }
  cluster::BackendState& state_of(size_t server);
  void tick();
  void step();
  void commit(const cluster::Shard& next);
  void publish();
  bool is_whole();
  void check_servers();
  void check_warmth();

  // nemesis.cpp
  void strike();
  void disturb_link(size_t proxy, size_t server, base::Instant end);
  void disturb_proxy(size_t proxy, base::Instant end);
  /// The proxy dies as it stores a copy. The copy arrives late, behind a write of another proxy.
  void ambush(size_t proxy, size_t replica);
  void hide_map(size_t proxy, base::Instant end);
  void take_down(size_t server, base::Instant end);
  void drain(base::Instant end);
  void change_leader();

  base::Random random_;
  const base::Duration latency_;
  const std::vector<std::string> keys_;
  uint64_t faults_ = 0;
  uint64_t bursts_ = 0;
  bool has_ambush_ = false;
  Oracle oracle_;

  uint64_t last_sequence_ = 0;
  base::Instant calm_at_{};

  std::vector<Server> servers_;
  std::vector<Proxy> proxies_;
  cluster::ClusterMap map_;
  std::optional<control::CacheFailover> failover_;
  uint32_t term_ = 0;
};

}  // namespace quorate::memcached_simulation
