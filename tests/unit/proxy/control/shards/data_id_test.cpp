// What the leader does about the data ids of a `none` pool, with model servers.
#include "proxy/control/shards/data_id.h"

#include <chrono>
#include <map>
#include <string>

#include "backends/wire/resp_tree.h"
#include "consensus/cluster/cluster_codec.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::control {
namespace {

/// The backends a and b, each with a server of its own.
struct IdentifiedPool {
  struct Server {
    OwnKeys keys{};
    std::string refusal{};  ///< the reply to a script that writes, or to any script if an error
    int scripts = 0;
  };

  IdentifiedPool() {
    map.cluster = {1, 2};
    done(map, cluster::RaiseVersion{4});
  }

  cluster::Backend& backend(const std::string& name) { return map.backends.at(named(map, name)); }
  uint64_t id_at(const Server& server) const { return data_id_in(server.keys.value, map.cluster); }

  void look(const std::string& name) {
    Server& server = *at.at(name);
    const OwnKeys seen = server.keys;
    DataIdCheck& check = checks[name];
    if (is_newly_unmarked(map, backend(name), seen)) backend(name).unmarked_data = seen.data;
    check.on_look(map, backend(name), seen, now += std::chrono::milliseconds(500));
    const DataIdScript script =
        check.script(map, backend(name), seen, name == "b" && check.is_clone_of(checks["a"]));
    if (script.commands.count() == 0) return;
    ++server.scripts;
    repairs += script.is_repair ? 1 : 0;
    const std::string value = wire::tree_of(script.commands.bytes).elements.back().text;
    const bool refuses = value.empty() ? server.refusal.starts_with('-') : !server.refusal.empty();
    if (!refuses && !value.empty()) server.keys.value = value;
    const std::string reply = refuses ? server.refusal : ":1\r\n";
    check.on_reply(reply);
    if (const auto note = note_of_data_id(map, backend(name), seen, script.id, reply))
      done(map, cluster::NoteUnmarked{{}, {*note}});
  }

  void run(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      look("a");
      look("b");
    }
  }

  failover::ServerReport report(const std::string& name) {
    return report_of_data_id(map, backend(name), at.at(name)->keys);
  }

  cluster::ClusterMap map = cluster::map_with_pool(cluster::OnEject::kKeep, "--");
  Server one{.keys = {.data = "one"}};
  Server two{.keys = {.data = "two"}};
  std::map<std::string, Server*> at{{"a", &one}, {"b", &two}};
  std::map<std::string, DataIdCheck> checks;
  base::Instant now{};
  int repairs = 0;
};

TEST_CASE_FIXTURE(IdentifiedPool, "swapped servers are refused, and keep their data ids") {
  run(1);
  CHECK(one.keys.value.empty());
  run(1);
  std::swap(at["a"], at["b"]);
  run(3);
  CHECK(id_at(one) == backend("a").data_id);
  CHECK(id_at(two) == backend("b").data_id);
  CHECK(report("a").foreign.origin == origin_of(map, backend("b")));
  CHECK(report("b").foreign.origin == origin_of(map, backend("a")));
}

TEST_CASE_FIXTURE(IdentifiedPool, "the data of a former backend stops a change of the mode") {
  run(2);
  one.keys = {.data = "old", .value = with_data_id("", map.cluster, 7)};
  backend("a").join_refusal.text = report("a").join_refusal;
  CHECK(refusal_for_new_consistency(map, map.pools.begin()->second)
            .value_or("")
            .starts_with("a:1 has the data of a former backend"));
}

TEST_CASE_FIXTURE(IdentifiedPool, "a data id that a script has changed is written back") {
  one.keys.value = cluster::with_data_id("", {3, 4}, 5);
  run(2);
  const std::string value = one.keys.value;
  const cluster::Index index = map.index;
  one.keys.value = with_data_id(value, map.cluster, backend("b").data_id);
  run(3);
  CHECK(one.keys.value == value);
  CHECK(map.index == index);
  CHECK(repairs == 1);
}

TEST_CASE_FIXTURE(IdentifiedPool, "backends that come to share a server agree on one data id") {
  run(2);
  at["b"] = &one;
  for (const char* data : {"empty", "again"}) {
    one.keys = {.data = data};
    backend("b").unmarked_data = data;
    run(3);
    CHECK(backend("a").data_id == id_at(one));
    CHECK(backend("b").data_id == id_at(one));
  }
  const uint64_t id = id_at(one);
  one.keys.data = "from its file";
  for (const char* name : {"b", "b", "a", "b"}) look(name);
  CHECK(id_at(one) == id);
  CHECK(repairs == 0);
}

TEST_CASE("any data id that a server shows survives the log and the snapshot") {
  cluster::ClusterMap map = cluster::map_with_pool(cluster::OnEject::kKeep);
  done(map, cluster::RaiseVersion{4});
  const cluster::Change note = cluster::NoteUnmarked{{}, {{named(map, "a"), "a:1", UINT64_MAX}}};
  done(map, note);
  CHECK(cluster::decode_change(encode(note)).ok());
  CHECK(cluster::decode_map(encode(map)).ok());
}

TEST_CASE_FIXTURE(IdentifiedPool, "a clone gets a data id of its own") {
  one.keys.value = two.keys.value = with_data_id("", map.cluster, 7);
  run(3);
  CHECK(id_at(one) == 7);
  CHECK(id_at(two) != 7);
  CHECK(id_at(two) == backend("b").data_id);
  CHECK(repairs == 0);
}

TEST_CASE_FIXTURE(IdentifiedPool, "a server without scripts is seldom asked, and stops all ids") {
  two.refusal = "-NOPERM no\r\n";
  run(600);
  CHECK(two.scripts < 15);
  CHECK(one.keys.value.empty());
  two.refusal.clear();
  run(125);
  CHECK(id_at(one) != 0);
  CHECK(id_at(two) != 0);
  two.refusal = "-NOPERM no\r\n";
  run(1);
  CHECK(backend("b").data_id == 0);
  CHECK(backend("b").refuses_data_id);
}

TEST_CASE_FIXTURE(IdentifiedPool, "a server that refuses the write stops no other data id") {
  two.refusal = ":0\r\n";
  run(600);
  CHECK(two.scripts < 15);
  CHECK(backend("b").refuses_data_id);
  CHECK(id_at(one) != 0);
}

}  // namespace
}  // namespace quorate::control
