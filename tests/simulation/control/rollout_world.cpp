// A world in which each voter runs RolloutRunner, restores_fence() and ForgeryCheck for one pool,
// while an operator changes its key policies. Each voter is a proxy too, and keeps using the
// servers with its old policies while it is cut off. Servers stop, are ejected, restart, and get a
// forged fence. One server of a byzantine pool only claims to be fenced. The checks:
//
//   - After a rollout is complete, no proxy with older policies can use the pool. A server that has
//     lost its fence is excused until a runner has visited it.
//   - A fence is raised only when each proxy with a session knows it.
//   - A repair never lowers a true fence.
//   - After the last fault, the rollout ends, and each server in service has its fence.
#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "backends/wire/resp_tree.h"
#include "proxy/control/migration/migration_runner.h"
#include "proxy/control/rollout/rollout_runner.h"
#include "proxy/control/shards/forgery.h"
#include "tests/simulation/control/worlds.h"
#include "tests/simulation/kit/swarm.h"

namespace quorate::control_simulation {
namespace {

using control::FenceResults;
using control::FenceTask;
using control::ForgeryCheck;

enum class PoolKind : uint8_t { kRedis, kShard, kQuorum, kByzantine, kMemcached };
constexpr std::array kKindNames = {"Redis", "a shard", "quorum", "byzantine", "memcached"};

constexpr uint64_t kForgedFence = 1'000'000;
constexpr Duration kVisitTimeout = 1s;
constexpr Duration kSessionTimeout = 1s;
/// A worker reads the fence of a memcached again after this time (relay::FenceLease).
constexpr Duration kLease = 2s;

ClusterMap map_of(PoolKind kind) {
  using enum cluster::Consistency;
  switch (kind) {
    case PoolKind::kRedis: return map_with_pool({}, 2);
    case PoolKind::kMemcached: return map_with_pool({.protocol = cluster::Protocol::kMemcached}, 2);
    case PoolKind::kShard: {
      ClusterMap map = map_with_pool({.consistency = kAsync}, 2, "shard");
      map.pools.at(kPool).shards.front().primary.backend = serial_of(0);
      return map;
    }
    default: break;
  }
  ClusterMap map =
      kind == PoolKind::kQuorum
          ? map_with_pool({.consistency = kQuorum, .replicas = 3}, 3)
          : map_with_pool(
                {.consistency = kByzantine, .replicas = 4, .mac_key_id = cluster::KeyId{7}}, 4);
  for (auto& [serial, backend] : map.backends) backend.incarnation = {1, number(serial)};
  return map;
}

enum class Strike : uint8_t {
  kRestart,
  kStop,
  kEject,
  kForge,
  kCutOffFollower,
  kCutLink,
  kChangeLeader,
  kEnd
};

class RolloutWorld {
 public:
  explicit RolloutWorld(Group& group)
      : group_(group),
        kind_(static_cast<PoolKind>(group.below(kKindNames.size()))),
        first_lacks_pool_(group.one_in(5)),
        swarm_(kit::draw_swarm(kit::kinds_below(Strike::kEnd), group)) {}

  std::string describe() const {
    return std::string("rollout, ") + kKindNames[static_cast<size_t>(kind_)] +
           (first_lacks_pool_ ? ", one file lacks the pool" : "");
  }

  void run() {
    static std::map<PoolKind, ClusterMap> first_maps;
    if (!first_maps.contains(kind_)) first_maps[kind_] = map_of(kind_);
    group_.found(first_maps[kind_]);
    group_.on_commit = [this](const auto& change) { on_commit(change); };
    servers_.resize(group_.latest().backends.size());
    for (size_t i = 0; i < kVoters; ++i) proxies_[i].adopted = group_.members[i].map;
    for (int ticks = 0; ticks < 200; ++ticks) {
      if (group_.one_in(group_.pool().rollout.is_complete() ? 10 : 100)) change_policies();
      if (group_.one_in(8)) strike(group_.below(servers_.size()));
      tick();
    }
    group_.calm_down();
    for (const Instant end = group_.now() + 40s; !is_settled(); tick()) {
      if (group_.now() < end) continue;
      throw Violation{group_.pool().rollout.is_complete() ? "a server does not get its fence back"
                                                          : "the rollout does not end"};
    }
  }

 private:
  struct Connection {
    Instant ends{};
    bool is_excused = false;  ///< it was opened while the server had lost its fence
  };
  struct Server {
    uint64_t fence = 0;
    bool has_lost_fence = false;
    Instant down_until{};
    std::array<Connection, kVoters> connections{};
  };
  /// A model of ForgeryWatch, for one server.
  struct Watch {
    ForgeryCheck check;
    Instant next_look{};
  };
  struct Proxy {
    std::shared_ptr<const ClusterMap> adopted;  ///< the map of its workers
    Instant adopts_at = base::kNever;
    Instant heard_at{};  ///< by the leader
    bool is_proposing = false;
    control::RolloutRunner runner;
    bool is_requesting = false;
    bool is_fencing = false;
    std::array<std::shared_ptr<Watch>, kMaxServers> watches;
  };

  bool is_replica(size_t server) const { return kind_ == PoolKind::kShard && server != 0; }
  bool lies(size_t server) const { return kind_ == PoolKind::kByzantine && server == 0; }
  bool is_up(size_t server) const { return group_.now() >= servers_[server].down_until; }
  bool has_migrations() const { return kind_ == PoolKind::kRedis || kind_ == PoolKind::kShard; }
  bool serves_pool(size_t proxy) const { return proxy != 0 || !first_lacks_pool_; }
  static std::string name_of(size_t proxy) { return "proxy-" + std::to_string(proxy); }

  static const cluster::Session* session_of(size_t proxy, const ClusterMap& map) {
    return map.find_session({1, proxy});
  }

  uint64_t fence_in(const ClusterMap& map) const {
    const cluster::Pool& pool = map.pools.at(kPool);
    return kind_ == PoolKind::kMemcached ? pool.rollout.fence : pool.migration_fence;
  }

  /// Returns the highest fence that lets the proxy in.
  uint64_t known_fence(size_t proxy) const {
    const cluster::Pool& pool = proxies_[proxy].adopted->pools.at(kPool);
    return kind_ == PoolKind::kMemcached ? pool.rollout.epoch : pool.migration_fence;
  }

  void tick() {
    group_.run_for(kTick);
    if (is_replica(1) && is_up(0) && is_up(1) && group_.one_in(3)) {
      servers_[1].fence = servers_[0].fence;
      servers_[1].has_lost_fence = servers_[1].has_lost_fence || servers_[0].has_lost_fence;
    }
    for (size_t proxy = 0; proxy < kVoters; ++proxy) {
      adopt(proxy);
      keep_session(proxy);
      run_rollout(proxy);
      if (!serves_pool(proxy)) continue;
      use_servers(proxy);
      for (size_t server = 0; server < servers_.size(); ++server) {
        if (has_migrations() && !is_replica(server)) watch(proxy, server);
      }
    }
  }

  bool is_settled() const {
    for (size_t i = 0; i < servers_.size(); ++i) {
      const bool is_ejected =
          group_.latest().backends.at(serial_of(i)).state == cluster::BackendState::kEjected;
      if (!is_ejected && !lies(i) && servers_[i].fence != fence_in(group_.latest())) return false;
    }
    return group_.pool().rollout.is_complete();
  }

  // ---- The workers.

  void adopt(size_t index) {
    Proxy& proxy = proxies_[index];
    if (proxy.adopted == group_.members[index].map) return;
    if (proxy.adopts_at == base::kNever) proxy.adopts_at = group_.now() + group_.delay();
    if (group_.now() < proxy.adopts_at) return;
    proxy.adopted = group_.members[index].map;
    proxy.adopts_at = base::kNever;
  }

  void keep_session(size_t index) {
    Proxy& proxy = proxies_[index];
    if (!group_.is_cut_off(index)) proxy.heard_at = group_.now();
    const cluster::Session* session = session_of(index, group_.latest());
    if (session != nullptr && group_.now() > proxy.heard_at + kSessionTimeout) {
      group_.commit(cluster::EndSession{session->id, cluster::SessionEnd::kExpired});
      return;
    }
    if (proxy.is_proposing) return;
    session = session_of(index, *group_.members[index].map);
    const cluster::Rollout& rollout = proxy.adopted->pools.at(kPool).rollout;
    const uint64_t epoch = std::max(rollout.epoch, rollout.fencing_epoch);
    if (session != nullptr && session->has_named_keys && session->policies_epoch >= epoch) return;
    proxy.is_proposing = true;
    const auto on_outcome = [&proxy](auto) { proxy.is_proposing = false; };
    if (session == nullptr)
      return group_.propose(
          index, cluster::OpenSession{.nonce = {1, index}, .name = name_of(index)}, on_outcome);
    cluster::NotePolicies note{session->id, epoch};
    if (serves_pool(index)) note.keys.push_back({kPool});
    group_.propose(index, note, on_outcome);
  }

  void use_servers(size_t proxy) {
    size_t usable = 0;
    for (size_t i = 0; i < servers_.size(); ++i) {
      Server& server = servers_[i];
      Connection& connection = server.connections[proxy];
      if (group_.now() >= connection.ends && server.fence <= known_fence(proxy))
        connection = {kind_ == PoolKind::kMemcached ? group_.now() + kLease : base::kNever,
                      server.has_lost_fence};
      if (group_.now() < connection.ends && !connection.is_excused) ++usable;
    }
    const size_t needed = group_.pool().spec.is_quorum() ? servers_.size() / 2 + 1 : 1;
    if (usable >= needed &&
        proxies_[proxy].adopted->pools.at(kPool).rollout.epoch < complete_epoch_)
      throw Violation{"a proxy uses the pool with the policies of before a complete rollout"};
  }

  // ---- A model of RolloutDriver.

  void run_rollout(size_t index) {
    Proxy& proxy = proxies_[index];
    if (proxy.is_fencing) return;
    const Group::Member& member = group_.members[index];
    const auto output = proxy.runner.step(
        {*member.map, member.leads, false, group_.is_cut_off(index) ? "" : name_of(group_.leader()),
         [this, index](const cluster::Pool&) { return serves_pool(index); }, group_.now()});
    if (output.task) {
      check_raise(*member.map, output.task->fence);
      proxy.is_fencing = true;
      visit_next(index, *output.task, {});
    }
    for (const cluster::AdvanceRollout& proposal : output.proposals) {
      if (std::exchange(proxy.is_requesting, true)) return;
      group_.propose(index, proposal, [&proxy](auto) { proxy.is_requesting = false; });
    }
  }

  void visit_next(size_t proxy, const FenceTask& task, const FenceResults& results) {
    if (results.size() == task.servers.size()) {
      proxies_[proxy].is_fencing = false;
      return proxies_[proxy].runner.on_results(kPool, results, group_.now());
    }
    const FenceTask::Server target = task.servers[results.size()];
    const size_t server = index_of(target.serial);
    const auto has_ended = std::make_shared<bool>(false);
    const auto end = [=, this](const std::string& problem) {
      if (std::exchange(*has_ended, true)) return;
      FenceResults more = results;
      more[target.serial] = problem.empty() ? std::nullopt : std::optional(problem);
      visit_next(proxy, task, more);
    };
    group_.after(kVisitTimeout, [end] { end("no answer"); });
    group_.send(proxy, server, [=, this] {
      if (!is_up(server)) return;
      const std::string problem = fence(target, task.fence);
      group_.send(proxy, server, [end, problem] { end(problem); });
    });
  }

  /// Returns why the server is not fenced, or "".
  std::string fence(const FenceTask::Server& target, uint64_t value) {
    const size_t index = index_of(target.serial);
    Server& server = servers_[index];
    if (lies(index)) return {};
    if (server.fence < value && is_replica(index)) return target.is_replica ? "lags" : "READONLY";
    group_.say("server %zu gets the fence %llu", index, static_cast<unsigned long long>(value));
    server.fence = std::max(server.fence, value);
    if (server.fence == fence_in(group_.latest()) && server.fence == value)
      server.has_lost_fence = false;
    for (size_t proxy = 0; proxy < kVoters; ++proxy) {
      if (known_fence(proxy) >= value) continue;
      ++group_.counts[kFencedProxies];
      if (kind_ != PoolKind::kMemcached) server.connections[proxy] = {};
    }
    return {};
  }

  // ---- A model of ForgeryWatch, and of the part of MigrationDriver that restores fences.

  void watch(size_t proxy, size_t server) {
    std::shared_ptr<Watch>& watch = proxies_[proxy].watches[server];
    if (!group_.members[proxy].leads) return watch.reset();
    if (watch == nullptr) watch = std::make_shared<Watch>();
    const ClusterMap& map = *group_.members[proxy].map;
    if (group_.one_in(50) && control::restores_fence(map, map.pools.at(kPool))) {
      check_raise(map, fence_in(map));
      group_.send(proxy, server, [this, server, value = fence_in(map)] {
        servers_[server].fence = std::max(servers_[server].fence, value);
      });
    }
    if (const auto seen = watch->check.due_repair(map)) {
      rest(*watch);
      return repair(proxy, server, repair_of(map, map.backends.at(serial_of(server)), *seen));
    }
    if (group_.now() >= watch->next_look) look(proxy, server, watch, false);
  }

  void rest(Watch& watch) {
    watch.check.end();
    watch.next_look = group_.now() + 1s;
  }

  void look(size_t proxy, size_t server, const std::shared_ptr<Watch>& watch, bool asks_for_claim) {
    watch->next_look = group_.now() + 5s;  // if the look gets no answer
    group_.send(proxy, server, [=, this] {
      control::OwnKeys seen{.data = "data", .fence = std::to_string(servers_[server].fence)};
      if (asks_for_claim) seen.claim.emplace();
      group_.send(proxy, server, [=, this] {
        if (watch != proxies_[proxy].watches[server]) return;
        const ClusterMap& map = *group_.members[proxy].map;
        const auto next =
            watch->check.on_look(map, map.backends.at(serial_of(server)), seen, asks_for_claim)
                .next;
        if (next == ForgeryCheck::Next::kRest) return rest(*watch);
        if (next == ForgeryCheck::Next::kReadClaim) return look(proxy, server, watch, true);
        watch->next_look = base::kNever;
        group_.propose(proxy, cluster::NoteUnmarked{}, [this, watch](auto index) {
          index ? watch->check.on_commit(*index) : rest(*watch);
        });
      });
    });
  }

  void repair(size_t proxy, size_t index, const redis::Pipeline& script) {
    if (script.count() == 0) return;
    // The last two arguments are the forged score and the true one.
    const auto words = wire::parse_resp_tree(script.bytes).value().elements;
    const uint64_t forged = std::stoull(std::string(words.end()[-2].text));
    const uint64_t value = std::stoull(std::string(words.back().text));
    group_.send(proxy, index, [this, index, forged, value] {
      if (servers_[index].fence != forged) return;
      if (forged != kForgedFence) throw Violation{"a repair lowers a true fence"};
      ++group_.counts[kRepairs];
      servers_[index].fence = value;
    });
  }

  // ---- The operator, the faults and the checks.

  /// Adds a prefix, or removes it. During a rollout, that is the step back.
  void change_policies() {
    cluster::SetPolicies change{.pool = kPool, .from = group_.pool().spec.policies, .force = true};
    if (change.from.prefixes.empty())
      change.policies.prefixes.push_back(
          {cluster::Feature::kCompress, "p:", cluster::RolloutStage::kRead});
    group_.commit(change);
  }

  void strike(size_t index) {
    Server& server = servers_[index];
    switch (swarm_[group_.below(swarm_.size())]) {
      case Strike::kRestart:
        group_.say("server %zu restarts", index);
        ++group_.counts[kRestarts];
        server = {.has_lost_fence = !lies(index)};
        return;
      case Strike::kStop:
        group_.say("server %zu stops for a while", index);
        server.down_until = group_.now() + group_.some_time(8s);
        return;
      case Strike::kEject:
        if (kind_ == PoolKind::kShard && index == 0) return;
        group_.say("server %zu is ejected, or returns", index);
        return group_.edit([&](ClusterMap& map) {
          using enum cluster::BackendState;
          // The health checks do not eject so many servers of a quorum pool that it stops.
          const bool has_ejected = std::ranges::any_of(
              map.backends, [](const auto& one) { return one.second.state == kEjected; });
          map.backends.at(serial_of(index)).state = has_ejected ? kUp : kEjected;
        });
      case Strike::kForge:
        if (!has_migrations() || is_replica(index) || first_lacks_pool_) return;
        group_.say("a client forges the fence of server %zu", index);
        server.fence = kForgedFence;
        server.has_lost_fence = true;
        return;
      case Strike::kCutOffFollower: return group_.cut_off_follower();
      case Strike::kCutLink: return group_.cut_link();
      case Strike::kChangeLeader:
      case Strike::kEnd: return group_.change_leader();
    }
  }

  /// A session that is newer than a complete rollout was not asked, and gets the fence with its
  /// map.
  void check_raise(const ClusterMap& map, uint64_t value) const {
    if (map.pools.at(kPool).rollout.is_complete()) return;
    for (size_t proxy = 0; proxy < kVoters; ++proxy) {
      if (session_of(proxy, map) != nullptr && known_fence(proxy) < value)
        throw Violation{"a fence is raised that a proxy with a session does not know"};
    }
  }

  void on_commit(const cluster::Change& change) {
    if (!std::holds_alternative<cluster::AdvanceRollout>(change) ||
        !group_.pool().rollout.is_complete())
      return;
    ++group_.counts[kRollouts];
    complete_epoch_ = group_.pool().rollout.epoch;
  }

  Group& group_;
  const PoolKind kind_;
  const bool first_lacks_pool_;  // the file of the first voter
  const std::vector<Strike> swarm_;
  std::vector<Server> servers_;
  std::array<Proxy, kVoters> proxies_;
  uint64_t complete_epoch_ = 0;
};

}  // namespace

void run_rollout_world(Group& group, std::string& setting) {
  RolloutWorld world(group);
  setting = world.describe();
  world.run();
}

}  // namespace quorate::control_simulation
