// The plans of `quorate apply`, from one file to another.
#include "proxy/control/apply/apply_plan.h"

#include <doctest/doctest.h>

#include <string>

#include "proxy/config/load.h"
#include "proxy/control/plan/seed.h"

namespace quorate::control {
namespace {

config::Settings pool_with_keys(const std::string& keys) {
  auto loaded = config::load("[pool.p]\nprotocol = 'redis'\n" + keys, "pools.toml",
                             config::Environment{}, config::Scope::kPools);
  REQUIRE(loaded.ok());
  return loaded.value().settings;
}

cluster::ClusterMap map_with_pool(const std::string& from) {
  cluster::ClusterMap map;
  for (const cluster::Change& change : std::initializer_list<cluster::Change>{
           cluster::FoundCluster{{1, 1}}, cluster::RaiseVersion{cluster::kNewestClusterVersion},
           seed_of(pool_with_keys(from).pools.front(), {})}) {
    REQUIRE(cluster::apply(map, map.index + 1, change).ok());
  }
  return map;
}

/// Returns the commands, with "!" before one that hides keys; or the refusal.
std::string steps_between(const std::string& from, const std::string& to) {
  const auto plan = plan_apply(pool_with_keys(to), map_with_pool(from), {});
  if (!plan.ok()) return plan.error();
  std::string text;
  for (ApplyStep step : plan.value().steps) {
    step.request.pool.clear();
    text += (step.hides_keys ? "!" : "") + command_line_of(step.request).substr(8) + "; ";
  }
  return text;
}

bool refuses_with(const std::string& from, const std::string& to, const char* words) {
  return steps_between(from, to).find(words) != std::string::npos;
}

}  // namespace

TEST_CASE("a byzantine pool keeps its mode and its key, and no step rewrites its values") {
  const std::string servers = "backends = ['a:1', 'b:1', 'c:1', 'd:1']\n";
  const std::string pool = servers + "consistency = 'byzantine'\nmac_key = 'id:0000000a'\n";
  CHECK(steps_between(pool, pool).empty());
  CHECK(refuses_with(pool, servers + "consistency = 'byzantine'\nmac_key = 'id:0000000b'",
                     "its mac_key cannot change"));
  CHECK(refuses_with(pool, servers + "consistency = 'quorum'", "to or from \"byzantine\""));
  CHECK(refuses_with(servers + "consistency = 'quorum'", pool, "to or from \"byzantine\""));
  CHECK(refuses_with(pool + "compress_prefixes = ['z']", pool, "reencrypt is not available"));
}

TEST_CASE("the order of a shard's servers, and of the shards, is no difference") {
  CHECK(steps_between("consistency = 'all'\nbackends = [['a:1', 'b:1'], ['c:1', 'd:1']]",
                      "consistency = 'all'\nbackends = [['d:1', 'c:1'], ['b:1', 'a:1']]")
            .empty());
}

TEST_CASE("a shard gets its new servers before it loses old ones, unless it is full") {
  CHECK(steps_between("consistency = 'all'\nbackends = [['a:1', 'b:1', 'c:1']]",
                      "consistency = 'all'\nbackends = [['d:1', 'e:1', 'b:1']]") ==
        "backend add d:1 --shard a:1; backend remove c:1; backend add e:1 --shard a:1; "
        "backend remove a:1; ");
}

TEST_CASE("the addition to a pair names the server that leaves afterwards") {
  const auto plan =
      plan_apply(pool_with_keys("consistency = 'all'\nbackends = [['a:1', 'c:1']]"),
                 map_with_pool("consistency = 'all'\nbackends = [['a:1', 'b:1']]"), {});
  REQUIRE(plan.ok());
  REQUIRE(plan.value().steps.size() == 2);
  CHECK(plan.value().steps.front().request.replaces == "b:1");
}

TEST_CASE("a min_copies of 1 comes before a removal, and the default after it") {
  const std::string three = "consistency = 'all'\nbackends = [['a:1', 'b:1', 'c:1']]\n";
  const std::string pair = "consistency = 'all'\nbackends = [['a:1', 'b:1']]\n";
  CHECK(steps_between(three, pair + "min_copies = 1") ==
        "pool set --min-copies 1; backend remove c:1; ");
  CHECK(steps_between(three + "min_copies = 1", pair) ==
        "backend remove c:1; pool set --min-copies 0; ");
}

TEST_CASE("a shard of three shrinks to one server, also if its primary leaves first") {
  cluster::ClusterMap map =
      map_with_pool("consistency = 'all'\nbackends = [['a:1', 'b:1', 'c:1']]");
  cluster::Shard& shard = map.pools.begin()->second.shards.front();
  REQUIRE(shard.min_copies == 2);
  shard.primary = {cluster::BackendSerial{3}, "process"};
  shard.view = shard.since = 1;
  shard.is_new = false;
  const auto plan = plan_apply(pool_with_keys("consistency = 'all'\nbackends = ['b:1']"), map, {});
  REQUIRE_MESSAGE(plan.ok(), plan.error());
  REQUIRE(plan.value().steps.size() == 2);
  CHECK(plan.value().steps.front().request.name == "c:1");
}

TEST_CASE("a pool gets stronger before its replicas change, and weaker afterwards") {
  const std::string plain = "backends = ['a:1']";
  const std::string copied =
      "consistency = 'async'\nbackends = [['b:1', 'a:1']]\n"
      "rule = [{ prefix = 'k', consistency = 'all' }]";
  CHECK(steps_between(plain, copied) ==
        "pool set --consistency async; backend add b:1 --shard a:1; "
        "pool rule add k --consistency all; ");
  CHECK(steps_between(copied, plain) ==
        "backend remove b:1; pool rule remove k; pool set --consistency none; ");
}

TEST_CASE("min_up falls before a removal, and a cache's changes of the ring hide keys") {
  CHECK(steps_between("on_eject = 'rehash'\nmin_up = 2\nbackends = ['a:1', 'b:1']",
                      "on_eject = 'rehash'\nbackends = [{ address = 'a:1', zone = 'z' }]") ==
        "pool set --min-up 1; backend set a:1 --zone z; !backend remove b:1; ");
}

TEST_CASE("a quorum pool replaces a server in one step") {
  CHECK(steps_between("consistency = 'quorum'\nbackends = ['a:1', 'b:1', 'c:1']",
                      "consistency = 'quorum'\nreplicas = 5\n"
                      "backends = ['a:1', 'b:1', 'd:1', 'e:1', 'f:1']") ==
        "backend replace c:1 d:1; backend add e:1; backend add f:1; pool replicas 5; ");
}

TEST_CASE("what no commands can do is refused") {
  const std::string three = "backends = ['a:1', 'b:1', 'c:1']";
  CHECK(refuses_with(three, "consistency = 'quorum'\n" + three, "to or from \"quorum\""));
  CHECK(refuses_with("consistency = 'all'\nbackends = [['a:1', 'b:1']]",
                     "backends = ['a:1', 'b:1']", "b:1 would go from shard"));
  CHECK(refuses_with("distribution = 'modula'\n" + three,
                     "distribution = 'modula'\nbackends = ['b:1', 'a:1', 'c:1']",
                     "keep their order"));
}

}  // namespace quorate::control
