// The times for which the control thread waits at memcached servers, which can neither end a
// connection nor say who uses them. Rollouts, failovers and migrations share them.
#pragma once

#include <chrono>

#include "consensus/base/time.h"

namespace quorate::control {

/// A proxy without a session notes nothing. It gets this time for each state, before it is fenced.
inline constexpr base::Duration kTimeWithoutSession = std::chrono::milliseconds(200);
/// The lease of the workers, and the time in which a proxy notices that it has no leader.
inline constexpr base::Duration kMemcachedLeaseWait = std::chrono::seconds(4);
/// Copies that began before their mark was deleted have ended or were undone after this time.
inline constexpr base::Duration kTimeForCopies = std::chrono::milliseconds(500);

}  // namespace quorate::control
