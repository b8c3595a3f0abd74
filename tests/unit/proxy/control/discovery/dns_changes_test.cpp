#include "proxy/control/discovery/dns_changes.h"

#include <doctest/doctest.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/proxy/config/world.h"

namespace quorate::control {
namespace {

/// A pool with the entry "n:1", whose map takes each change at once.
struct DnsWorld {
  using Ips = std::set<std::string>;

  config::Settings settings = config::testing::settings_of(
      "[pool.p]\nprotocol = \"redis\"\nlisten = \"127.0.0.1:7000\"\nbackends = [\"n:1\"]\n"
      "resolve = \"all\"\n");
  NameHistories names;
  cluster::ClusterMap map;
  std::string problem;

  DnsWorld() { change(cluster::FoundCluster{{1, 1}}); }

  void change(const cluster::Change& next) {
    REQUIRE(cluster::apply(map, map.index + 1, next).ok());
  }

  /// Returns the addresses in the map, after `times` such lookups.
  Ips after(const Lookup& lookup, int times = 1) {
    for (; times > 0; --times) {
      names["n"].on_lookup(lookup);
      while (true) {
        DnsStep step = next_dns_step(settings.pools[0], settings.cluster, names, map);
        problem = std::move(step.problem);
        if (!step.change) break;
        change(*step.change);
      }
    }
    Ips addresses;
    for (const auto& [serial, backend] : map.backends) addresses.insert(backend.spec.address);
    return addresses;
  }
  Ips after_answer(std::vector<std::string> ips, int times = 1) {
    return after(std::move(ips), times);
  }
};

}  // namespace

TEST_CASE("an address comes with one answer, and leaves after three answers in a row without it") {
  DnsWorld world;
  const DnsWorld::Ips both = {"10.0.0.1:1", "10.0.0.2:1"};
  CHECK(world.after_answer({"10.0.0.1"}).size() == 1);
  CHECK(world.after_answer({"10.0.0.1", "10.0.0.2"}) == both);
  CHECK(world.after_answer({"10.0.0.1"}, 2) == both);
  CHECK(world.after_answer({"10.0.0.2"}) == both);
  CHECK(world.after_answer({"10.0.0.1"}, 2) == both);
  CHECK(world.after_answer({"10.0.0.1"}) == DnsWorld::Ips{"10.0.0.1:1"});
}

TEST_CASE("a failed, empty or huge lookup changes nothing, also for a new leader") {
  DnsWorld world;
  const DnsWorld::Ips first = world.after_answer({"10.0.0.1", "fd00::2"});
  CHECK(first == DnsWorld::Ips{"10.0.0.1:1", "[fd00::2]:1"});
  world.names.clear();
  CHECK(world.after(base::Failure{std::string("timeout")}, 5) == first);
  CHECK(world.problem == "n does not resolve: timeout");
  CHECK(world.after_answer({}, 5) == first);
  CHECK(world.after_answer(std::vector<std::string>(NameHistory::kMaxAddresses + 1, "10.0.0.9"),
                           5) == first);
  CHECK(world.after_answer({"10.0.0.1"}) == first);
  CHECK(world.problem.empty());
}

TEST_CASE("backends that are up stay until a new address has passed its health checks") {
  DnsWorld world;
  world.after_answer({"10.0.0.1", "10.0.0.3", "10.0.0.4"});
  CHECK(world.after_answer({"10.0.0.2"}, 5).size() == 4);
  CHECK(world.problem == "no address of n is up, so its former addresses stay");
  world.change(
      cluster::ReadyBackend{world.map.backends.rbegin()->first, cluster::Cause::kOperator, {}});
  CHECK(world.after_answer({"10.0.0.2"}) == DnsWorld::Ips{"10.0.0.2:1"});
}

}  // namespace quorate::control
