#include "proxy/control/api/operator_roles.h"

#include <algorithm>
#include <array>

#include "proxy/control/changes/operator_plan.h"
#include "proxy/control/changes/operator_request.h"

namespace quorate::control {

namespace {

using config::OperatorRole;

constexpr auto kPagesOfAnybody = std::to_array<std::string_view>(
    {"/livez", "/readyz", "/metrics", "/api/v1/status", "/api/v1/members", "/api/v1/timeline",
     "/api/v1/ring", "/api/v1/where", "/api/v1/shares", "/api/v1/server", "/api/v1/history",
     "/api/v1/top", "/api/v1/slowlog", "/api/v1/export", "/api/v1/drill/observations",
     "/api/v1/drills", "/api/v1/drills/*", "/drills/*"});

/// The encoded map is not among them. It has the key of the servers' marks, and the secret with
/// which a drill's canaries log in.
constexpr auto kPagesOfReaders =
    std::to_array<std::string_view>({"/api/v1/config", "/api/v1/limits"});

/// The cluster itself refuses to drain the last copy of a shard, or to go below min_copies.
NeededRole role_needed_for_change(const OperatorRequest& request, const cluster::ClusterMap& map) {
  if (request.action != "backend drain" && request.action != "backend ready")
    return {OperatorRole::kAll, "this command"};
  const OperatorRequest plain{.action = request.action,
                              .pool = request.pool,
                              .name = request.name,
                              .dry_run = request.dry_run};
  if (request != plain) return {OperatorRole::kAll, "an option such as --force"};
  const auto named = backend_named(map, request.pool, request.name);
  if (!named.ok()) return {OperatorRole::kDrain, "this command"};  // its plan fails likewise
  const cluster::Backend& backend = *named.value();
  // Elsewhere a drain hides keys, or moves them to servers that may have no room for them.
  if (!has_shard_replicas(map.pools.at(backend.pool).spec.consistency))
    return {OperatorRole::kAll, "a server outside a pool of async or all"};
  // `ready` also ends an ejection, and so does a drain that `ready` follows.
  if (backend.state != cluster::BackendState::kUp &&
      backend.state != cluster::BackendState::kDraining) {
    return {OperatorRole::kAll, "a server that is neither up nor drained"};
  }
  return {OperatorRole::kDrain, "this command"};
}

}  // namespace

NeededRole role_needed_for(std::string_view method, std::string_view route, const std::string& body,
                           const cluster::ClusterMap& map) {
  if (method == "GET" && std::ranges::contains(kPagesOfAnybody, route)) return {};
  if (method == "GET" && std::ranges::contains(kPagesOfReaders, route))
    return {OperatorRole::kRead};
  if (method == "POST" && route == "/api/v1/change")
    return role_needed_for_change(parse_operator_request(body).value_or(OperatorRequest{}), map);
  return {OperatorRole::kAll};
}

std::string with_drain_role(const std::string& body) {
  OperatorRequest request = parse_operator_request(body).value_or(OperatorRequest{});
  request.by_drain_role = true;
  return common::write_json(request);
}

}  // namespace quorate::control
