#include "proxy/control/metrics/recent_stats.h"

#include <doctest/doctest.h>

#include <memory>

namespace quorate::control {

namespace {

/// One pool "p" with one backend, and two workers that count alike.
struct CountingProxy {
  relay::ServingPlan plan;
  relay::WorkerReport report;
  RecentStats recent;
  base::Instant now{};

  CountingProxy() {
    auto pool = std::make_shared<relay::PoolPlan>();
    pool->name = "p";
    plan.pools = {pool};
    set_backend(1);
    report.pools.push_back({});
    report.backends.push_back({});
    pass(0);
  }
  void set_backend(uint32_t serial) {
    auto backend = std::make_shared<relay::BackendPlan>();
    backend->serial = cluster::BackendSerial{serial};
    plan.backends = {backend};
  }
  link::PoolCounters& pool() { return report.pools[0].counters; }
  link::BackendCounters& backend() { return report.backends[0].counters; }
  void pass(int ms) {
    now += std::chrono::milliseconds(ms);
    recent.on_reports(plan, {report, report}, now);
  }
  Stats of_pool() const { return recent.traffic(plan).of_pool("p"); }
  Stats of_backend() const { return recent.traffic(plan).of_backend("p", "", ""); }
};

}  // namespace

TEST_CASE("the stats tell the last five seconds, and keep the client's faults apart") {
  CountingProxy proxy;
  proxy.pool().commands = proxy.backend().requests = 100;
  proxy.pool().failures[static_cast<size_t>(link::Failure::kUnknown)] = 3;
  proxy.pool().failures[static_cast<size_t>(link::Failure::kClientWrongtype)] = 4;
  proxy.backend().count_error(link::ErrorCode::kOom);
  proxy.backend().count_error(link::ErrorCode::kWrongtype);
  proxy.backend().count_error(link::ErrorCode::kMoved);
  proxy.backend().latency.record(std::chrono::milliseconds(60));
  proxy.pass(1000);
  const Stats pool = proxy.of_pool();
  CHECK(pool.rate == 200);
  CHECK(pool.error_rate == 6);
  CHECK(pool.client_error_rate == 8);
  const Stats backend = proxy.of_backend();
  CHECK(backend.error_rate == 2);
  CHECK(backend.client_error_rate == 2);
  CHECK(backend.p50_us == 60'000U);

  for (int i = 0; i < 4; ++i) proxy.pass(1000);
  CHECK(proxy.of_pool().rate == 40);
  proxy.pass(1000);
  CHECK(proxy.of_pool().rate == 0);
  CHECK(!proxy.of_backend().p50_us);
}

TEST_CASE("a backend does not inherit the stats of the backend that had its id") {
  CountingProxy proxy;
  proxy.backend().requests = 100;
  proxy.pass(1000);
  proxy.set_backend(2);
  CHECK(proxy.of_backend().rate == 0);
  proxy.pass(1000);
  CHECK(proxy.of_backend().rate == 0);
}

TEST_CASE("a backend whose commands take 0.6 s has no p99 of a second") {
  CountingProxy proxy;
  proxy.pool().latency.record(std::chrono::milliseconds(600));
  proxy.backend().latency.record(std::chrono::milliseconds(600));
  proxy.pass(1000);
  CHECK(proxy.of_backend().p99_us.value_or(0) / 100'000 == 6);
}

}  // namespace quorate::control
