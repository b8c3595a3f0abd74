#include "proxy/control/plan/canary_access.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "consensus/cluster/canary_keys.h"

namespace quorate::control {

namespace {

/// The lease may come from any member, so its times are bounded before they are added.
base::WallTime wall_time_of(int64_t ms) {
  return std::chrono::milliseconds(std::clamp<int64_t>(ms, 0, int64_t{1} << 48));
}

}  // namespace

bool CanaryAccess::update(const std::optional<RunningDrill>& running, bool has_finished,
                          base::WallTime now) {
  if (running && running->number != number_) {
    number_ = running->number;
    expires_ = now + wall_time_of(running->ends_ms) - wall_time_of(running->began_ms);
    older_keys_until_ = plan_.keys_until;
  }
  if (!running || now > expires_) {
    if (!plan_.is_running() || now < last_running_ + kLastChecks) return false;
    plan_.secret_hash.clear();
    if (has_finished) plan_.keys_until = older_keys_until_;
    return true;
  }
  const base::WallTime ends = wall_time_of(running->ends_ms);
  // A drill that is replayed from the log at a start has ended long ago.
  last_running_ = std::min(now, ends);
  // The canaries watch a key for as long as the drill may take, and may write it at the very end.
  const base::WallTime watched = ends - wall_time_of(running->began_ms);
  plan_.keys_until = std::max(plan_.keys_until, ends + watched + cluster::kSpareCanaryLife);
  return std::exchange(plan_.secret_hash, running->secret_hash) != running->secret_hash;
}

}  // namespace quorate::control
