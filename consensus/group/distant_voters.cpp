#include "consensus/group/distant_voters.h"

#include <algorithm>
#include <set>

#include "consensus/cluster/pool_access.h"

namespace quorate::group {
namespace {

using namespace std::chrono_literals;

constexpr Duration kReportLifetime = 3 * DistantVoters::kInterval;
/// A voter must be far, or near again, for so long without a break.
constexpr Duration kTimeUntilDistant = 5s;
constexpr Duration kTimeUntilNear = 30s;

/// The zones of one region are less than 5 ms apart, and share the slots. Between the two limits,
/// a voter stays what it is.
bool is_far(Duration time, Duration nearest) { return time > 2 * nearest + 5ms; }
bool is_near(Duration time, Duration nearest) { return time < nearest * 3 / 2 + 3ms; }

}  // namespace

void DistantVoters::on_report(MemberId from, const RoundTripTimes& report, Instant now) {
  reports_[from] = {report, now};
}

std::optional<cluster::SetDistantVoters> DistantVoters::step(const cluster::ClusterMap& map,
                                                             Instant now) {
  std::erase_if(reports_,
                [now](const auto& one) { return now - one.second.received > kReportLifetime; });
  const Since before = std::exchange(differs_since_, {});
  std::optional<cluster::SetDistantVoters> first;
  for (const auto& [serial, pool] : map.pools) {
    if (!pool.spec.is_quorum()) continue;
    auto change = step(map, pool, before, now);
    if (!first) first = std::move(change);
  }
  return first;
}

DistantVoters::Times DistantVoters::times_of(const cluster::ClusterMap& map,
                                             const cluster::Pool& pool) const {
  Times times;
  for (const auto& [id, session] : map.sessions) {
    const auto report = reports_.find(session.member);
    if (report == reports_.end() || !cluster::may_own_slots(map, session, pool)) continue;
    for (const RoundTripTimes::Entry& entry : report->second.times.pools) {
      if (entry.pool == pool.serial) times[session.member] = entry.time;
    }
  }
  return times;
}

std::optional<cluster::SetDistantVoters> DistantVoters::step(const cluster::ClusterMap& map,
                                                             const cluster::Pool& pool,
                                                             const Since& before, Instant now) {
  const Times times = times_of(map, pool);
  const auto is_distant = [&pool](MemberId id) { return cluster::is_distant(pool, id); };
  const bool has_near_voter = std::ranges::any_of(map.members, [&](const auto& one) {
    return one.second.role == cluster::MemberRole::kVoter && !is_distant(one.first);
  });
  const bool has_near_time =
      std::ranges::any_of(times, [&](const auto& one) { return !is_distant(one.first); });
  // While the near voters are away, a distant one is the nearest. That must not make it near.
  if (times.empty() || (has_near_voter && !has_near_time)) return std::nullopt;
  const Duration nearest = std::ranges::min_element(times, {}, &Times::value_type::second)->second;
  std::set<MemberId> distant(pool.distant_voters.begin(), pool.distant_voters.end());
  bool is_due = false;
  for (const auto& [id, time] : times) {
    if (is_distant(id) ? !is_near(time, nearest) : !is_far(time, nearest)) continue;
    const auto known = before.find({pool.serial, id});
    const Instant since = known != before.end() ? known->second : now;
    differs_since_[{pool.serial, id}] = since;
    const bool has_lasted = now - since >= (is_distant(id) ? kTimeUntilNear : kTimeUntilDistant);
    is_due = is_due || has_lasted;
    // A voter returns early if the slots move anyway: it may be the only near one.
    if (is_distant(id)) {
      distant.erase(id);
    } else if (has_lasted) {
      distant.insert(id);
    }
  }
  if (!is_due) return std::nullopt;
  cluster::SetDistantVoters change{.pool = pool.serial, .voters = {}};
  for (const MemberId id : distant) {
    const Duration time = times.contains(id) ? times.at(id) : Duration{};
    if (map.members.contains(id)) change.voters.push_back({id, static_cast<uint32_t>(time / 1ms)});
  }
  return change;
}

}  // namespace quorate::group
