// The program `partitions_simulation`: one shard of an `all` pool behind three voters and an
// observer, under every scenario of scenario.h. See ../seeds.h for the options. A seed chooses the
// scenario and the timing; higher seeds repeat the scenarios with other timings.
//
// Two seconds after each fault, and for two more seconds, the world checks:
//   - a majority of voters that reach each other and the living servers serves;
//   - while any proxy serves, each other proxy serves or is unready;
//   - a proxy that serves is ready, and while a leader exists, some proxy is ready;
//   - a proxy says "All is well" only if all proxies serve with two copies;
//   - the leadership stays where it is;
//   - an empty server never is the primary.
#include <algorithm>
#include <deque>
#include <string>

#include "proxy/control/seed.h"
#include "tests/simulation/partitions/proxy.h"
#include "tests/simulation/seeds.h"

namespace quorate::partition_simulation {
namespace {

using namespace std::chrono_literals;

constexpr base::Duration kBound = 2s;
constexpr base::Duration kBetweenChecks = 100ms;

enum Count : uint8_t { kMajorityServes, kUnready, kWell, kElections, kCounts };
constexpr std::array<std::string_view, kCounts> kCountNames = {"majority_serves", "unready", "well",
                                                               "elections"};

config::Settings settings_of_pool() {
  config::PoolSettings pool;
  pool.name = "p";
  pool.protocol = cluster::Protocol::kRedis;
  pool.consistency = cluster::Consistency::kAll;
  pool.backends.emplace_back();  // the servers of the map take their login from it
  config::Settings settings;
  settings.pools.push_back(std::move(pool));
  return settings;
}

class World {
 public:
  explicit World(Agenda& agenda) : agenda_(agenda), network_{agenda, settings_of_pool()} {
    const auto ignore = [](auto&&...) {};
    listeners_ = {ignore, ignore, ignore, ignore, ignore, ignore};
    for (size_t i = 0; i < kServers.size(); ++i) {
      network_.servers.push_back(&servers_.emplace_back(agenda, network_.servers, listeners_, i));
      servers_.back().set_up(false, false, true, true);
    }
    servers_.front().add(shard_simulation::kOriginalKeys);
    for (const Node node : kProxies)
      network_.proxies.push_back(&proxies_.emplace_back(network_, node));
  }

  void run(const Scenario& scenario) {
    agenda_.run_for(1s);
    proxies_.front().request(cluster::Change(
        cluster::DefinePool{{.name = "p", .consistency = cluster::Consistency::kAll},
                            {{.name = "1", .address = "127.0.0.1:1", .shard = "s"},
                             {.name = "2", .address = "127.0.0.1:2", .shard = "s"}}}));
    agenda_.run_for(3s + agenda_.between({}, 200ms));
    for (const Proxy& proxy : proxies_) {
      if (!serves(proxy) || !proxy.account().incidents.empty())
        return violate(proxy, "is not well");
    }
    agenda_.say("FAULT %s", "the links are cut");
    network_.faults.cuts = scenario.cuts;
    if (!network_.is_linked(kPrimary, kReplica)) {
      for (Server& server : servers_) server.cut(agenda_.now() + 1h);
    }
    watch();
    if (scenario.dies == kNobody) return;
    agenda_.say("FAULT %s dies", kNodeNames[scenario.dies]);
    had_two_copies_ = copies() == 2;
    network_.faults.dies = scenario.dies;
    if (scenario.dies >= kPrimary) {
      Server& server = servers_.at(scenario.dies - kPrimary);
      server.kill();
      if (scenario.restarts_empty) agenda_.after(50ms, [&server] { server.start(false); });
    }
    watch();
  }

  std::array<uint64_t, kCounts> counts{};

 private:
  static const cluster::Shard& shard_in(const cluster::ClusterMap& map) {
    return map.pools.begin()->second.shards.front();
  }
  const cluster::Shard& newest_shard() const {
    const auto index = [](const Proxy& proxy) { return proxy.map().index; };
    return shard_in(std::ranges::max_element(proxies_, {}, index)->map());
  }
  bool runs(const cluster::ShardServer& named) const {
    const Server& server = network_.server(named.backend);
    return server.process() != 0 && server.run_id() == named.run_id;
  }
  size_t copies() const {
    const cluster::Shard& shard = newest_shard();
    return (runs(shard.primary) ? 1 : 0) + std::ranges::count_if(shard.followers, [&](auto& one) {
             return one.stage == cluster::FollowerStage::kCounts && runs(one.server);
           });
  }

  /// A write needs the primary of the proxy's map, and an ack from each replica that it waits for.
  bool serves(const Proxy& proxy) const {
    if (!proxy.is_alive() || proxy.map().pools.empty()) return false;
    const cluster::Shard& shard = shard_in(proxy.map());
    const auto works = [&](const cluster::ShardServer& server) {
      return runs(server) && network_.is_linked(proxy.node(), Network::node_of(server.backend));
    };
    return shard.is_open() && shard.since == newest_shard().since && works(shard.primary) &&
           proxy.map().backends.at(shard.primary.backend).state !=
               cluster::BackendState::kEjected &&
           std::ranges::all_of(shard.followers, [&](const cluster::Follower& one) {
             return one.stage == cluster::FollowerStage::kJoining ||
                    (works(one.server) && network_.is_linked(kPrimary, kReplica));
           });
  }

  bool is_in_able_majority(const Proxy& proxy) const {
    const auto is_able = [&](const Proxy& one) {
      return one.is_alive() && one.node() != kObserver &&
             std::ranges::all_of(kServers, [&](Node server) {
               return servers_.at(server - kPrimary).process() == 0 ||
                      network_.is_linked(one.node(), server);
             });
    };
    return is_able(proxy) && std::ranges::any_of(proxies_, [&](const Proxy& other) {
             return &other != &proxy && is_able(other) &&
                    network_.is_linked(proxy.node(), other.node());
           });
  }

  void violate(const Proxy& proxy, const std::string& what) {
    agenda_.violate(std::string(kNodeNames[proxy.node()]) + " " + what +
                    "; it says: " + proxy.account().headline(0) + "; " + proxy.unready_reason());
  }

  void watch() {
    const auto term = [this] {
      return std::ranges::max_element(proxies_, {}, &Proxy::term)->term();
    };
    const raft::Term before = term();
    agenda_.run_for(kBound);
    const raft::Term settled = term();
    counts[kElections] += settled - before;
    for (base::Duration passed{}; passed < kBound; passed += kBetweenChecks) {
      for (const Proxy& proxy : proxies_) {
        if (proxy.is_alive()) check(proxy);
      }
      check_fleet();
      agenda_.run_for(kBetweenChecks);
    }
    if (term() != settled) agenda_.violate("the leadership does not come to rest");
  }

  void check(const Proxy& proxy) {
    const bool is_ready = proxy.unready_reason().empty();
    const auto serves_or_is_dead = [this](const Proxy& one) {
      return serves(one) || !one.is_alive();
    };
    // The only copy may have died.
    const bool has_data = had_two_copies_ || runs(newest_shard().primary);
    if (is_in_able_majority(proxy) && has_data) {
      ++counts[kMajorityServes];
      if (!serves(proxy)) violate(proxy, "is in an able majority, and does not serve");
      if (network_.faults.dies == kNobody && network_.is_linked(kPrimary, kReplica) && copies() < 2)
        violate(proxy, "is in an able majority, and a healthy replica was dropped");
    }
    const bool another_serves = std::ranges::any_of(
        proxies_, [this](const Proxy& one) { return one.node() != kObserver && serves(one); });
    if (!serves(proxy) && another_serves && is_ready)
      violate(proxy, "is ready, and does not serve");
    if (serves(proxy) && !is_ready) violate(proxy, "serves, and is unready");
    counts[kUnready] += is_ready ? 0 : 1;
    if (!proxy.account().incidents.empty()) return;
    ++counts[kWell];
    if (copies() < 2 || !std::ranges::all_of(proxies_, serves_or_is_dead)) {
      violate(proxy, "says that all is well");
    }
  }

  void check_fleet() {
    const auto leads = [](const Proxy& one) { return one.is_alive() && one.leads(); };
    const auto is_ready = [](const Proxy& one) {
      return one.is_alive() && one.unready_reason().empty();
    };
    if (std::ranges::any_of(proxies_, leads) && std::ranges::none_of(proxies_, is_ready)) {
      agenda_.violate("the whole fleet is unready");
    }
    const cluster::ShardServer& primary = newest_shard().primary;
    if (runs(primary) &&
        !network_.server(primary.backend).elements()[shard_simulation::kOriginalKeys]) {
      agenda_.violate("an empty server is the primary");
    }
  }

  Agenda& agenda_;
  Network network_;
  Server::Listeners listeners_;
  std::deque<Server> servers_;
  std::deque<Proxy> proxies_;
  bool had_two_copies_ = true;
};

}  // namespace
}  // namespace quorate::partition_simulation

int main(int argc, char** argv) {
  using namespace quorate;                        // NOLINT
  using namespace quorate::partition_simulation;  // NOLINT
  const std::vector<Scenario> scenarios = all_scenarios();
  seeds::Simulation simulation{.names = kCountNames, .repeat = "make partitions-sim"};
  simulation.run = [&](uint64_t seed, bool is_verbose) {
    const Scenario& scenario = scenarios[seed % scenarios.size()];
    Agenda agenda(seed, is_verbose);
    World world(agenda);
    world.run(scenario);
    return seeds::Outcome{scenario.text(),
                          agenda.violation(),
                          agenda.trace(),
                          agenda.events(),
                          {world.counts.begin(), world.counts.end()}};
  };
  return seeds::Program(simulation).run(argc, argv);
}
