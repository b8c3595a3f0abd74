#include "proxy/control/api/operator_roles.h"

#include <fmt/format.h>

#include "proxy/control/changes/operator_request.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::control {
namespace {

using config::OperatorRole;

/// Returns a map whose only pool has a backend "a".
cluster::ClusterMap map_of(cluster::Consistency consistency, cluster::BackendState state) {
  cluster::ClusterMap map = cluster::map_with_pool(cluster::OnEject::kKeep);
  map.pools.begin()->second.spec.consistency = consistency;
  map.backends.at(cluster::named(map, "a")).state = state;
  return map;
}

std::optional<OperatorRole> role_for(const std::string& body, const cluster::ClusterMap& map) {
  return role_needed_for("POST", "/api/v1/change", body, map).role;
}

struct FieldNames : common::json_detail::FieldVisitor<FieldNames> {
  std::vector<std::string> names{};

  void field(const auto& /*value*/, const common::JsonRules& rules) {
    names.emplace_back(rules.name);
  }
  void flat(const auto& /*numbers*/) { names.emplace_back("any_number"); }
};

TEST_CASE("a route that no list names needs the role all") {
  CHECK(role_needed_for("GET", "/api/v1/new", "", {}).role == OperatorRole::kAll);
  CHECK(role_needed_for("POST", "/api/v1/status", "", {}).role == OperatorRole::kAll);
  CHECK_FALSE(role_needed_for("GET", "/api/v1/status", "", {}).role);
}

TEST_CASE("the role drain reaches only servers of shards with replicas that are up or drained") {
  using enum cluster::Consistency;
  using enum cluster::BackendState;
  for (const std::string verb : {"drain", "ready"}) {
    for (const auto mode : {kNone, kAsync, kAll, kQuorum, kByzantine}) {
      for (const auto state : {kJoining, kUp, kEjected, kDraining}) {
        const bool may = (mode == kAsync || mode == kAll) && (state == kUp || state == kDraining);
        CHECK(role_for(R"({"name":"a","do":"backend )" + verb + "\"}", map_of(mode, state)) ==
              (may ? OperatorRole::kDrain : OperatorRole::kAll));
      }
    }
  }
}

TEST_CASE("each further field of a drain needs the role all") {
  const cluster::ClusterMap map = map_of(cluster::Consistency::kAll, cluster::BackendState::kUp);
  const std::string start = R"({"do":"backend drain","pool":"cache","name":"a","dry_run":true)";
  CHECK(role_for(start + "}", map) == OperatorRole::kDrain);
  FieldNames fields;
  OperatorRequest().json_fields(fields);
  for (const std::string& name : fields.names) {
    if (start.find('"' + name + '"') != std::string::npos) continue;
    bool is_taken = false;  // the reader skips a text of the wrong type
    for (const char* value : {"true", "1", R"("x")", R"(["x"])", R"({"x":"y"})"}) {
      const std::string body = fmt::format(R"({},"{}":{}}})", start, name, value);
      if (parse_operator_request(body) == parse_operator_request(start + "}")) continue;
      is_taken = true;
      CHECK_MESSAGE(role_for(body, map) == OperatorRole::kAll, body);
    }
    CHECK_MESSAGE(is_taken, name);
  }
}

}  // namespace
}  // namespace quorate::control
