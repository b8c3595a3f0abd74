#include "proxy/drill/plan/drill_plan.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <vector>

namespace quorate::drill {
namespace {

using namespace std::chrono_literals;
using Texts = std::vector<std::string>;

/// Returns a pool "p" in which each of `holders` has an equal share. A letter is a server.
FleetPool pool_with(const std::string& consistency, const Texts& holders) {
  FleetPool pool{.name = "p", .consistency = consistency};
  std::string known;
  for (const std::string& letters : holders) {
    KeyGroup& group = pool.groups.emplace_back();
    group.share = 1.0 / static_cast<double>(holders.size());
    for (const char letter : letters) {
      group.holders.emplace_back(1, letter);
      if (known.find(letter) != std::string::npos) continue;
      known += letter;
      pool.backends.push_back({.address = {letter}, .shard = letters});
    }
    pool.replicas = static_cast<uint32_t>(letters.size());
  }
  return pool;
}

Step against(Texts backends, control::FaultKind kind = control::FaultKind::kDead) {
  return {.fault = {.kind = kind, .backends = std::move(backends), .length = 60s}};
}

PoolImpact impact_on(const FleetPool& pool, const Step& step) {
  return plan_step(step, {.pools = {pool}}).pools.at(0);
}

bool mentions(const Texts& lines, const std::string& words) {
  for (const std::string& line : lines) {
    if (line.find(words) != std::string::npos) return true;
  }
  return false;
}

FleetSnapshot three_proxies() {
  return {.proxies = {{.name = "a", .zone = "x", .is_leader = true},
                      {.name = "b", .zone = "y"},
                      {.name = "c", .zone = "y"},
                      {.name = "o", .votes = false}},
          .reached = {"a"},
          .pools = {pool_with("quorum", {"123"})}};
}

TEST_CASE("a cache without replicas may be drilled as long as it keeps a backend") {
  const FleetPool pool = pool_with("none", {"1", "2", "3", "4"});
  const PoolImpact impact = impact_on(pool, against({"1", "2", "3"}));
  CHECK(impact.expected ==
        "75 % of the keys get errors until the fault ends: they have no other copy");
  CHECK(impact.refusal.empty());
  CHECK(impact.hypothesis.lost_writes == 0);
  CHECK_FALSE(impact.hypothesis.errors);
  CHECK_FALSE(impact.hypothesis.longest_pause);
  CHECK(impact_on(pool, against({"1", "2", "3", "4"})).refusal == "no backend would be left");
}

TEST_CASE("with rehash the plan admits lost writes, and knows when no backend is ejected") {
  FleetPool pool = pool_with("none", {"1", "2"});
  pool.on_eject = "rehash";
  const PoolImpact impact = impact_on(pool, against({"1"}));
  CHECK(impact.expected ==
        "50 % of the keys get errors for up to 1 s, and are then misses at other backends");
  CHECK(mentions(impact.notes, "really lost"));
  CHECK_FALSE(impact.hypothesis.lost_writes);
  CHECK(impact.hypothesis.longest_pause == 3s);

  std::string why;
  SUBCASE("min_up") { pool.min_up = 2, why = "min_up = 2 forbids an ejection"; }
  SUBCASE("no ejections") { pool.ejects = false, why = "never ejects"; }
  SUBCASE("a zone") { pool.backends[0].zone = "x", why = "the last backend of zone x"; }
  SUBCASE("no spare") { pool.on_eject = "spare", why = "too few spares"; }
  CHECK(mentions({impact_on(pool, against({"1"})).expected}, why));
  CHECK_FALSE(impact_on(pool, against({"1"})).hypothesis.longest_pause);
}

TEST_CASE("the hypothesis allows the errors of the canaries, which ignore a backend's weight") {
  FleetPool pool = pool_with("none", {"1", "2"});
  pool.on_eject = "rehash";
  const auto even = impact_on(pool, against({"1"})).hypothesis.errors;
  pool.groups[0].share = 0.01;
  CHECK(impact_on(pool, against({"1"})).hypothesis.errors == even);
}

TEST_CASE("a spare keeps a pool of one backend alive") {
  FleetPool pool = pool_with("none", {"1"});
  pool.on_eject = "spare";
  pool.backends.push_back({.address = "s", .spare = true});
  CHECK(mentions({impact_on(pool, against({"1"})).expected}, "misses at a spare"));
  CHECK(impact_on(pool, against({"1"})).refusal.empty());
  CHECK(impact_on(pool, against({"s"})).expected == "no key lives on these servers");
  CHECK_FALSE(impact_on(pool, against({"1", "s"})).refusal.empty());
}

TEST_CASE("a quorum pool survives a minority of each key's copies, and what is down counts") {
  FleetPool pool = pool_with("quorum", {"123", "345"});
  CHECK(impact_on(pool, against({"1", "4"})).refusal.empty());
  CHECK(impact_on(pool, against({"1"})).keys_hit == 0.5);
  CHECK(impact_on(pool, against({"1", "2"})).refusal ==
        "50 % of the keys would keep fewer than 2 of 3 copies");
  pool.backends[1].in_use = false;
  CHECK(impact_on(pool, against({"1"})).refusal ==
        "50 % of the keys would keep fewer than 2 of 3 copies (not in use already: 2)");
  CHECK(impact_on(pool, against({"4"})).refusal.empty());
}

TEST_CASE("a byzantine pool survives one fault of a key's servers, with what is down or faulty") {
  using enum control::FaultKind;
  for (const auto kind : {kDead, kFrozen, kCorrupt, kRollback}) {
    FleetPool pool = pool_with("byzantine", {"1234", "2345"});
    CHECK(impact_on(pool, against({"1", "5"}, kind)).refusal.empty());
    CHECK(impact_on(pool, against({"2"}, kind)).hypothesis.lost_writes == 0);
    CHECK(mentions({impact_on(pool, against({"1", "2"}, kind)).refusal}, " of 4 co"));
    pool.backends[0].is_faulty = true;
    CHECK(impact_on(pool, against({"1"}, kind)).refusal.empty());
    CHECK(impact_on(pool, against({"5"}, kind)).refusal.empty());
    CHECK(mentions({impact_on(pool, against({"2"}, kind)).refusal}, "(faulty already: 1)"));
    pool.backends[4].in_use = false;
    CHECK(mentions({impact_on(pool, against({"2"}, kind)).refusal}, "(not in use already: 5)"));
  }
}

TEST_CASE("wrong answers have one hypothesis in both kinds of pool, and the plan says who fails") {
  const Scenario scenario{.steps = {against({"1"}, control::FaultKind::kRollback)}};
  const auto lines_for = [&](const FleetPool& pool) {
    const Texts lines = plan_lines(scenario, plan_drill(scenario, {.pools = {pool}}));
    CHECK(mentions(lines, "p: no wrong reply, the faulty server is named, no write lost"));
    return lines;
  };
  CHECK(mentions(lines_for(pool_with("byzantine", {"1234"})), "outvote the faulty one"));
  CHECK(mentions(lines_for(pool_with("quorum", {"123"})), "the drill will fail"));
  CHECK(mentions(lines_for(pool_with("quorum", {"123"})), "another server seems to lag"));
}

TEST_CASE("the fleet has not recovered while a server is newly named as faulty") {
  const FleetSnapshot before{.pools = {pool_with("byzantine", {"1234"})}};
  FleetSnapshot now = before;
  now.pools[0].backends[0].is_faulty = true;
  CHECK(still_missing(before, now) == "1 is named as faulty");
  CHECK(!still_missing(now, now));
}

TEST_CASE("a failover keeps the writes of all, and may lose those of async") {
  FleetPool pool = pool_with("all", {"12", "34"});
  CHECK(impact_on(pool, against({"1"})).hypothesis.lost_writes == 0);
  CHECK(mentions(impact_on(pool, against({"1"})).notes, "the failover is real"));
  pool.consistency = "async";
  pool.prefixes = {{.prefix = "s:", .consistency = "all"}};
  CHECK_FALSE(impact_on(pool, against({"1"})).hypothesis.lost_writes);
  CHECK(mentions(impact_on(pool, against({"1"})).notes, R"("s:" are all: they lose no write)"));
  CHECK(impact_on(pool, against({"2"})).hypothesis.lost_writes == 0);
  CHECK(impact_on(pool, against({"1", "4"})).refusal.empty());
  CHECK(mentions({impact_on(pool, against({"1", "2"})).refusal}, "no replica"));
  pool.ejects = false;
  CHECK(mentions({impact_on(pool, against({"1"})).refusal}, "probe_failures = 0"));
}

TEST_CASE("a replica that is still syncing can be promoted in memcached, but not in Redis") {
  FleetPool pool = pool_with("async", {"12"});
  pool.groups[0].holders.pop_back();
  CHECK_FALSE(impact_on(pool, against({"1"})).refusal.empty());
  pool.memcached = true;
  CHECK(impact_on(pool, against({"1"})).refusal.empty());
}

TEST_CASE("a frozen server is ejected only after busy_timeout, and the hypothesis allows that") {
  FleetPool pool = pool_with("all", {"12"});
  pool.busy_timeout = pool.command_timeout = 7s;
  const Hypothesis dead = impact_on(pool, against({"1"})).hypothesis;
  const Hypothesis frozen = impact_on(pool, against({"1"}, control::FaultKind::kFrozen)).hypothesis;
  CHECK(dead.longest_pause == 3s);
  CHECK(frozen.longest_pause == 10s);
  CHECK(dead.errors == kErrorMargin);
  CHECK(frozen.errors > 0.1);
}

TEST_CASE("slow servers are survived, unless they are as good as frozen") {
  const FleetPool pool = pool_with("quorum", {"123"});
  Step step = against({"1", "2", "3"}, control::FaultKind::kSlow);
  step.fault.delay = 200ms;
  CHECK(impact_on(pool, step).refusal.empty());
  step.fault.delay = 5s;
  CHECK_FALSE(impact_on(pool, step).refusal.empty());
}

TEST_CASE("a fault for some clients ejects nothing, so a replica does not help them") {
  Step step = against({"1"});
  step.fault.clients = 0.05;
  const PoolImpact impact = impact_on(pool_with("async", {"12"}), step);
  CHECK(impact.expected == "the requests of 5% of the clients to a server with all keys fail");
  CHECK(impact.hypothesis.lost_writes == 0);
  CHECK_FALSE(impact.hypothesis.errors);
  CHECK(impact_on(pool_with("none", {"1"}), step).refusal.empty());
  step.fault.kind = control::FaultKind::kFrozen;
  CHECK(impact_on(pool_with("none", {"1"}), step).expected.ends_with("wait, and may time out"));
  step.fault.kind = control::FaultKind::kSlow;
  step.fault.delay = 20ms;
  CHECK(impact_on(pool_with("none", {"1"}), step).expected ==
        "commands of 5% of the clients on all keys may take 20ms longer; none fails");
}

TEST_CASE("a slow zone and a fault for some clients leave the cluster alone") {
  const FleetSnapshot fleet = three_proxies();
  CHECK(plan_step({.fault = {.kind = control::FaultKind::kSlow, .zone = "y"}}, fleet)
            .proxies.empty());
  const Step step{.fault = {.clients = 0.05}, .hits_leader = true};
  CHECK(describe(step) == "leader dead for 5% of the clients");
  CHECK_FALSE(mentions(plan_step(step, fleet).notes, "cluster"));
}

TEST_CASE("keys that fail before the drill do not make its hypothesis fail") {
  FleetSnapshot fleet = three_proxies();
  fleet.pools = {pool_with("none", {"1", "2"})};
  fleet.pools[0].backends[0].in_use = false;
  const PoolImpact cut =
      plan_step({.fault = {.side_a = {"a", "b"}, .side_b = {"c"}}}, fleet).pools.at(0);
  CHECK(cut.notes == Texts{"not in use already: 1"});
  CHECK_FALSE(cut.hypothesis.errors);
  FleetPool pool = pool_with("quorum", {"123", "456"});
  pool.backends[0].in_use = false;
  CHECK(impact_on(pool, against({"4"})).hypothesis.errors);
  pool.backends[1].in_use = false;
  CHECK_FALSE(impact_on(pool, against({"4"})).hypothesis.errors);
}

TEST_CASE("Sentinel does not see an injected fault, but sees a real one") {
  FleetPool pool = pool_with("none", {"1"});
  pool.discovery = "sentinel";
  Step step = against({"1"});
  CHECK(impact_on(pool, step).refusal == "no primary would be left");
  step.kind = Step::Kind::kCommand;
  CHECK(impact_on(pool, step).refusal.empty());
}

TEST_CASE("the plan names the pool whose rule leads to a pool that is hit") {
  const FleetSnapshot fleet{
      .pools = {pool_with("none", {"1", "2"}),
                {.name = "app", .prefixes = {{.prefix = "m:", .pool = "p"}}}}};
  const StepPlan plan = plan_step(against({"1"}), fleet);
  REQUIRE(plan.pools.size() == 1);
  CHECK(mentions(plan.pools[0].notes, "the clients of pool app are hit too"));
}

TEST_CASE("the cluster must keep a majority of voters that hear each other") {
  FleetSnapshot fleet = three_proxies();
  const auto survives = [&](const control::Fault& fault) {
    return plan_step({.fault = fault}, fleet).refusals.empty();
  };
  CHECK(survives({.proxies = {"b", "o"}}));
  CHECK(survives({.zone = "x"}));
  CHECK_FALSE(survives({.zone = "y"}));
  CHECK(survives({.side_a = {"a"}, .side_b = {"b", "c"}}));
  CHECK(plan_step({.fault = {.side_a = {"b"}, .side_b = {"a"}}}, fleet).proxies == Texts{"b"});
  fleet.proxies[2].is_reachable = false;
  CHECK(mentions(plan_step({.hits_leader = true}, fleet).refusals, "unreachable already: c"));
  CHECK_FALSE(survives({.proxies = {"b"}}));
  CHECK(survives({.proxies = {"c"}}));
  CHECK_FALSE(survives({.side_a = {"a"}, .side_b = {"b", "c"}}));
}

TEST_CASE("the leader is found by name, and the plan says if the canaries have no other proxy") {
  FleetSnapshot fleet = three_proxies();
  const StepPlan plan = plan_step({.hits_leader = true}, fleet);
  CHECK(plan.step.fault.proxies == Texts{"a"});
  CHECK(mentions(plan.notes, "elect a new leader"));
  CHECK(mentions(plan.notes, "a second --admin"));
  fleet.reached.emplace_back("b");
  CHECK_FALSE(mentions(plan_step({.hits_leader = true}, fleet).notes, "a second --admin"));
  CHECK(mentions(plan_step({.fault = {.proxies = {"c"}}}, fleet).notes, "no clients of c"));
}

TEST_CASE("a drill of the leader limits the pause only if the canaries can leave any proxy") {
  FleetSnapshot fleet = three_proxies();
  fleet.reached = {"b"};
  CHECK_FALSE(plan_step({.hits_leader = true}, fleet).pools.at(0).hypothesis.longest_pause);
  fleet.reached = {"b", "c"};
  CHECK(plan_step({.hits_leader = true}, fleet).pools.at(0).hypothesis.longest_pause);
}

TEST_CASE("pools with the same fate share their lines of the plan") {
  FleetSnapshot fleet{.pools = {pool_with("none", {"1", "2"}), pool_with("none", {"1", "3"})}};
  fleet.pools[1].name = "q";
  const Scenario scenario{.steps = {against({"1"})}};
  CHECK(plan_lines(scenario, plan_drill(scenario, fleet)) ==
        Texts{"plan: backend 1 dead for 60s",
              "  - p, q: 50 % of the keys get errors until the fault ends: they have no other copy",
              "hypothesis:", "  - p, q: no write lost, healthy again within 120 s"});
}

TEST_CASE("a drill's hypothesis allows what any step allows, and the operator's limits win") {
  Scenario scenario{.hypothesis = {.errors = 0.2, .healthy_within = 5min},
                    .pool_hypotheses = {{"p", {.errors = 0.3}}},
                    .steps = {against({"2"}), against({"1"}, control::FaultKind::kFrozen)}};
  const DrillPlan plan = plan_drill(scenario, {.pools = {pool_with("async", {"12"})}});
  const Hypothesis& hypothesis = plan.pools.at(0).hypothesis;
  CHECK_FALSE(hypothesis.lost_writes);
  CHECK(hypothesis.longest_pause == 8s);
  CHECK(hypothesis.errors == 0.3);
  CHECK(plan.recovery == 5min);
}

TEST_CASE("the plan shows commands in full, with nothing that a terminal would hide") {
  const Scenario scenario{.steps = {{.kind = Step::Kind::kCommand,
                                     .name = "harmless",
                                     .run = "rm x\r\x1b[Ktrue\nls \xe2\x80\xae\xc2\x9b"}}};
  const Texts lines = plan_lines(scenario, plan_for_endpoint(scenario, "redis://x"));
  CHECK(mentions(lines, R"("rm x\u000D\u001B[Ktrue\nls \u202E\u009B")"));
  CHECK(mentions(lines, "nothing undoes this command"));
}

TEST_CASE("all is healthy when what was in use is in use again") {
  FleetSnapshot before = three_proxies();
  before.pools[0].backends[2].in_use = before.pools[0].healthy = false;
  FleetSnapshot now = before;
  now.proxies.pop_back();
  CHECK(!still_missing(before, now));
  now.pools[0].backends[0].in_use = false;
  CHECK(still_missing(before, now) == "1 is not in use");
  now.proxies[1].is_reachable = false;
  CHECK(still_missing(before, now) == "proxy b is unreachable");
}

}  // namespace
}  // namespace quorate::drill
