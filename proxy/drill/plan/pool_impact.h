// PoolImpact: what one step of a drill does to one pool, by the pool's consistency.
//
// The hypothesis holds only what the consistency and the timeouts say, so a healthy fleet passes. A
// limit that the consistency does not guarantee is not set. drill_plan.cpp calls this file.
#pragma once

#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "proxy/drill/plan/fleet_snapshot.h"
#include "proxy/drill/plan/scenario.h"

namespace quorate::drill {

/// Added to each expected pause: for an agreement, for new connections, and for a busy machine.
inline constexpr base::Duration kPauseMargin = std::chrono::seconds(2);
/// The commands in flight at a failure fail, too.
inline constexpr double kErrorMargin = 0.01;
/// A server that was ejected several times stays out for up to a minute, and is resynced
/// afterwards.
inline constexpr base::Duration kDefaultHealthyWithin = std::chrono::minutes(2);

struct PoolImpact {
  std::string pool;
  double keys_hit = 0;             ///< the share of the keys with a copy on a server that is hit
  std::string expected;            ///< one sentence
  std::vector<std::string> notes;  ///< what the drill really costs, and what else is good to know
  std::string refusal;             ///< why the pool does not survive the step; or empty
  Hypothesis hypothesis;
  std::vector<std::string> faulty_servers{};  ///< see PoolRecord
};

/// Returns the impact of a step that hits the servers at `addresses`.
PoolImpact impact_of_servers(const FleetPool& pool, const Step& step,
                             const std::set<std::string>& addresses);
/// Returns the impact of a step that hits proxies, or cuts them off. `canaries_move` is true if the
/// canaries can use a proxy that is not hit.
PoolImpact impact_of_proxies(const FleetPool& pool, const Step& step, bool canaries_move);
/// Returns the impact of commands that do not say what they hit.
PoolImpact impact_of_commands(const FleetPool& pool);

/// Returns the hypothesis that allows all that `a` or `b` allows.
Hypothesis weaker_of(const Hypothesis& a, const Hypothesis& b);

}  // namespace quorate::drill
