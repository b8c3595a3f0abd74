#include "proxy/control/changes/operator_command.h"

#include <doctest/doctest.h>

#include "consensus/cluster/cluster_change.h"

namespace quorate::control {
namespace {

cluster::ClusterMap two_pools() {
  cluster::ClusterMap map;
  REQUIRE(cluster::apply(map, 1, cluster::Change(cluster::FoundCluster{{1, 1}})).ok());
  for (const char* name : {"p", "q"}) {
    cluster::DefinePool pool;
    pool.spec.name = name;
    pool.spec.on_eject = cluster::OnEject::kRehash;
    for (const char* backend : {"a", "b", "c"}) {
      pool.backends.push_back({.name = backend, .address = std::string(name) + ":1", .zone = {}});
    }
    REQUIRE(cluster::apply(map, map.index + 1, cluster::Change(pool)).ok());
  }
  REQUIRE(cluster::apply(map, map.index + 1, cluster::Change(cluster::AddMember{"m", "10.0.0.1:1"}))
              .ok());
  return map;
}

std::string refusal(const std::string& json) {
  const auto command = parse_operator_command(json, two_pools());
  return command.ok() ? "" : command.error();
}

template <class T>
const T& change_of(const OperatorCommand& command, size_t step = 0) {
  return std::get<T>(std::get<cluster::Change>(command.steps.at(step)));
}

}  // namespace

TEST_CASE("a backend is named by its name in a pool, or by what only it has") {
  const auto map = two_pools();
  const auto command =
      parse_operator_command(R"({"do":"backend eject","pool":"q","name":"b"})", map);
  REQUIRE(command.ok());
  CHECK(change_of<cluster::EjectBackend>(command.value()).backend ==
        map.find_backend(map.find_pool("q")->serial, "b")->serial);
  CHECK(change_of<cluster::EjectBackend>(command.value()).cause == cluster::Cause::kOperator);
  CHECK(refusal(R"({"do":"backend eject","name":"b"})").find("2 backends") != std::string::npos);
  CHECK(refusal(R"({"do":"backend eject","name":"z"})") == "there is no backend \"z\"");
  CHECK(refusal(R"({"do":"backend eject","pool":"z","name":"b"})") == "there is no pool \"z\"");
}

TEST_CASE("a plan says which share of the keys moves") {
  const auto command = parse_operator_command(
      R"({"do":"backend drain","pool":"p","name":"a","dry_run":true})", two_pools());
  REQUIRE(command.ok());
  CHECK(command.value().dry_run);
  REQUIRE(command.value().consequences.size() == 1);
  CHECK(command.value().consequences[0].starts_with("moves 3"));
  CHECK(command.value().consequences[0].ends_with("of pool p"));
}

TEST_CASE("a pool's settings are changed by name, and what is not named stays") {
  const auto map = two_pools();
  const auto command = parse_operator_command(
      R"({"do":"pool set","pool":"q","probe_interval_ms":50,"min_up":2,"on_eject":"keep"})", map);
  REQUIRE(command.ok());
  CHECK(command.value().text ==
        "pool q: change probe_interval_ms from 200 to 50, min_up from 1 to 2, on_eject from rehash "
        "to keep");
  cluster::PoolSpec wanted = map.find_pool("q")->spec;
  wanted.detection.interval_ms = 50;
  wanted.min_up = 2;
  wanted.on_eject = cluster::OnEject::kKeep;
  const auto& change = change_of<cluster::DefinePool>(command.value());
  CHECK(change.spec == wanted);
  CHECK(change.backends.size() == 3);

  const auto nothing = parse_operator_command(R"({"do":"pool set","pool":"q","min_up":1})", map);
  REQUIRE(nothing.ok());
  CHECK(nothing.value().steps.empty());
  CHECK(refusal(R"({"do":"pool set","min_up":2})").starts_with("which pool?"));
  CHECK(refusal(R"({"do":"pool set","pool":"q","probe_failures":1})").find("2 to 100") !=
        std::string::npos);
  CHECK(refusal(R"({"do":"pool set","pool":"q","on_eject":"drop"})").find("\"rehash\"") !=
        std::string::npos);
}

TEST_CASE("what a pool lost is told before it goes on without") {
  cluster::ClusterMap map = two_pools();
  cluster::DefinePool definition;
  definition.spec = {.name = "r", .consistency = cluster::Consistency::kQuorum, .replicas = 3};
  for (const char* name : {"x", "y", "z"}) {
    definition.backends.push_back({.name = name, .address = std::string(name) + ":1", .zone = {}});
  }
  REQUIRE(cluster::apply(map, map.index + 1, cluster::Change(definition)).ok());
  const cluster::PoolSerial pool = map.find_pool("r")->serial;
  for (const char* name : {"x", "y", "z"}) {
    const cluster::AdmitBackend admission{map.find_backend(pool, name)->serial, {}, {1, 1}};
    REQUIRE(cluster::apply(map, map.index + 1, cluster::Change(admission)).ok());
  }
  const auto recover = [&](const std::string& more) {
    return parse_operator_command(R"({"do":"pool recover","pool":"r")" + more + "}", map);
  };
  CHECK(recover("").error().ends_with("(--without)"));
  CHECK(recover(R"(,"without":["x"])").error().find("no slot") != std::string::npos);
  CHECK(recover(R"(,"without":["w"])").error() == "there is no backend \"w\"");
  const auto command = recover(R"(,"without":["x","z:1"])");
  REQUIRE(command.ok());
  REQUIRE(command.value().steps.size() == 3);
  CHECK(change_of<cluster::DismissBackend>(command.value(), 1).backend ==
        map.find_backend(pool, "z")->serial);
  CHECK(change_of<cluster::ThawSlots>(command.value(), 2).pool == pool);
  CHECK(command.value().consequences.back().starts_with("4096 of 4096 slots: acknowledged"));
  map.backends.at(map.find_backend(pool, "y")->serial).state = cluster::BackendState::kEjected;
  CHECK(recover(R"(,"without":["x","z"])").error().starts_with("y is ejected"));
  CHECK(refusal(R"({"do":"pool recover","pool":"q"})").find("no replicas") != std::string::npos);
}

TEST_CASE("commands about members and pools need a cluster, those about backends do not") {
  CHECK(needs_cluster({.action = "member add"}));
  CHECK(needs_cluster({.action = "pool set"}));
  CHECK(!needs_cluster({.action = "backend eject"}));
}

TEST_CASE("what is up is drained before it is removed") {
  const auto command =
      parse_operator_command(R"({"do":"backend remove","pool":"p","name":"a"})", two_pools());
  REQUIRE(command.ok());
  REQUIRE(command.value().steps.size() == 2);
  CHECK(change_of<cluster::DrainBackend>(command.value(), 0).backend ==
        change_of<cluster::RemoveBackend>(command.value(), 1).backend);
}

TEST_CASE("a new backend has the name that its ring gives it, unless it is told another") {
  const auto plain = parse_operator_command(
      R"({"do":"backend add","pool":"p","address":"10.0.0.7:6379","weight":3})", two_pools());
  REQUIRE(plain.ok());
  CHECK(change_of<cluster::AddBackend>(plain.value()).spec.name == "10.0.0.7:6379");
  CHECK(change_of<cluster::AddBackend>(plain.value()).spec.weight == 3);
  CHECK(refusal(R"({"do":"backend add","address":"10.0.0.7:6379"})").starts_with("which pool?"));
  CHECK(!refusal(R"({"do":"backend add","pool":"p","address":"10.0.0.7"})").empty());
  CHECK(!refusal(R"({"do":"backend add","pool":"p","address":"h:1","name":"a"})").empty());
}

TEST_CASE("a number that does not fit its field is refused, not truncated or ignored") {
  for (const std::string start : {R"({"do":"backend weight","pool":"p","name":"a","weight":)",
                                  R"({"do":"backend add","pool":"p","address":"h:1","weight":)",
                                  R"({"do":"pool replicas","pool":"p","replicas":)",
                                  R"({"do":"pool set","pool":"p","min_up":)"}) {
    CHECK(refusal(start + "1}").empty());
    for (const char* number : {"4294967297", "18446744073709551617", "-1", "1.5"}) {
      const std::string json = start + number + "}";
      CAPTURE(json);
      CHECK(refusal(json).ends_with("is out of range or not a whole number"));
    }
  }
}

TEST_CASE("an item that is not a text is refused, so a request never does only a part") {
  CHECK(refusal(R"({"do":"backend add","pool":"p","address":"h:1","shard_replicas":[1]})") ==
        "shard_replicas must have only texts");
  CHECK(refusal(R"({"do":"pool set","pool":"p","set":{"hash":1}})") == "set must have only texts");
}

TEST_CASE("a request keeps the JSON of release 0.3.0") {
  const std::string json =
      R"({"do":"d","name":"n","address":"a","pool":"p","zone":"z","new_name":"m","weight":2,)"
      R"("set":{"hash":"md5"},"fingerprint":"f","on_eject":"keep","without":["w"],)"
      R"("shard_replicas":["r"],"shard":"s","replicate_from":"h:1","consistency":"all",)"
      R"("prefix":"x","prefixes":[""],"to_pool":"q","spare":true,"force":true,"no_rewrite":true,)"
      R"("dry_run":true,"whole_shard":true,"skip_check":true,"no_migrate":true,)"
      R"("keep_orphans":true,"delete_orphans":true,"bounded_loss":false})";
  const OperatorRequest request = parse_operator_request(json).value();
  CHECK(!request.error);
  CHECK(common::write_json(request) == json);
}

TEST_CASE("a flag that is not a boolean is refused, so a dry run never becomes a change") {
  for (const std::string flag : {"dry_run", "force", "spare"}) {
    for (const char* value : {"1", "\"true\""}) {
      const std::string json =
          R"({"do":"backend add","pool":"p","address":"h:1",")" + flag + "\":" + value + "}";
      CHECK(refusal(json) == flag + " must be true or false");
    }
  }
}

TEST_CASE("a member that is not in the group any more is only forgotten") {
  const auto command = parse_operator_command(R"({"do":"member remove","name":"m"})", two_pools());
  REQUIRE(command.ok());
  REQUIRE(command.value().steps.size() == 1);
  CHECK(change_of<cluster::RemoveMember>(command.value()).member == raft::MemberId{1});
}

/// A pool "s" that keeps three replicas on a, b, c and d, all admitted.
cluster::ClusterMap quorum_pool() {
  cluster::ClusterMap map;
  const auto apply = [&map](const cluster::Change& change) {
    const auto result = cluster::apply(map, map.index + 1, change);
    REQUIRE(result.ok());
    return result.value().id;
  };
  apply(cluster::FoundCluster{{1, 1}});
  cluster::DefinePool pool;
  pool.spec.name = "s";
  pool.spec.consistency = cluster::Consistency::kQuorum;
  pool.spec.replicas = 3;
  for (const char* backend : {"a", "b", "c", "d"}) {
    pool.backends.push_back({.name = backend, .address = std::string(backend) + ":1", .zone = {}});
  }
  apply(pool);
  for (const auto& [serial, backend] : cluster::ClusterMap(map).backends) {
    apply(cluster::AdmitBackend{serial, {}, {1, cluster::number(serial)}});
  }
  return map;
}

TEST_CASE("what holds replicas is drained, and removed when it holds nothing") {
  auto map = quorum_pool();
  auto command = parse_operator_command(R"({"do":"backend remove","name":"a"})", map);
  REQUIRE(command.ok());
  REQUIRE(command.value().steps.size() == 1);
  const auto drain = change_of<cluster::DrainBackend>(command.value());
  CHECK(command.value().moves_slots_of == "s");
  const std::string then = command.value().then;
  CHECK(command.value().consequences.back().starts_with("copies "));
  // A repeated command during the move only waits.
  REQUIRE(cluster::apply(map, map.index + 1, cluster::Change(drain)).ok());
  command = parse_operator_command(then, map);
  REQUIRE(command.ok());
  CHECK(command.value().steps.empty());
  CHECK(command.value().moves_slots_of == "s");
  CHECK(command.value().then == then);
}

TEST_CASE("one that is replaced goes as the other comes, which is what it was") {
  const auto map = quorum_pool();
  const auto command = parse_operator_command(
      R"({"do":"backend replace","name":"a","address":"10.0.0.9:6379"})", map);
  REQUIRE(command.ok());
  const auto& spec = change_of<cluster::AddBackend>(command.value()).spec;
  CHECK(spec.address == "10.0.0.9:6379");
  CHECK(spec.weight == 1);
  CHECK(change_of<cluster::DrainBackend>(command.value(), 1).backend ==
        map.find_backend(map.find_pool("s")->serial, "a")->serial);
  CHECK(command.value().moves_slots_of == "s");
  CHECK(command.value().then.find("backend remove") != std::string::npos);
}

TEST_CASE("weights and replicas of a pool that is there") {
  const auto map = quorum_pool();
  auto command = parse_operator_command(R"({"do":"backend weight","name":"b","weight":3})", map);
  REQUIRE(command.ok());
  CHECK(command.value().text == "change the weight of s/b from 1 to 3");
  CHECK(change_of<cluster::DefinePool>(command.value()).backends[1].weight == 3);
  CHECK(command.value().moves_slots_of == "s");
  command = parse_operator_command(R"({"do":"pool replicas","pool":"s","replicas":5})", map);
  REQUIRE_FALSE(command.ok());
  CHECK(command.error().find("4 backends for 5 replicas") != std::string::npos);
  CHECK_FALSE(
      parse_operator_command(R"({"do":"pool replicas","pool":"s","replicas":2})", map).ok());
}

TEST_CASE("what is not understood is refused") {
  for (const char* json :
       {"", "7", "[]", "{}", R"({"do":"backend"})", R"({"do":"backend dance","name":"a"})",
        R"({"do":"member dance","name":"m"})", R"({"do":7})", R"({"do":"member remove"})"}) {
    INFO(json);
    CHECK(!refusal(json).empty());
  }
}

}  // namespace quorate::control
