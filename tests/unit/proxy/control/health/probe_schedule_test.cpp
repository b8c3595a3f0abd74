#include "proxy/control/health/probe_schedule.h"

#include <doctest/doctest.h>

#include <set>

#include "proxy/control/health/idle_pools.h"

namespace quorate::control {
namespace {

using namespace std::chrono_literals;

/// An observer with the default settings, whose first probes have passed.
struct Sidecar {
  base::Instant now{1h};
  ProbeSchedule schedule;
  ProbeSchedule::Facts facts{
      .for_voters = Reachability::kAnswers, .interval = 1s, .backoff = 50ms, .backoff_max = 2s};
  CheckResult::End end = CheckResult::End::kAnswered;
  bool is_other_process = false;

  explicit Sidecar(uint64_t seed = 1) : schedule(seed, now) { REQUIRE(probes_in(1h) == 2); }
  int probes_in(base::Duration time) {
    schedule.set_facts(facts, now);
    const base::Instant until = now + time;
    int count = 0;
    for (; schedule.next().probe <= until; ++count) {
      now = std::max(now, schedule.next().probe);
      schedule.on_result(end, is_other_process, now);
      if (end != CheckResult::End::kAnswered) schedule.on_doubt(now);  // the clients go on
    }
    now = until;
    return count;
  }
  void fail() {
    end = CheckResult::End::kFailed;
    schedule.on_doubt(now);
  }
};

}  // namespace

TEST_CASE("an observer records the voters' checks, and has no connection for probes") {
  Sidecar sidecar;
  CHECK(!sidecar.schedule.next().keeps_connection);
  CHECK(sidecar.schedule.take_check_of_voters() == Reachability::kAnswers);
  sidecar.facts.is_idle = true;
  sidecar.facts.for_voters = Reachability::kFails;
  CHECK(sidecar.probes_in(1h) == 0);
  for (int tick = 0; tick < 5; ++tick)
    CHECK(sidecar.schedule.take_check_of_voters() == Reachability::kFails);
}

TEST_CASE("an observer that alone cannot reach a server probes until it heals, also while idle") {
  Sidecar sidecar;
  sidecar.fail();
  sidecar.facts.is_idle = true;
  CHECK(sidecar.probes_in(200s) >= 100);
  CHECK(!sidecar.schedule.take_check_of_voters());
  sidecar.end = CheckResult::End::kAnswered;
  CHECK(sidecar.probes_in(1h) == 2);
}

TEST_CASE("observers probe a dead server a few times, each at its own times, until it is ejected") {
  std::set<base::Instant> returns;
  for (uint64_t seed = 0; seed < 100; ++seed) {
    Sidecar sidecar(seed);
    sidecar.fail();
    CHECK(sidecar.probes_in(1500ms) <= 6);
    sidecar.facts.for_voters = Reachability::kFails;
    sidecar.facts.is_ejected = true;
    CHECK(sidecar.probes_in(1h) == 0);
    sidecar.facts.for_voters = Reachability::kAnswers;
    sidecar.schedule.set_facts(sidecar.facts, sidecar.now);
    CHECK(sidecar.schedule.next().probe <= sidecar.now + 40ms);
    returns.insert(sidecar.schedule.next().probe);
  }
  CHECK(returns.size() > 50);
}

TEST_CASE("an observer with clients judges by itself a server that only the voters miss") {
  Sidecar sidecar;
  sidecar.facts.for_voters = Reachability::kFails;
  CHECK(sidecar.probes_in(10s) >= 10);
  CHECK(!sidecar.schedule.take_check_of_voters());
}

TEST_CASE("an observer without a voter probes by itself, and rarely while it is idle") {
  Sidecar sidecar;
  sidecar.facts.for_voters = Reachability::kUnknown;
  CHECK(sidecar.probes_in(400ms) == 0);  // it may just be moving to another voter
  CHECK(sidecar.probes_in(10s) >= 10);
  CHECK(!sidecar.schedule.take_check_of_voters());
  sidecar.facts.is_idle = true;
  const int count = sidecar.probes_in(10min);
  CHECK((count >= 10 && count <= 20));
  CHECK(!sidecar.schedule.next().keeps_connection);
}

TEST_CASE("an observer that has seen a restart probes until the map has the new process") {
  Sidecar sidecar;
  sidecar.schedule.on_doubt(sidecar.now);
  sidecar.is_other_process = true;
  CHECK(sidecar.probes_in(10s) >= 10);
  sidecar.is_other_process = false;
  CHECK(sidecar.probes_in(1h) == 1);
}

TEST_CASE("the checks of most voters count, but not those of a voter that lacks the server") {
  const cluster::BackendSerial server{1};
  cluster::ClusterMap map;
  map.pools[cluster::PoolSerial{1}] = {};
  map.backends[server].pool = cluster::PoolSerial{1};
  group::Connectivity table;
  const auto reach = [&] { return reach_for_voters(map, table, server); };
  for (const uint64_t id : {1, 2, 3}) {
    map.members[raft::MemberId{id}].role = cluster::MemberRole::kVoter;
    table.members[raft::MemberId{id}].next_backend = 1;
  }
  CHECK(reach() == Reachability::kUnknown);
  for (auto& [id, state] : table.members) state.next_backend = 2;
  group::LinkState& first = table.members[raft::MemberId{1}];
  group::LinkState& second = table.members[raft::MemberId{2}];
  first.silent_backends = first.unreached_backends = {server};
  CHECK(reach() == Reachability::kAnswers);
  second.silent_backends = {server};
  CHECK(reach() == Reachability::kSilent);
  second.unreached_backends = {server};
  CHECK(reach() == Reachability::kFails);
}

TEST_CASE("a pool is idle a minute after its last command or waiter") {
  IdlePools pools;
  std::vector<relay::WorkerReport> reports(1);
  link::PoolCounters& counters = reports[0].pools.emplace_back().counters;
  base::Instant now{1h};
  const auto is_idle_after = [&](base::Duration time) {
    pools.on_reports(reports, {}, now);
    return pools.is_idle(0, now += time);
  };
  CHECK(!is_idle_after(59s));
  CHECK(is_idle_after(1s));
  counters = {.blocked = 1, .commands = 1};
  CHECK(!is_idle_after(1h));
  counters.blocked = 0;
  CHECK(!is_idle_after(59s));
  CHECK(is_idle_after(1s));
}

}  // namespace quorate::control
