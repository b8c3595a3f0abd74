// What a proxy proposes about the servers of a byzantine pool, and when it counts them as fenced.
#include "proxy/control/quorum/faulty_servers.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "proxy/control/rollout/rollout_runner.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::control {
namespace {

std::vector<relay::WorkerReport> two_reports_of(cluster::BackendSerial backend,
                                                const std::string& key) {
  relay::WorkerReport report;
  report.pools.emplace_back().alarms.damage.push_back({backend, 1, "a wrong MAC", key});
  return {report, report};
}

TEST_CASE("damage becomes evidence once, and that of a drill never") {
  cluster::ClusterMap map = cluster::byzantine_map_of(5);
  const cluster::BackendSerial faulty = named(map, "a");
  CHECK(new_evidence(two_reports_of(faulty, "~q:d:1:x"), map, "one", 5).empty());
  const auto notes = new_evidence(two_reports_of(faulty, "k"), map, "one", 5);
  REQUIRE(notes.size() == 1);
  const auto always = [](cluster::BackendSerial) { return true; };
  CHECK(due_drains(map, always).empty());
  done(map, notes.front());
  CHECK(map.backends.at(faulty).evidence == cluster::FaultEvidence{"a wrong MAC", "k", "one", 5});
  CHECK(new_evidence(two_reports_of(faulty, "k"), map, "one", 6).empty());

  CHECK(due_drains(map, always).size() == 1);
  CHECK(due_drains(map, [&](auto one) { return one != named(map, "b"); }).empty());
}

TEST_CASE("a rollout in a byzantine pool needs the word of three servers") {
  const cluster::ClusterMap map = cluster::byzantine_map_of(4);
  FenceResults results{{named(map, "a"), std::nullopt}, {named(map, "b"), std::nullopt}};
  CHECK(fencing_problem(map, store(map), results));
  results[named(map, "c")] = std::nullopt;
  CHECK_FALSE(fencing_problem(map, store(map), results));
}

}  // namespace
}  // namespace quorate::control
