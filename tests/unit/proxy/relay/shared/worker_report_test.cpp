#include "proxy/relay/shared/worker_report.h"

#include <doctest/doctest.h>

#include <vector>

namespace quorate::relay {

TEST_CASE("the damage that any worker has found is named for its backend only") {
  std::vector<WorkerReport> reports(2);
  auto& damage = reports[1].pools.emplace_back().alarms.damage;
  damage.push_back({.backend = cluster::BackendSerial{4}, .what = "a wrong value"});
  CHECK(find_damage(reports, cluster::BackendSerial{4}) == &damage.front());
  CHECK(find_damage(reports, cluster::BackendSerial{5}) == nullptr);
}

}  // namespace quorate::relay
