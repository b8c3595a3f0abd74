// Takes each row of agreed_settings() through everything that walks the table.
#include "proxy/control/plan/agreed_settings.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include <CLI/CLI.hpp>

#include "consensus/base/error.h"
#include "consensus/cluster/cluster_codec.h"
#include "proxy/cli/options/change_options.h"
#include "proxy/config/load.h"
#include "proxy/control/apply/apply_plan.h"
#include "proxy/control/apply/reload_lines.h"
#include "proxy/control/changes/operator_command.h"
#include "proxy/control/plan/seed.h"
#include "proxy/process/status/pool_export.h"
#include "tests/unit/effort.h"

namespace quorate::control {
namespace {

/// For each agreed setting, a valid value that is not the default, as a file has it.
const std::map<std::string, std::string> kOtherValues = {
    {"bounded_loss", "true"},
    {"hash", R"("md5")"},
    {"distribution", R"("ketama")"},
    {"hash_tag", R"("[]")"},
    {"points", "80"},
    {"sharded_prefixes", R"(["a,b", "c:"])"},
    {"default_shard", R"("b:1")"},
    {"on_eject", R"("rehash")"},
    {"min_up", "2"},
    {"min_copies", "2"},
    {"readmit_after", "7"},
    {"probe_interval", R"("300ms")"},
    {"probe_timeout", R"("400ms")"},
    {"probe_failures", "5"},
};

config::Settings voter_file(const std::string& cluster_lines, const std::string& pools) {
  auto loaded = config::load(
      "[cluster]\nmember = 'a'\nlisten = '127.0.0.1:7000'\ndata_dir = 'data'\n"
      "bootstrap = ['a=127.0.0.1:7000']\n" +
          cluster_lines + pools,
      "quorate.toml", config::Environment{});
  const std::string errors = loaded.ok() ? "" : render(loaded.error(), config::Colour::kNever);
  REQUIRE(errors == "");
  return loaded.value().settings;
}

/// A cluster whose pool has the defaults, and a file that differs from it in one setting.
struct OneDifference {
  explicit OneDifference(const AgreedSetting& setting)
      : value(kOtherValues.at(setting.key)), line(setting.key + " = " + value) {
    const std::string pool =
        std::string("[pool.p]\nprotocol = 'redis'\nlisten = '127.0.0.1:6379'\n") +
        (setting.step == AgreedSetting::Step::kConsistency
             ? "consistency = 'async'\nbackends = [['a:1', 'b:1']]\n"
             : "backends = ['a:1', 'b:1']\n") +
        (setting.key == "default_shard" ? "sharded_prefixes = []\n" : "");
    usual = voter_file("", pool);
    other = voter_file("", pool + line + "\n");
    for (const cluster::Change& change : std::initializer_list<cluster::Change>{
             cluster::FoundCluster{{1, 1}}, cluster::RaiseVersion{cluster::kNewestClusterVersion},
             seed_of(usual.pools.front(), usual.cluster)}) {
      REQUIRE(cluster::apply(map, map.index + 1, change).ok());
    }
    wanted = seed_of(other.pools.front(), other.cluster).spec;
  }

  /// Returns the map after the proxy has carried out the request.
  cluster::ClusterMap after(OperatorRequest request) const {
    request.no_migrate = true;
    const auto command = parse_operator_command(common::write_json(request), map);
    const std::string refusal = command.ok() ? "" : command.error();
    REQUIRE(refusal == "");
    return map_after(command.value(), map);
  }

  std::string value;
  std::string line;
  config::Settings usual;
  config::Settings other;
  cluster::ClusterMap map;
  cluster::PoolSpec wanted;
};

void for_each_agreed_setting(const auto& test) {
  for (const AgreedSetting& setting : agreed_settings()) {
    CAPTURE(setting.key);
    REQUIRE_MESSAGE(kOtherValues.contains(setting.key), "add the setting to kOtherValues");
    test(setting, OneDifference(setting));
  }
}

}  // namespace

TEST_CASE("each agreed setting has a position of its own") {
  std::set<int> positions;
  for (const AgreedSetting& setting : agreed_settings())
    CHECK(positions.insert(setting.position).second);
}

TEST_CASE("each agreed setting goes from the file into the seed, and through the codec") {
  for_each_agreed_setting([](const AgreedSetting& setting, const OneDifference& pool) {
    CHECK(setting.toml_text(pool.wanted) == pool.value);
    const cluster::Change seed = seed_of(pool.other.pools.front(), pool.other.cluster);
    const auto decoded = cluster::decode_change(cluster::encode(seed));
    REQUIRE(decoded.ok());
    CHECK(std::get<cluster::DefinePool>(decoded.value()).spec == pool.wanted);
  });
}

TEST_CASE("the flag of each agreed setting does what its key in the file does") {
  for_each_agreed_setting([](const AgreedSetting& setting, const OneDifference& pool) {
    OperatorRequest request{.action = "pool set"};
    CLI::App command;
    cli::add_agreed_settings(command, request);
    command.parse(setting.flag() + " " +
                  (pool.value[0] == '[' ? "'" + pool.value + "'" : pool.value));
    CHECK(pool.after(request).find_pool("p")->spec == pool.wanted);
  });
}

TEST_CASE("each agreed setting is a drift, which a reload leaves and apply ends") {
  for_each_agreed_setting([](const AgreedSetting& setting, const OneDifference& pool) {
    CHECK(drift_of(pool.usual, pool.map).empty());
    const std::vector<Difference> drift = drift_of(pool.other, pool.map);
    REQUIRE(drift.size() == 1);
    CHECK(drift.front().key == setting.key);

    const std::vector<std::string> lines = reload_lines(pool.usual, pool.other, pool.map);
    REQUIRE(!lines.empty());
    CHECK(base::tells_of(lines.front(), base::ErrorKind::kLeftToApply));

    const auto plan = plan_apply(pool.other, pool.map, {});
    REQUIRE(plan.ok());
    REQUIRE(plan.value().steps.size() == 1);
    const OperatorRequest& request = plan.value().steps.front().request;
    CHECK(command_line_of(request).find(" " + setting.flag() + " ") != std::string::npos);
    CHECK(drift_of(pool.other, pool.after(request)).empty());
  });
}

TEST_CASE("the export has each agreed setting, unless it has its default") {
  for_each_agreed_setting([](const AgreedSetting& setting, const OneDifference& pool) {
    const std::string usual = process::export_pools(pool.map, pool.usual, "p").value();
    // The default shard must not depend on the order of the backends.
    CHECK((usual.find(setting.key + " = ") != std::string::npos) ==
          (setting.key == "default_shard"));
    OperatorRequest request{.action = "pool set"};
    request.set(setting, setting.members.get(pool.wanted));
    const cluster::ClusterMap changed = pool.after(request);
    const std::string other = process::export_pools(changed, pool.usual, "p").value();
    CHECK(other.find(pool.line) != std::string::npos);
    CHECK(drift_of(voter_file("", other), changed).empty());
  });
}

TEST_CASE("apply never spreads keys that share a server before and after it") {
  std::vector<config::Settings> files;
  for (const char* backends : {"'a:1'", "'b:1', 'a:1', 'c:1'", "'d:1', 'c:1'", "'d:1'"}) {
    for (const char* list : {"''", "'x:'", "'x:', 'y:'"}) {
      files.push_back(voter_file(
          "", std::string("[pool.p]\nprotocol = 'redis'\nlisten = '127.0.0.1:6379'\npoints = 1\n") +
                  "backends = [" + backends + "]\nsharded_prefixes = [" + list + "]\n"));
    }
  }
  const auto ring_in = [](const cluster::ClusterMap& map) {
    return ring_of(map, *map.find_pool("p"));
  };
  const auto spreads = [](const cluster::MigrationRing& ring, const char* key) {
    return ring.nodes.size() > 1 && ring.placement.is_sharded(key);
  };
  OneDifference pool(agreed_settings().back());
  for (size_t pair = 0; pair < files.size() * files.size(); pair += test::stride()) {
    CAPTURE(pair);
    const config::Settings& from = files[pair / files.size()];
    const config::Settings& to = files[pair % files.size()];
    pool.map = {.cluster = {1, 1}, .cluster_version = cluster::kNewestClusterVersion};
    REQUIRE(cluster::apply(pool.map, 1, seed_of(from.pools.front(), from.cluster)).ok());
    const auto plan = plan_apply(to, pool.map, {});
    REQUIRE((plan.ok() ? "" : plan.error()) == "");
    std::vector rings{ring_in(pool.map)};
    for (const ApplyStep& step : plan.value().steps) {
      pool.map = pool.after(step.request);
      rings.push_back(ring_in(pool.map));
    }
    CHECK(drift_of(to, pool.map).empty());
    const std::string& first = rings.front().placement.default_shard;
    const bool stays =
        std::ranges::count(rings.back().nodes, first, &cluster::MigrationNode::name) != 0;
    for (const cluster::MigrationRing& ring : rings) {
      for (const char* key : {"x:1", "y:1", "z"})
        CHECK((!spreads(ring, key) || spreads(rings.front(), key) || spreads(rings.back(), key)));
      if (stays && !ring.placement.shards_all_keys()) CHECK(ring.placement.default_shard == first);
    }
  }
}

TEST_CASE("sharded_prefixes needs cluster version 4") {
  cluster::DefinePool definition;
  definition.spec.placement.sharded_prefixes.clear();
  CHECK(cluster::version_needed_by(definition) == 4);
  cluster::BeginMigration migration;
  migration.ring.placement = definition.spec.placement;
  CHECK(cluster::version_needed_by(migration) == 4);
}

TEST_CASE("a file of pools changes only the probe settings that it sets, and only in a cluster") {
  const OneDifference pool(agreed_settings().back());
  cluster::ClusterMap map = pool.map;
  map.pools.begin()->second.spec.detection.interval_ms = 70;
  const auto differences = [&map](const std::string& line) {
    const auto loaded =
        config::load("[pool.p]\nprotocol = 'redis'\nbackends = ['a:1', 'b:1']\n" + line,
                     "pools.toml", config::Environment{}, config::Scope::kPools);
    REQUIRE(loaded.ok());
    std::string text;
    for (const Difference& one : differences_to_apply(loaded.value().settings, map, {}))
      text += one.text();
    return text;
  };
  CHECK(differences("probe_failures = 5") == "");
  map.members[raft::MemberId{1}].name = "a";
  CHECK(differences("") == "");
  CHECK(differences("eject_after = 0") == "");
  CHECK(differences("probe_failures = 5") == "pool.p.probe_failures: 2 -> 5");
  CHECK(differences("probe_interval = '100ms'") == "pool.p.probe_interval: 70ms -> 100ms");
}

}  // namespace quorate::control
