#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "proxy/control/fleet/server_history.h"
#include "proxy/control/incidents/assessments.h"
#include "tests/unit/proxy/control/incidents/scene.h"

namespace quorate::control::testing {
namespace {

using Lines = std::vector<std::string>;

/// Returns the details of the incident, if the servers have these connections, each of 1,000.
Lines connection_lines(IncidentScene& scene, const std::vector<uint64_t>& counts) {
  for (size_t i = 0; i < counts.size(); ++i) {
    ConnectionUse& use = scene.connections[IncidentScene::id(static_cast<int>(i) + 1)];
    use.connections = counts[i];
    if (use.max == 0) use.max = 1000;
  }
  for (const Incident& one : scene.incidents().active) {
    if (one.kind == IncidentKind::kConnectionLimit) return one.details;
  }
  return {};
}

TEST_CASE("a server at 80 % of its maxclients is an incident, while it is in use") {
  IncidentScene scene(2);
  CHECK(connection_lines(scene, {799, 799}).empty());
  CHECK(connection_lines(scene, {799, 800}) == Lines{"127.0.0.1:2  800 of 1000 connections"});
  CHECK(scene.incident().severity == Severity::kDegraded);
  CHECK(scene.incident().why == "127.0.0.1:2 needs 80 % of its maxclients or more");
  scene.connections[IncidentScene::id(1)].is_full = true;
  CHECK(scene.incident().why == "127.0.0.1:1 is at its maxclients");
  scene.fail(1);
  scene.fail(2);
  CHECK(connection_lines(scene, {799, 800}).empty());
}

TEST_CASE("a spare needs room for the clients of the busiest server") {
  IncidentScene scene(2, "on_eject = \"spare\"\n");
  scene.change(
      cluster::AddBackend{scene.map.find_pool("p")->serial,
                          {.name = "spare", .address = IncidentScene::address(3), .spare = true}});
  scene.check(3, CheckResult::End::kAnswered);
  CHECK(connection_lines(scene, {100, 700, 99}).empty());
  CHECK(connection_lines(scene, {100, 700, 100}) ==
        Lines{"127.0.0.1:3  100 of 1000 connections, and 800 if 127.0.0.1:2 fails"});
}

TEST_CASE("a rehash brings no second connection from a proxy that has one") {
  IncidentScene scene(2, "on_eject = \"rehash\"\n");
  CHECK(connection_lines(scene, {700, 700}).empty());
  scene.connections[IncidentScene::id(2)].max = 800;
  CHECK(connection_lines(scene, {700, 10}) ==
        Lines{"127.0.0.1:2  10 of 800 connections, and 700 if 127.0.0.1:1 fails"});
}

TEST_CASE("the last count of connections outlasts failed readings, but not for ever") {
  ServerHistory history;
  CHECK(history.connection_use().max == 0);
  history.add_reading(
      read_memcached_stats("STAT max_connections 100\r\nSTAT curr_connections 90\r\nEND\r\n"), 1);
  history.add_reading(base::Failure{std::string("closed")}, 15'000);
  CHECK(history.connection_use().connections == 90);
  CHECK(history.connection_use().max == 100);
  CHECK_FALSE(history.connection_use().is_full);
  history.add_reading(read_redis_info("-ERR max number of clients reached\r\n"), 700'000);
  CHECK(history.connection_use().max == 0);
  CHECK(history.connection_use().is_full);
}

}  // namespace
}  // namespace quorate::control::testing
