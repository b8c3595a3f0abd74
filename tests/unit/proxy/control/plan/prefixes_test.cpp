// The way of a rule by prefix: from the file, through the map and its operator, into the plan.
#include <doctest/doctest.h>

#include <string>
#include <utility>

#include "consensus/cluster/cluster_change.h"
#include "proxy/config/load.h"
#include "proxy/config/print.h"
#include "proxy/control/apply/drift.h"
#include "proxy/control/changes/operator_command.h"
#include "proxy/control/plan/plan_builder.h"
#include "proxy/control/plan/seed.h"
#include "tests/unit/proxy/config/world.h"

namespace quorate::control {
namespace {

constexpr const char* kPlainPool = R"(
[pool.p]
protocol = "redis"
listen = "127.0.0.1:7000"
backends = ["127.0.0.1:1"]
)";
constexpr const char* kRulesAndLedger = R"(
rule = [{ prefix = "money:", pool = "ledger" }, { prefix = "cash:", pool = "ledger" }]
[pool.ledger]
protocol = "redis"
backends = ["127.0.0.1:2"]
)";

config::Settings with_rules() {
  return config::testing::settings_of(std::string(kPlainPool) + kRulesAndLedger);
}

cluster::ClusterMap seeded_by(const config::Settings& settings) {
  cluster::ClusterMap map;
  const auto apply = [&map](const cluster::Change& what) {
    REQUIRE(cluster::apply(map, map.index + 1, what).ok());
  };
  apply(cluster::FoundCluster{{1, 1}});
  apply(cluster::RaiseVersion{cluster::kNewestClusterVersion});
  for (const auto& pool : settings.pools) apply(seed_of(pool, settings.cluster));
  return map;
}

/// Returns the plan of an operator's request as one text, or its refusal.
std::string answer_to(const std::string& fields) {
  const auto command = parse_operator_command("{" + fields + "}", seeded_by(with_rules()));
  if (!command.ok()) return command.error();
  return command.value().text + "; " + command.value().consequences.front();
}

}  // namespace

TEST_CASE("printed rules are read back as they were") {
  CHECK(config::testing::settings_of(config::to_toml(with_rules())) == with_rules());
}

TEST_CASE("a file may have at most 64 rules in a pool") {
  config::Settings settings = with_rules();
  const auto loads = [&settings] {
    return config::load(config::to_toml(settings), "f", config::testing::small_world()).ok();
  };
  auto& rules = settings.pools[0].rules;
  while (rules.size() < 64)
    rules.push_back({.prefix = std::to_string(rules.size()), .pool = "ledger"});
  CHECK(loads());
  rules.push_back({.prefix = "more", .pool = "ledger"});
  CHECK(!loads());
}

TEST_CASE("rules need version 3, and the map refuses rules that are out of order") {
  const config::Settings settings = with_rules();
  cluster::DefinePool seed = seed_of(settings.pools[0], settings.cluster);
  CHECK(cluster::version_needed_by(seed) == 3);
  seed.only_if_absent = false;
  CHECK(!cluster::refusal_for(seeded_by(settings), seed));
  std::swap(seed.spec.prefixes[0], seed.spec.prefixes[1]);
  CHECK(cluster::refusal_for(seeded_by(settings), seed));
}

TEST_CASE("the rules of the map apply, and a proxy without their pool refuses the keys") {
  const cluster::ClusterMap map = seeded_by(with_rules());
  const auto whole = PlanBuilder().build(with_rules(), map);
  CHECK(whole->pools[0]->prefixes[0].target_pool == whole->pools[1]->id);
  CHECK(!whole->pools[0]->prefixes[0].refuser);
  CHECK(file_warnings(with_rules(), map).empty());

  const config::Settings lacking = config::testing::settings_of(kPlainPool);
  const auto plan = PlanBuilder().build(lacking, map);
  REQUIRE(plan->pools[0]->prefixes.size() == 2);
  CHECK(plan->backends[plan->pools[0]->prefixes[0].refuser.value()]->is_placeholder());
  CHECK(file_warnings(lacking, map).at(0) ==
        R"(not applied: pool.p.rule: - "cash:" in pool ledger)");
}

TEST_CASE("the plan of a rule says which keys will not be found") {
  const std::string add = R"("do":"pool rule add","pool":"p",)";
  CHECK(
      answer_to(add + R"("prefix":"x","to_pool":"ledger")") ==
      "pool p: set the rule for \"x\" in pool ledger; existing keys that begin with \"x\" stay in "
      "pool p and will not be found: from now on, pool ledger answers for them");
  CHECK(answer_to(add + R"("prefix":"money:eur:","to_pool":"ledger")").ends_with("no key moves"));
  CHECK(answer_to(R"("do":"pool rule remove","pool":"p","prefix":"cash:")")
            .ends_with(
                "stay in pool ledger and will not be found: from now on, pool p answers for them"));
}

TEST_CASE("an operator cannot make a rule that a file could not have") {
  const std::string add = R"("do":"pool rule add","prefix":"x",)";
  CHECK(answer_to(add + R"("pool":"ledger","to_pool":"p")").ends_with("passed on only once"));
  CHECK(answer_to(add + R"("pool":"p","to_pool":"q")").starts_with("the cluster has no pool"));
  CHECK(answer_to(add + R"("pool":"p")").starts_with("a rule needs either"));
  CHECK(answer_to(add + R"("pool":"p","consistency":"all")").ends_with(R"("async" or "all")"));
  CHECK(answer_to(R"("do":"pool rule remove","pool":"p","prefix":"x")") ==
        "pool p has no rule with this prefix");
}

}  // namespace quorate::control
