// Changes of drills. A drill and each of its faults is a lease that has the drill's number.
#include <algorithm>

#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster::steps {
namespace {

/// Far above any real number of drills, and exact as a number in JSON.
constexpr uint64_t kMaxLeastDrill = uint64_t{1} << 40;

Verdict unless_running(const ClusterMap& map, uint64_t drill) {
  const Lease* running = map.drill();
  if (running != nullptr && running->drill == drill) return std::nullopt;
  return refuse(RefusalKind::kNotFound, "drill " + std::to_string(drill) + " is not running");
}

TakeLease lease_for(LeaseKind kind, const auto& change) {
  return {.nonce = change.nonce, .kind = kind, .ttl_ms = change.ttl_ms, .what = change.what};
}

}  // namespace

Verdict check(const ClusterMap& map, const BeginDrill& change) {
  if (auto refusal = check(map, lease_for(LeaseKind::kDrill, change))) return refusal;
  if (change.least_number > kMaxLeastDrill) {
    return refuse(RefusalKind::kInvalid, "the drill's number is too large");
  }
  if (const Lease* running = map.drill()) {
    if (running->nonce == change.nonce) return std::nullopt;
    return refuse(RefusalKind::kConflict,
                  "drill " + std::to_string(running->drill) + " is running; one drill at a time");
  }
  if (lease_with(map, change.nonce) == nullptr) return std::nullopt;
  return refuse(RefusalKind::kConflict, "another lease has this nonce");
}

Applied carry_out(ClusterMap& map, const BeginDrill& change) {
  if (map.drill() != nullptr) return {map.last_drill, 0};
  map.last_drill = std::max(map.last_drill + 1, change.least_number);
  map.drill_ending.clear();
  const LeaseId id{carry_out(map, lease_for(LeaseKind::kDrill, change)).id};
  map.leases.at(id).drill = map.last_drill;
  return {map.last_drill, 0};
}

Verdict check(const ClusterMap& map, const BeginFault& change) {
  if (auto refusal = unless_running(map, change.drill)) return refusal;
  if (auto refusal = check(map, lease_for(LeaseKind::kFault, change))) return refusal;
  const auto is_fault = [&](const Lease& lease) {
    return lease.kind == LeaseKind::kFault && lease.drill == change.drill;
  };
  if (const Lease* taken = lease_with(map, change.nonce)) {
    if (is_fault(*taken)) return std::nullopt;
    return refuse(RefusalKind::kConflict, "another lease has this nonce");
  }
  const auto faults =
      std::ranges::count_if(map.leases, [&](const auto& one) { return is_fault(one.second); });
  if (static_cast<size_t>(faults) < kMaxFaults) return std::nullopt;
  return refuse(RefusalKind::kLimit,
                "a drill has at most " + std::to_string(kMaxFaults) + " faults at a time");
}

Applied carry_out(ClusterMap& map, const BeginFault& change) {
  const Applied applied = carry_out(map, lease_for(LeaseKind::kFault, change));
  map.leases.at(LeaseId{applied.id}).drill = change.drill;
  return applied;
}

Verdict check(const ClusterMap& map, const EndDrill& change) {
  if (!is_name(change.ending)) {
    return refuse(RefusalKind::kInvalid, "the reason is empty or too long");
  }
  return unless_running(map, change.drill);
}

Applied carry_out(ClusterMap& map, const EndDrill& change) {
  std::erase_if(map.leases, [&](const auto& one) { return one.second.drill == change.drill; });
  map.drill_ending = change.ending;
  return {change.drill, 0};
}

}  // namespace quorate::cluster::steps
