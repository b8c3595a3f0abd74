// The allow-lists of the operators' roles: who may send which request to the admin port. Whatever
// they do not list needs the role `all`, and so does each new route, command and field.
//
//   anybody   the pages without client data
//   read      also client data, the configuration and the limits
//   drain     `backend drain` and `backend ready`, if no key moves; it sees what anybody sees
//
// Pure. Called by the admin API, at the proxy that gets the request. The other members obey that
// proxy because it has the cluster's secret.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"

namespace quorate::control {

struct NeededRole {
  std::optional<config::OperatorRole> role;  ///< nullopt if anybody may ask
  std::string_view what = "this request";    ///< the part of the request that needs the role
};

/// `route` is the path as the table of routes has it, such as "/drills/*".
NeededRole role_needed_for(std::string_view method, std::string_view route, const std::string& body,
                           const cluster::ClusterMap& map);

/// Returns the body of a change that the role drain may ask for, with `by_drain_role`. The cluster
/// then checks it again, because the map may change before it is applied.
std::string with_drain_role(const std::string& body);

/// Returns true if an operator with the role `held` may do what needs `needed`.
constexpr bool includes_role(config::OperatorRole held, config::OperatorRole needed) {
  return held == config::OperatorRole::kAll || held == needed;
}

}  // namespace quorate::control
