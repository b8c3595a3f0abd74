// The program `partitions_simulation`: one pool behind three voters and an observer, under every
// scenario of scenario.h. See ../kit/seeds.h for the options. A seed chooses the
// scenario and the timing; higher seeds repeat the scenarios with other timings.
//
// Two seconds after each fault, and for two more seconds, the world checks:
//   - a majority of voters that reach each other and enough servers serves;
//   - once a voter has served for a second, each other proxy serves or is unready;
//   - a proxy that serves is ready, and while a leader exists, some proxy is ready;
//   - a proxy says "All is well" only if all proxies serve with all copies;
//   - the leadership and the slots stay where they are;
//   - an empty server never is the primary.
#include <algorithm>
#include <deque>
#include <string>

#include "proxy/control/plan/seed.h"
#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/partitions/client_view.h"

namespace quorate::partition_simulation {
namespace {

using namespace std::chrono_literals;

constexpr base::Duration kBound = 2s;
constexpr base::Duration kBetweenChecks = 100ms;

enum Count : uint8_t { kMajorityServes, kUnready, kWell, kElections, kInSync };
constexpr std::array<std::string_view, kInSync> kCountNames = {"majority_serves", "unready", "well",
                                                               "elections"};

cluster::Consistency consistency_of(const Scenario& scenario) {
  return scenario.is_quorum ? cluster::Consistency::kQuorum : cluster::Consistency::kAll;
}

config::Settings settings_of_pool(cluster::Consistency consistency) {
  config::PoolSettings pool;
  pool.name = "p";
  pool.protocol = cluster::Protocol::kRedis;
  pool.consistency = consistency;
  pool.backends.emplace_back();  // the servers of the map take their login from it
  config::Settings settings;
  settings.pools.push_back(std::move(pool));
  return settings;
}

class World {
 public:
  World(Scheduler& scheduler, const Scenario& scenario)
      : scheduler_(scheduler),
        scenario_(scenario),
        network_{scheduler, scenario.is_quorum, settings_of_pool(consistency_of(scenario))} {
    const auto ignore = [](auto&&...) {};
    listeners_ = {ignore, ignore, ignore, ignore, ignore, ignore};
    for (size_t i = 0; i < servers_of(scenario.is_quorum).size(); ++i) {
      network_.servers.push_back(
          &servers_.emplace_back(scheduler, network_.servers, listeners_, i));
      servers_.back().set_up(false, false, true, true);
    }
    servers_.front().add(shard_simulation::kOriginalKeys);
    for (const Node node : kProxies)
      network_.proxies.push_back(&proxies_.emplace_back(network_, node));
  }

  void run() {
    define_pool();
    for (const Proxy& proxy : proxies_) {
      if (!truth_->serves(proxy) || !proxy.incidents().active.empty())
        return violate(proxy, "is not well");
    }
    scheduler_.say("FAULT %s", "the links are cut");
    network_.faults.cuts = scenario_.cuts;
    network_.cut_at = scheduler_.now();
    if (!network_.is_linked(kS1, kS2)) {
      for (Server& server : servers_) server.cut(scheduler_.now() + 1h);
    }
    watch();
    if (scenario_.dies == kNobody) return;
    scheduler_.say("FAULT %s dies", kNodeNames[scenario_.dies]);
    has_data_ = scenario_.is_quorum || scenario_.dies < kS1 || truth_->has_all_copies() ||
                scenario_.dies != primary();
    network_.faults.dies = scenario_.dies;
    if (scenario_.dies >= kS1) {
      Server& server = servers_.at(scenario_.dies - kS1);
      server.kill();
      if (scenario_.restarts_empty) scheduler_.after(50ms, [&server] { server.start(false); });
    }
    watch();
  }

  std::array<uint64_t, kInSync> counts{};

 private:
  const cluster::Pool& pool() const { return network_.newest_map().pools.begin()->second; }
  Node primary() const { return Network::node_of(pool().shards.front().primary.backend); }

  void define_pool() {
    cluster::DefinePool define{{.name = "p", .consistency = consistency_of(scenario_)}, {}};
    if (scenario_.is_quorum) define.spec.replicas = 3;
    for (const Node server : servers_of(scenario_.is_quorum)) {
      define.backends.push_back({.name = kNodeNames[server],
                                 .address = "127.0.0.1:" + std::to_string(server),
                                 .shard = scenario_.is_quorum ? "" : "s"});
    }
    scheduler_.run_for(1s);
    proxies_.front().request(cluster::Change(define));
    scheduler_.run_for(2s);
    for (const auto& [serial, backend] : network_.newest_map().backends) {
      if (!scenario_.is_quorum) break;
      proxies_.front().request(
          cluster::Change(cluster::AdmitBackend{serial, {}, {number(serial), 1}}));
    }
    scheduler_.run_for(1s + scheduler_.between({}, 200ms));
  }

  bool is_in_able_majority(const Proxy& proxy) const {
    const auto is_able = [&](const Proxy& one) {
      return one.is_alive() && one.node() != kObserver && truth_->reaches_enough_servers(one);
    };
    return is_able(proxy) && std::ranges::any_of(proxies_, [&](const Proxy& other) {
             return &other != &proxy && is_able(other) &&
                    network_.is_linked(proxy.node(), other.node());
           });
  }

  void violate(const Proxy& proxy, const std::string& what) {
    scheduler_.violate(std::string(kNodeNames[proxy.node()]) + " " + what + "; it says: " +
                       proxy.incidents().headline(0) + "; " + proxy.unready_reason().value_or(""));
  }

  void watch() {
    const auto term = [this] {
      return std::ranges::max_element(proxies_, {}, &Proxy::term)->term();
    };
    const auto serves = [this](const Proxy& one) {
      return one.node() != kObserver && truth_->serves(one);
    };
    const raft::Term before = term();
    base::Instant served_from{};
    const auto wait = [&] {
      if (std::ranges::none_of(proxies_, serves)) served_from = scheduler_.now() + 1s;
      scheduler_.run_for(kBetweenChecks);
    };
    for (base::Duration passed{}; passed < kBound; passed += kBetweenChecks) wait();
    const raft::Term settled = term();
    const std::vector<cluster::SessionId> excluded = pool().excluded_owners;
    counts[kElections] += settled - before;
    for (base::Duration passed{}; passed < kBound; passed += kBetweenChecks) {
      const bool is_served =
          scheduler_.now() >= served_from && std::ranges::any_of(proxies_, serves);
      for (const Proxy& proxy : proxies_) {
        if (proxy.is_alive()) check(proxy, is_served);
      }
      check_fleet();
      wait();
    }
    if (term() != settled) scheduler_.violate("the leadership does not come to rest");
    if (!std::ranges::includes(excluded, pool().excluded_owners)) {
      scheduler_.violate("the slots do not come to rest");
    }
  }

  void check(const Proxy& proxy, bool another_serves) {
    const bool is_ready = !proxy.unready_reason();
    const bool serves = truth_->serves(proxy);
    if (is_in_able_majority(proxy) && has_data_) {
      ++counts[kMajorityServes];
      if (!serves) violate(proxy, "is in an able majority, and does not serve");
      if (!scenario_.is_quorum && network_.faults.dies == kNobody && network_.is_linked(kS1, kS2) &&
          !truth_->has_all_copies())
        violate(proxy, "is in an able majority, and a healthy replica was dropped");
    }
    if (!serves && another_serves && is_ready) violate(proxy, "is ready, and does not serve");
    if (serves && !is_ready) violate(proxy, "serves, and is unready");
    counts[kUnready] += is_ready ? 0 : 1;
    if (!proxy.incidents().active.empty()) return;
    ++counts[kWell];
    const auto serves_or_is_dead = [this](const Proxy& one) {
      return truth_->serves(one) || !one.is_alive();
    };
    if (!truth_->has_all_copies() || !std::ranges::all_of(proxies_, serves_or_is_dead)) {
      violate(proxy, "says that all is well");
    }
  }

  void check_fleet() {
    const auto leads = [](const Proxy& one) { return one.is_alive() && one.leads(); };
    const auto is_ready = [](const Proxy& one) { return one.is_alive() && !one.unready_reason(); };
    if (std::ranges::any_of(proxies_, leads) && std::ranges::none_of(proxies_, is_ready)) {
      scheduler_.violate("the whole fleet is unready");
    }
    if (truth_->has_lost_keys()) scheduler_.violate("an empty server is the primary");
  }

  Scheduler& scheduler_;
  const Scenario& scenario_;
  Network network_;
  std::unique_ptr<ClientView> truth_ = ClientView::of(network_);
  Server::Listeners listeners_;
  std::deque<Server> servers_;
  std::deque<Proxy> proxies_;
  bool has_data_ = true;  ///< false after the death of the only copy
};

}  // namespace
}  // namespace quorate::partition_simulation

int main(int argc, char** argv) {
  using namespace quorate;                        // NOLINT
  using namespace quorate::partition_simulation;  // NOLINT
  const std::vector<Scenario> scenarios = all_scenarios();
  kit::Simulation simulation{.names = kCountNames, .repeat = "make sim NAME=partitions"};
  simulation.run = [&](uint64_t seed, bool is_verbose) {
    const Scenario& scenario = scenarios[seed % scenarios.size()];
    Scheduler scheduler(seed, is_verbose);
    World world(scheduler, scenario);
    world.run();
    return kit::Outcome{scenario.text(),
                        scheduler.violation(),
                        scheduler.time_trace(),
                        scheduler.events_scheduled(),
                        {world.counts.begin(), world.counts.end()}};
  };
  return kit::SeedRunner(simulation).run(argc, argv);
}
