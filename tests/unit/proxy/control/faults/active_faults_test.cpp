#include "proxy/control/faults/active_faults.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <vector>

#include "proxy/control/faults/fault.h"
#include "proxy/control/faults/io/fault_distributor.h"

namespace quorate::control {

using namespace std::chrono_literals;

namespace {

using Kind = FaultEvent::Kind;
using Injected = link::InjectedFault::Kind;

constexpr int64_t kClusterMs = 1'700'000'000'000;

/// A proxy whose monotonic clock and cluster time advance together.
struct DrilledProxy {
  ActiveFaults faults;
  cluster::ClusterMap map;
  base::Duration passed{};
  int64_t clock_error_ms = 0;

  base::Instant now() const { return base::Instant(1h) + passed; }
  void hear() { faults.on_leases(map.leases, now(), kClusterMs + passed / 1ms + clock_error_ms); }
  /// Adds a fault of ten seconds from the start to the map.
  void lease(Fault fault) {
    fault.length = 10s;
    fault.ends_ms = kClusterMs + 10'000;
    const cluster::LeaseId id{map.next_lease++};
    map.leases[id] = {id, {1, map.next_lease}, cluster::LeaseKind::kFault, {}, 1, encode(fault)};
  }
  std::vector<Kind> events() {
    std::vector<Kind> kinds;
    for (const FaultEvent& event : faults.take_events()) kinds.push_back(event.kind);
    return kinds;
  }
  link::FaultTable table() const { return fault_table_of(faults, map, {"a", "east"}); }
};

}  // namespace

TEST_CASE("a fault ends by the proxy's clock although its lease stays, and does not begin again") {
  DrilledProxy proxy;
  proxy.clock_error_ms = -3'600'000;
  proxy.lease({.backends = {"h:1"}});
  proxy.hear();
  CHECK(proxy.events() == std::vector{Kind::kBegan});
  CHECK(proxy.faults.next_deadline() == proxy.now() + 10s);
  proxy.passed = 9999ms;
  proxy.hear();
  CHECK(proxy.faults.all().size() == 1);
  proxy.passed = 10s;
  proxy.faults.on_time(proxy.now());
  proxy.hear();
  CHECK(proxy.events() == std::vector{Kind::kExpired});
  CHECK(proxy.faults.next_deadline() == base::kNever);
}

TEST_CASE("a proxy that hears late injects only the rest of a fault, or nothing") {
  for (const base::Duration late : {7s, 10s, 1000s}) {
    DrilledProxy proxy;
    proxy.lease({.backends = {"h:1"}});
    proxy.passed = late;
    proxy.hear();
    CHECK(proxy.faults.next_deadline() == (late == 7s ? proxy.now() + 3s : base::kNever));
  }
}

TEST_CASE("a fault ends with its lease") {
  DrilledProxy proxy;
  proxy.lease({.backends = {"h:1"}});
  proxy.hear();
  proxy.map.leases.clear();
  proxy.hear();
  CHECK(proxy.events() == std::vector{Kind::kBegan, Kind::kLifted});
}

TEST_CASE("a lease that is no valid fault is ignored") {
  DrilledProxy proxy;
  proxy.lease({.backends = {"h:1"}});
  proxy.map.leases.begin()->second.what = R"({"kind": "dead", "length_ms": [)";
  proxy.hear();
  CHECK(proxy.events().empty());
}

TEST_CASE("a cut parts only proxies of different sides") {
  DrilledProxy proxy;
  proxy.lease({.side_a = {"a", "b"}, .side_b = {"c"}});
  proxy.hear();
  CHECK(proxy.faults.between({"a", ""}, {"c", ""}) != nullptr);
  CHECK(proxy.faults.between({"c", ""}, {"b", ""}) != nullptr);
  CHECK(proxy.faults.between({"a", ""}, {"b", ""}) == nullptr);
  CHECK(proxy.faults.between({"c", ""}, {"d", ""}) == nullptr);
  CHECK(proxy.table() == link::FaultTable{});
}

TEST_CASE("a zone's fault hits its servers, and silences its proxy without refusals") {
  DrilledProxy proxy;
  proxy.map.backends[cluster::BackendSerial{1}].spec = {.address = "[::1]:1", .zone = "east"};
  proxy.map.backends[cluster::BackendSerial{2}].spec = {.address = "unix:/s", .zone = "west"};
  proxy.lease({.kind = FaultKind::kSlow, .delay = 1s, .zone = "east"});
  proxy.lease({.zone = "west"});
  proxy.hear();
  CHECK(proxy.table().on_connection("/s", true).kind == Injected::kDead);
  CHECK(proxy.table().on_connection("::1:1", true).kind == Injected::kSlow);
  CHECK(!proxy.table().on_client(1));
  proxy.lease({.zone = "east"});
  proxy.hear();
  CHECK(proxy.table().servers.at("::1:1").kind == Injected::kDead);
  CHECK(proxy.table().on_connection("/s", false).kind == Injected::kUnreachable);
  CHECK(proxy.table().on_client(1).kind == Injected::kDead);
}

TEST_CASE("a fault for some clients spares all connections, and yields to a fault for all") {
  DrilledProxy proxy;
  proxy.lease({.clients = 0.5, .backends = {"h:1", "h:2"}});
  proxy.lease({.kind = FaultKind::kFlaky, .failing = 0.1, .backends = {"h:2"}});
  proxy.hear();
  const link::FaultTable table = proxy.table();
  CHECK(!table.on_connection("h:1", false));
  CHECK(!table.on_connection("h:1", true));
  CHECK(table.on_requests("h:1").kind == Injected::kDead);
  CHECK(table.on_connection("h:2", false).kind == Injected::kFlaky);
  CHECK(!table.on_connection("h:2", true));
  CHECK(table.on_requests("h:2").kind == Injected::kFlaky);
}

TEST_CASE("any hundred consecutive clients have their share of a fault") {
  for (const int percent : {0, 5, 50, 100}) {
    const link::InjectedFault fault{.clients = percent / 100.0, .seed = 7};
    for (uint64_t first = 0; first < 1000; ++first) {
      int hit = 0;
      for (uint64_t id = first; id < first + 100; ++id) hit += fault.hits_client(id) ? 1 : 0;
      REQUIRE(hit >= percent - 2);
      REQUIRE(hit <= percent + 2);
    }
  }
}

TEST_CASE("a share of the clients is refused only for a server of a quorum pool") {
  const auto is_refused = [](const Fault& fault, cluster::Consistency consistency) {
    return refusal_for_share(fault, "p", consistency).has_value();
  };
  using cluster::Consistency;
  CHECK(is_refused({.clients = 0.5, .backends = {"h:1"}}, Consistency::kQuorum));
  CHECK(is_refused({.clients = 0.5, .zone = "east"}, Consistency::kQuorum));
  CHECK(!is_refused({.clients = 0.5, .backends = {"h:1"}}, Consistency::kAll));
  CHECK(!is_refused({.clients = 0.5, .proxies = {"a"}}, Consistency::kQuorum));
  CHECK(!is_refused({.backends = {"h:1"}}, Consistency::kQuorum));
}

}  // namespace quorate::control
