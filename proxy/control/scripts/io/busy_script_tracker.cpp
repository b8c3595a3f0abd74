#include "proxy/control/scripts/io/busy_script_tracker.h"

#include <algorithm>

#include "consensus/group/observer_rights.h"
#include "proxy/control/changes/operator_command.h"

namespace quorate::control {

void BusyScriptTracker::share(member::Membership& membership, base::Instant now) {
  static constexpr base::Duration kShareAgain = std::chrono::milliseconds(200);
  const cluster::ClusterMap& map = topology_.map();
  const relay::BusyScriptList::Records local = list_.local();
  std::erase_if(proposals_, [&](const auto& one) {
    return !std::ranges::contains(local, one.first, &cluster::BusyScripts::id);
  });
  for (const cluster::BusyScripts& record : local) {
    // Older proxies know no users, so they get a record for all users. A record that is_running
    // also stays here, and it is shared only if it ends by itself.
    const bool knows_users = map.cluster_version >= 4;
    const bool stays_local = !knows_users && record.is_running;
    if (stays_local && record.refuses()) continue;
    const cluster::Change change =
        cluster::NoteBusyScripts{knows_users ? record : cluster::without_users(record)};
    if (!may_propose_ || map.cluster_version < cluster::version_needed_by(change)) {
      if (record.patterns.empty()) list_.forget_local(record);
      continue;
    }
    // One proposal at a time keeps the order of a record's changes.
    if (const auto found = proposals_.find(record.id); found != proposals_.end()) {
      const Proposal& earlier = found->second;
      const bool is_done = earlier.done_at != 0 && map.index >= earlier.done_at;
      if (!is_done && now < earlier.retry_at) continue;
      if (is_done && earlier.record == record) {
        if (stays_local) continue;
        list_.forget_local(record);
        proposals_.erase(found);
        continue;
      }
    }
    proposals_[record.id] = {record};
    membership.request(change, [this, id = record.id, now](const group::Outcome& outcome) {
      const auto found = proposals_.find(id);
      if (found == proposals_.end()) return;
      if (const auto* done = std::get_if<group::Done>(&outcome)) {
        found->second.done_at = done->index;
        return;
      }
      const auto* refused = std::get_if<group::Refused>(&outcome);
      if (refused != nullptr && refused->text == group::kObserverRefusal) may_propose_ = false;
      found->second.retry_at = now + kShareAgain;
    });
  }
}

bool BusyScriptTracker::allows_locally(const std::string& request) {
  const auto parsed = parse_operator_request(request);
  if (!parsed || parsed->action != "script allow" || parsed->dry_run) return false;
  const std::string name = relay::recorded_script_name(list_.local(), parsed->name);
  bool was_local = false;
  for (const cluster::BusyScripts& record : list_.local()) {
    if (!parsed->pool.empty() && parsed->pool != record.pool) continue;
    was_local = list_.allow_locally(record.pool, name) || was_local;
  }
  return was_local && !plan_operator_command(*parsed, topology_.map(), {}).ok();
}

}  // namespace quorate::control
