// What the file, the plan and the map say about the backends that are given by a DNS name. Pure.
// io/address_keeper.h asks after each new plan.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "proxy/config/settings.h"
#include "proxy/control/discovery/address_choice.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// The backends with one name and port.
struct NamedBackends {
  relay::BackendPlan server;  ///< one of them, with its login
  cluster::Protocol protocol{};
  base::Duration interval{};  ///< of the lookups
  std::set<std::string> pools{};
  std::vector<cluster::BackendId> ids{};
  std::optional<cluster::Resolution> resolution{};  ///< nullopt if there is nothing to agree on
  AgreedAddress agreed{};

  /// Returns nullopt if the map has this vote of `voter` already. An empty `ip` withdraws it.
  std::optional<cluster::VoteForAddresses::Vote> new_vote(cluster::SessionId voter,
                                                          const std::string& ip) const;
};

/// Returns them by "host:port". A voter also gets the backends of the pools that it does not serve.
/// It reaches these without a password, and with `unverified_tls` unless the pool is plain.
std::map<std::string, NamedBackends> find_named_backends(const config::Settings& settings,
                                                         const relay::ServingPlan& plan,
                                                         const cluster::ClusterMap& map,
                                                         const tls::Choice& unverified_tls);

}  // namespace quorate::control
