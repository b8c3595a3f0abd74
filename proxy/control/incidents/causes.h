// Causes: the backends behind one finding, and the words that all findings use for them. Many
// backends with the same reason share a line, so the words stay few at any size. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "proxy/control/incidents/situation.h"

namespace quorate::control {

/// The advice for an incident that only a leader can end.
inline constexpr const char* kRestoreLeader =
    "first give this proxy a leader again: repair the voters, or check the network";

struct Cause {
  const BackendCondition* backend = nullptr;
  std::string reason;
};
using Causes = std::vector<Cause>;

/// Returns nullptr if the map lacks the backend, such as one that discovery has found.
const cluster::Backend* agreed_backend(const Situation& situation, const BackendCondition& backend);

/// Returns "10.0.0.1:6379: connection refused", or "3 of 5 servers are gone (…)". `of` is the
/// number of the pool's backends. REQUIRES: !causes.empty().
std::string summary_of(const Causes& causes, size_t of);

/// Returns a finding of `pool` with everything that follows from its causes: the backend, the
/// details, the time, the certainty and the drill.
Finding finding_from(const Situation& situation, const relay::PoolPlan& pool, IncidentKind kind,
                     const Causes& causes);

/// Sets the advice that helps against the worst of the causes. REQUIRES: !causes.empty().
void advise(const Situation& situation, const relay::PoolPlan& pool, const Causes& causes,
            Incident& incident);
/// Sets the advice for servers that are at or near their limit of connections.
void advise_of_connections(const relay::PoolPlan& pool, Incident& incident);
/// Sets the advice for a pool whose mark or fence keeps changing.
void advise_of_forger(const Situation& situation, const relay::PoolPlan& pool, Incident& incident);

/// Returns true if the backend fails for this proxy, and the voters will not eject it.
bool fails_only_here(const Situation& situation, const BackendCondition& backend);

/// Returns why the map still has the failing backend in service, or nullopt if that may change
/// soon.
std::optional<std::string> why_not_ejected(const Situation& situation,
                                           const BackendCondition& backend);

}  // namespace quorate::control
