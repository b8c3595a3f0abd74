// The parts of assess() that each find the incidents of one subject. Pure.
#pragma once

#include <optional>
#include <vector>

#include "proxy/control/incidents/situation.h"

namespace quorate::control {

// connection_assessment.cpp
std::optional<Finding> assess_connections(const Situation& situation, const relay::PoolPlan& pool);

// loss_assessment.cpp
std::optional<Finding> assess_losses(const Situation& situation, const cluster::Pool& pool);

// policy_assessment.cpp
/// Appends the pool's findings.
void assess_policies(const Situation& situation, const relay::PoolPlan& pool,
                     std::vector<Finding>& findings);

// refusal_assessment.cpp
std::optional<Finding> assess_refusals(const Situation& situation, const std::string& pool);

// ring_assessment.cpp
std::optional<Finding> assess_migration(const Situation& situation, const cluster::Pool& pool);
std::optional<Finding> assess_saves(const Situation& situation, const cluster::Pool& pool);
std::optional<Finding> assess_orphans(const Situation& situation, const cluster::Pool& pool);

// slow_assessment.cpp
/// Appends a finding for each slow pool of this proxy. REQUIRES: `findings` has those of the pools.
void assess_slow_pools(const Situation& situation, std::vector<Finding>& findings);
/// Appends a finding for a slow proxy that no link state tells of: its stats may be older, and a
/// cluster below version 3 has no link states. REQUIRES: `findings` has all others.
void assess_slow_proxy(const Situation& situation, std::vector<Finding>& findings);

}  // namespace quorate::control
