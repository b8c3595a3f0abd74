#include "proxy/control/rollout/io/policy_reporter.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/changes/rollout.h"
#include "proxy/config/policies.h"
#include "proxy/control/memcached_waits.h"
#include "proxy/relay/backends/fence_lease.h"

namespace quorate::control {

static_assert(kMemcachedLeaseWait >= relay::FenceLease::kLongest + std::chrono::seconds(2));

void PolicyReporter::on_plan() {
  constexpr cluster::ClusterVersion kVersionOfAskedStages = 4;
  keys_.clear();
  size_t asked_bytes = 0;
  for (const auto& [serial, pool] : topology_.map().pools) {
    const config::PoolSettings* own = settings_.find_pool(pool.spec.name);
    if (own == nullptr || own->protocol != pool.spec.protocol) continue;
    keys_.push_back({serial, config::ids_of_entries(own->encrypt_keys)});
    const auto fits = [&](const cluster::ListedPrefix& listed) {
      return topology_.map().cluster_version >= kVersionOfAskedStages &&
             (asked_bytes += listed.asked_bytes()) <= cluster::kMaxAskedBytes;
    };
    for (const std::string& prefix : own->encrypt_except) {
      if (fits({.prefix = prefix})) keys_.back().asked_except.push_back(prefix);
    }
    // A prefix that the map does not learn still has its MinimumStages.
    for (const cluster::ListedPrefix& listed : own->policies().prefixes) {
      if (listed.feature == cluster::Feature::kEncrypt && fits(listed))
        keys_.back().asked.push_back(listed);
    }
    // A key that has left both the file and the map is retired, and no rollout may bring it back.
    for (const cluster::KeyId id : config::ids_of_entries(own->leaving_keys)) {
      if (std::ranges::contains(pool.spec.policies.key_ids, id)) keys_.back().ids.push_back(id);
    }
  }
}

void PolicyReporter::on_map() {
  has_any_named_keys_ = std::ranges::any_of(
      topology_.map().sessions, [](const auto& entry) { return entry.second.has_named_keys; });
}

void PolicyReporter::on_tick(const Tick& tick) {
  if (!settings_.cluster.grouped()) return;
  const member::MemberStatus status = tick.membership.member_status();
  // An idle observer notices the loss of its voter too late for the lease. It counts as frozen.
  if (!tick.is_idle) note_up_to_date(status, tick.now);
  const cluster::ClusterMap& map = topology_.map();
  const auto self = map.sessions.find(status.role == member::Role::kObserver
                                          ? static_cast<cluster::SessionId>(status.id)
                                          : tick.membership.session());
  if (self == map.sessions.end()) return;
  uint64_t awaited = 0;
  for (const auto& [serial, pool] : map.pools)
    awaited = std::max(awaited, cluster::awaited_epoch(pool));
  if (adopted_epoch_ < awaited && !is_asking_) ask_workers(awaited);

  const cluster::Session& session = self->second;
  // Once one proxy has a key, the map must know which proxies lack it.
  const bool is_new =
      session.has_named_keys
          ? session.keys != keys_ || session.policies_epoch < std::min(awaited, adopted_epoch_)
          : awaited != 0 || cluster::is_confined(map, session) ||
                std::ranges::any_of(
                    keys_, [](const auto& one) { return !one.ids.empty(); }) ||
                has_any_named_keys_;
  if (!is_new || is_requesting_) return;
  // A voter leaves out the pools that the credential lacks, so the session may never have `keys_`.
  Noted noted{session.id, adopted_epoch_, keys_};
  if (noted == noted_ && tick.now < repeat_at_) return;
  cluster::Change note = cluster::NotePolicies{session.id, adopted_epoch_, keys_};
  if (cluster::validate(map, note)) return;
  is_requesting_ = true;
  noted_ = std::move(noted);
  repeat_at_ = tick.now + kBetweenEqualNotes;
  tick.membership.request(std::move(note), [this](const group::Outcome& outcome) {
    is_requesting_ = false;
    if (!std::holds_alternative<group::Done>(outcome)) repeat_at_ = {};
  });
}

void PolicyReporter::ask_workers(uint64_t epoch) {
  is_asking_ = true;
  // Each worker gets the question after the plan of that epoch.
  queries_.gather_counters([this, epoch](const std::vector<relay::WorkerReport>& reports) {
    is_asking_ = false;
    if (std::ranges::none_of(reports, &relay::WorkerReport::has_old_policies))
      adopted_epoch_ = epoch;
  });
}

void PolicyReporter::note_up_to_date(const member::MemberStatus& status, base::Instant now) {
  // A process that was frozen believes in its leader until its timeouts have run.
  if (now - relay::FenceLease::kInterval > std::exchange(last_tick_, now))
    trusts_status_from_ =
        now + relay::FenceLease::kLongest + 2 * settings_.cluster.election_timeout;
  if (now >= trusts_status_from_ && status.has_leader && status.behind == 0U)
    facts_.up_to_date_at = now;
}

}  // namespace quorate::control
