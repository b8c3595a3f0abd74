// The parts of failover whose words and numbers an operator sees. Most decisions are tested in
// tests/simulation/shards.
#include "consensus/failover/failover.h"

#include <doctest/doctest.h>

#include <string>

#include "consensus/failover/admission.h"
#include "consensus/failover/offset_history.h"

namespace quorate::failover {
namespace {

struct Applicant {
  static constexpr cluster::BackendSerial kBackend{2};

  cluster::Shard shard{
      .name = "a", .view = 5, .since = 4, .primary = {cluster::BackendSerial{1}, "p"}};
  ServerState primary{.run_id = "p", .keys = 9, .view = 5, .replid = "of p"};
  ServerState server{.run_id = "s", .replid = "of s"};

  std::string refusal() const {
    return refusal_for_join(shard, primary, kBackend, server).value_or("");
  }
  bool is_refused_with(const std::string& words) const {
    return refusal().find(words) != std::string::npos;
  }
};

TEST_CASE_FIXTURE(Applicant, "a server with keys joins only if they are a copy of the shard") {
  CHECK(refusal().empty());
  server.keys = 3;
  CHECK(is_refused_with("has other keys"));
  CHECK(is_refused_with("FLUSHALL deletes 3 keys"));
  server.view = 6;
  CHECK(is_refused_with("newer view"));
  server.is_replica = true;
  server.replid = primary.replid;
  CHECK(refusal().empty());
}

TEST_CASE_FIXTURE(Applicant, "a server is protected if it may have writes that its primary lost") {
  shard.managed.push_back({.server = {kBackend, "s"}, .protected_above = 2});
  CHECK(refusal().empty());
  server.keys = 3;
  for (const uint32_t view : {0U, 3U}) {
    server.view = view;
    CHECK(is_refused_with("lost in a restart"));
  }
  server.view = 2;
  CHECK(refusal().empty());
}

TEST_CASE_FIXTURE(Applicant, "within the view that the primary began from, the offset decides") {
  shard.managed.push_back(
      {.server = {kBackend, "s"}, .protected_above = 2, .protected_after = 500});
  server.keys = 3;
  server.view = 2;
  server.offset = 900;  // keys have expired since its start
  server.former_end = 500;
  CHECK(refusal().empty());
  server.former_end = 501;
  CHECK(is_refused_with("lost in a restart"));
  server.former_end = 0;
  CHECK(refusal().empty());
  server.appends = true;
  CHECK(is_refused_with("lost in a restart"));
  server.keys = 0;
  CHECK(refusal().empty());
}

TEST_CASE_FIXTURE(Applicant, "a server is refused while another backend has its process") {
  cluster::ClusterMap map;
  map.pools[cluster::PoolSerial{1}].spec.name = "cache";
  cluster::Backend& other = map.backends[cluster::BackendSerial{7}];
  other.pool = cluster::PoolSerial{1};
  other.spec.name = "alias";
  other.state = cluster::BackendState::kUp;
  CHECK(!refusal_for_twin(map, kBackend, server));
  other.run_id = server.run_id;
  CHECK(refusal_for_twin(map, kBackend, server) == "is the same server as cache/alias");
  CHECK(!refusal_for_twin(map, cluster::BackendSerial{7}, server));
  other.state = cluster::BackendState::kEjected;
  CHECK(!refusal_for_twin(map, kBackend, server));
}

TEST_CASE_FIXTURE(Applicant, "a replica must be able to keep all that its primary keeps") {
  server.settings = {.max_memory = 100, .policy = "allkeys-lru"};
  CHECK(is_refused_with("smaller maxmemory (100) than its primary (no limit)"));
  primary.settings = {.max_memory = 102, .policy = "noeviction"};
  CHECK(is_refused_with("smaller maxmemory"));
  primary.settings.max_memory = 101;
  CHECK(is_refused_with("another maxmemory-policy"));
  server.settings.max_memory = 0;
  CHECK(refusal().empty());
}

TEST_CASE_FIXTURE(Applicant,
                  "beside an empty primary nobody is told to empty the server with keys") {
  primary.keys = 0;
  server.keys = 1000;
  CHECK(is_refused_with("has 1000 keys, and its primary has none"));
  CHECK_FALSE(is_refused_with("FLUSHALL"));
}

TEST_CASE_FIXTURE(Applicant, "data that a restart has rolled back is protected at any address") {
  shard.rollbacks.push_back({.from_view = 3, .to_view = 2, .keys = 3});
  server.keys = 3;
  server.appends = true;
  for (const uint32_t view : {1U, 2U, 3U, 4U}) {
    server.view = view;
    CHECK(is_refused_with("lost in a restart") == (view == 3));
  }
  server.view = 2;
  server.keys = 4;
  CHECK(is_refused_with("lost in a restart"));
}

TEST_CASE_FIXTURE(Applicant, "a replica needs its primary's release, or a newer one of its kind") {
  const auto may_join = [&](Software of_replica, Software of_primary) {
    server.software = std::move(of_replica);
    primary.software = std::move(of_primary);
    return refusal().empty();
  };
  CHECK(may_join({false, 808}, {false, 704}));
  CHECK_FALSE(may_join({false, 704}, {false, 808}));
  CHECK(is_refused_with("runs Redis 7.4, and its primary Redis 8.8"));
  CHECK(may_join({true, 901}, {false, 702}));
  CHECK_FALSE(may_join({true, 901}, {false, 704}));
  CHECK_FALSE(may_join({false, 808}, {true, 800}));
}

TEST_CASE_FIXTURE(Applicant, "a replica needs its primary's modules, commands and databases") {
  primary.software.modules["json"] = 20;
  CHECK(is_refused_with("lacks its primary's module json"));
  server.software.modules["json"] = 19;
  CHECK(is_refused_with("has an older version of its primary's module json"));
  server.software.modules["json"] = 21;
  primary.capabilities.unknown_writes = {{"FLUSHALL"}};
  server.capabilities.unknown_writes = {{"FLUSHALL", "FLUSHDB"}};
  CHECK(is_refused_with("does not know FLUSHDB"));
  server.capabilities.unknown_writes->pop_back();
  server.settings.databases = 1;
  CHECK(is_refused_with("fewer databases"));
  server.settings.databases = 16;
  CHECK(refusal().empty());
}

TEST_CASE_FIXTURE(Applicant, "nobody else may decide about the roles of a shard's servers") {
  primary.has_sentinel = true;
  CHECK(is_refused_with("has a primary that is managed by a Sentinel"));
  server.is_cluster = true;
  CHECK(is_refused_with("cluster-enabled"));
  server.run_id = primary.run_id;
  CHECK(is_refused_with("the same server"));
}

TEST_CASE("a replica lags since the first offset of the primary that it lacks") {
  const auto at = [](int ms) { return base::Instant(std::chrono::milliseconds(ms)); };
  OffsetHistory offsets;
  for (int i = 1; i <= 1'000; ++i) offsets.note(static_cast<uint64_t>(i) * 10, at(i * 100));
  CHECK(offsets.lag_of(10'000, at(100'000)).bytes == 0);
  CHECK(offsets.lag_of(9'975, at(100'050)).bytes == 25);
  CHECK(offsets.lag_of(9'975, at(100'050)).time == std::chrono::milliseconds(250));
  // The primary was seen again after the replica, which says nothing against the replica.
  CHECK(offsets.lag_of(9'990, at(99'950)).time == base::Duration{});
  CHECK(offsets.lag_of(0, at(100'000)).time == std::chrono::milliseconds(99'900));
  CHECK(offsets.bytes_per_second() == 100);
}

TEST_CASE_FIXTURE(Applicant, "no server joins a primary that lacks what a copy needs") {
  primary.capabilities.refusal = "denies PSYNC";
  CHECK(refusal() == "has a primary that denies PSYNC");
}

}  // namespace
}  // namespace quorate::failover
