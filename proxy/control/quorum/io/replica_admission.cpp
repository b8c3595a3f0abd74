#include "proxy/control/quorum/io/replica_admission.h"

#include <algorithm>
#include <utility>

#include "backends/redis/identity.h"
#include "backends/redis/quorum/acceptor.h"
#include "consensus/base/pacing.h"
#include "consensus/base/text.h"
#include "consensus/cluster/changes/adoption.h"
#include "consensus/cluster/changes/faulty_servers.h"
#include "consensus/ring/hash.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/member/group_log.h"
#include "proxy/member/random.h"

namespace quorate::control {

namespace {

using namespace std::chrono_literals;
using Action = AdmitTask::Action;

constexpr base::Duration kPollTimeout = 1s;
/// Time between two checks of a backend. The leader uses kSoon until the backend is admitted.
constexpr base::Duration kPoll = 1s;
constexpr base::Duration kSoon = 100ms;
/// Keeps the leader at 333 checks a second.
constexpr base::Duration kTimePerCheck = 3ms;
/// A faulty server can feign one restart after another. Each would grow the Raft log and give its
/// slots new terms. So after kChangesAtOnce, a backend of a byzantine pool waits between changes.
constexpr base::Duration kTimePerChange = 5s;
constexpr int kChangesAtOnce = 16;
constexpr size_t kMaxRefusalBytes = 1024;

bool may_lie(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  return !trusts_servers(map.pools.at(backend.pool).spec.consistency);
}

/// Returns true if the backend must keep its data when it is admitted. Slots rely on a backend that
/// is not admitted after ThawSlots, and in a new pool (where the backend is empty).
bool must_keep_data(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  return !backend.incarnation && cluster::holds_slots(map.pools.at(backend.pool), backend.serial);
}

/// Returns the marker for a backend that keeps its data. Two leaders compute the same marker, so
/// neither leader empties a backend that the other leader has admitted.
cluster::Nonce marker_of(const cluster::Backend& backend) {
  const std::string who = std::to_string(number(backend.serial)) + ' ' + backend.run_id;
  return {ring::hash_of(ring::HashKind::kXxh3, who),
          ring::hash_of(ring::HashKind::kXxh3, who + " again")};
}

}  // namespace

ReplicaAdmission::ReplicaAdmission(uv_loop_t* loop, io::ReadBuffer& buffer)
    : client_(loop, buffer, [this](const AdmitResult& result) { on_result(result); }) {}

void ReplicaAdmission::on_tick(member::Membership& membership,
                               const std::shared_ptr<const relay::ServingPlan>& plan,
                               base::Instant now) {
  membership_ = &membership;
  plan_ = plan;
  const bool leads = membership.member_status().leads;
  const auto map = membership.map();
  std::erase_if(seen_, [&](const auto& entry) { return !map->backends.contains(entry.first); });
  for (const auto& [serial, backend] : map->backends) {
    if (!map->pools.at(backend.pool).spec.is_quorum()) continue;
    if (backend.state == cluster::BackendState::kRemoved) continue;
    if (!leads && backend.incarnation) {
      seen_.erase(serial);
      continue;
    }
    Seen& seen = seen_[serial];
    if (seen.proposing || now < seen.next_check) continue;
    check(*map, backend,
          backend.incarnation || seen.tried_as == backend.run_id ? Action::kRead : Action::kTry);
  }
}

void ReplicaAdmission::check(const cluster::ClusterMap& map, const cluster::Backend& backend,
                             Action action) {
  const auto plan = std::ranges::find_if(plan_->backends, [&](const auto& one) {
    return one != nullptr && one->serial == backend.serial;
  });
  if (plan == plan_->backends.end()) return;
  Seen& seen = seen_[backend.serial];
  const bool is_refused =
      !seen.refused.empty() || (may_lie(map, backend) && !standing_refusal(backend.serial).empty());
  const bool is_urgent = !backend.incarnation && membership_->member_status().leads && !is_refused;
  const base::Instant now = common::monotonic_now();
  seen.next_check = now + (is_urgent ? kSoon : check_interval());
  if (client_.is_asking(backend.serial)) return;
  const bool keeps = must_keep_data(map, backend);
  seen.asked = {
      .at = now, .expected = backend.incarnation, .next = {}, .keeps = keeps, .action = action};
  if (action == Action::kAdmit)
    seen.asked.next = keeps ? marker_of(backend) : member::random_nonce();
  client_.ask({.backend = *plan,
               .pool = backend.pool,
               .cluster = map.cluster,
               .action = action,
               .process = backend.run_id,
               .origin = seen.origin,
               .next = seen.asked.next,
               .keeps = keeps,
               .mark = action >= Action::kMark ? mark_of(map, backend) : cluster::DataMark(),
               .claim = claim_of(map, 0),
               .timeout = kPollTimeout});
}

base::Duration ReplicaAdmission::check_interval() const {
  return base::paced(kPoll, seen_.size(), kTimePerCheck);
}

cluster::DataMark ReplicaAdmission::mark_of(const cluster::ClusterMap& map,
                                            const cluster::Backend& backend) {
  if (std::exchange(marks_index_, map.index) != map.index) marks_.clear();
  const auto [known, is_new] = marks_.try_emplace(backend.pool);
  if (is_new) known->second = quorum_mark(map, backend);
  known->second.origin = origin_of(map, backend);
  return known->second;
}

void ReplicaAdmission::on_result(const AdmitResult& result) {
  const auto map = membership_->map();
  const auto found = map->backends.find(result.backend);
  if (found == map->backends.end()) return;
  const cluster::Backend& backend = found->second;
  Seen& seen = seen_[result.backend];
  const redis::Identity& who = result.who;
  const bool is_known = !who.process.empty();
  const bool is_other = is_known && redis::mismatch(who, backend.run_id);
  const bool holds = is_known && !is_other && backend.incarnation &&
                     result.marker == redis::acceptor::to_text(backend.incarnation);
  seen.held_at = holds ? seen.asked.at : base::Instant{};
  seen.origin = result.mark.origin;
  const uint64_t marks = (result.mark.origin ? 1 : 0) + (result.has_migration_fence ? 1 : 0);
  const bool has_data = is_known && !holds && !result.marker.empty() && who.keys > 1 + marks;
  if (!has_data || is_other) {
    seen.returned_as.clear();
  } else if (seen.returned_as != backend.run_id) {
    seen.returned_as = backend.run_id;
    seen.returned_at = common::monotonic_now();
  }
  const bool is_foreign = !holds && this->is_foreign(*map, backend, result, seen);
  if (result.failure.empty()) seen.foreign = is_foreign ? result.mark : cluster::DataMark();
  const bool has_acted = seen.asked.action != Action::kRead && result.failure.empty();
  if (has_acted || holds) seen.refused = holds ? std::string() : result.refusal;
  if (has_acted && seen.asked.action == Action::kTry && result.refusal.empty()) {
    seen.tried_as = who.process;
  }
  const bool is_adopted = result.mark.origin && result.mark.origin == backend.adopted;
  const uint64_t keys = who.all_keys - std::min(who.all_keys, marks);
  const std::string twin = holds ? std::string() : duplicate_of(*map, backend, result);
  std::string refusal = !result.failure.empty() ? result.failure : result.refusal;
  if (is_foreign) {
    refusal = refusal_of_foreign(*map, backend, result.mark, keys, who.run_id);
  } else if (result.failure.empty() && !twin.empty()) {
    refusal =
        may_lie(*map, backend)
            ? "reports the run_id of " + twin +
                  ", which came first and stays: one of the two is faulty, or both addresses "
                  "lead to one server; restart or replace this server"
            : "is the same server as " + twin +
                  ", whose keys would be deleted: remove that backend, or restart this server";
  } else if (refusal.empty() && is_known && !holds && result.marker.empty() && who.keys > marks &&
             !result.is_being_emptied && !is_adopted) {
    // The server would refuse admission anyway. This check lets every voter show the reason.
    refusal =
        "its database is not empty: use an empty server, or " + cluster::advice_to_flush(keys);
  }
  const bool waits = !seen.returned_as.empty() && !must_keep_data(*map, backend) &&
                     !may_empty(*map, backend, seen.returned_at);
  // The warning waits until all other backends have been checked again.
  if (waits && refusal.empty() &&
      common::monotonic_now() > seen.returned_at + check_interval() + kPollTimeout) {
    refusal =
        "restarted with stored data and may have the only copy: the resync starts when a majority "
        "of the other replicas answers; see `quorate pool recover`";
  }
  seen.has_failed = !result.failure.empty();
  log_refusal(backend, seen,
              (refusal.empty() ? seen.refused : refusal).substr(0, kMaxRefusalBytes));
  if (!result.failure.empty() || !membership_->member_status().leads) return;
  const bool follows = !who.role.empty() && who.role != "master";
  if ((who.evicted_keys != 0 || follows) && backend.incarnation && !is_other) {
    return propose(cluster::DismissBackend{backend.serial, backend.incarnation}, backend.serial);
  }
  if (!twin.empty()) return;
  if (is_other) {
    return propose(cluster::NoteIdentity{backend.serial, backend.run_id, who.process},
                   backend.serial);
  }
  if (refusal.empty() && !waits) go_on(*map, backend, result, holds);
}

bool ReplicaAdmission::is_foreign(const cluster::ClusterMap& map, const cluster::Backend& backend,
                                  const AdmitResult& result, const Seen& seen) const {
  const cluster::Origin& found = result.mark.origin;
  const uint64_t marks = result.has_migration_fence ? 2 : 1;
  if (!cluster::is_foreign(map, backend, found, result.who.all_keys > marks ? 1 : 0)) return false;
  if (found.cluster != map.cluster || found.serial != backend.pool) return true;
  // The server of a backend that an operator replaces may come back at the new backend's address.
  return !std::ranges::all_of(backends_of(map, found), [&](const cluster::Backend* former) {
    return former->state == cluster::BackendState::kDraining && !seen.returned_as.empty() &&
           may_empty(map, *former, seen.returned_at);
  });
}

void ReplicaAdmission::go_on(const cluster::ClusterMap& map, const cluster::Backend& backend,
                             const AdmitResult& result, bool holds) {
  const Seen& seen = seen_[backend.serial];
  const bool keeps = must_keep_data(map, backend);
  if (result.admitted && seen.asked.keeps == keeps) {
    propose(cluster::AdmitBackend{backend.serial, seen.asked.expected, seen.asked.next},
            backend.serial);
  } else if (result.admitted ? !seen.asked.keeps : result.is_being_emptied && keeps) {
    // The server was emptied just when a recovery decided to use its data.
    propose(cluster::DismissBackend{backend.serial, {}, true}, backend.serial);
  } else if (result.admitted || seen.asked.action >= Action::kMark) {
    return;  // the next check shows the result
  } else if (holds) {
    if (map.cluster_version >= 3 && result.mark != mark_of(map, backend))
      check(map, backend, Action::kMark);
  } else if (seen.tried_as != result.who.process) {
    check(map, backend, Action::kTry);
  } else {
    const bool is_adopted = result.mark.origin && result.mark.origin == backend.adopted;
    check(map, backend, is_adopted ? Action::kTakeOver : Action::kAdmit);
  }
}

bool ReplicaAdmission::may_empty(const cluster::ClusterMap& map, const cluster::Backend& backend,
                                 base::Instant since) const {
  const bool leads =
      membership_->member_status().leads;  // only the leader checks admitted backends
  const auto is_there = [&](const cluster::SlotReplicas::Place& place) {
    if (place.backend == cluster::BackendSerial{} || place.backend == backend.serial) return false;
    if (!leads) return map.backends.at(place.backend).state != cluster::BackendState::kEjected;
    const auto found = seen_.find(place.backend);
    return found != seen_.end() && found->second.held_at >= since;
  };
  const auto& sets = map.pools.at(backend.pool).replica_sets;
  return std::ranges::all_of(sets, [&](const cluster::SlotReplicas& replica_set) {
    const bool had_it = std::ranges::any_of(replica_set.all(), [&](const auto& place) {
      return place.former == backend.serial || place.backend == backend.serial;
    });
    return !had_it || std::ranges::count_if(replica_set.all(), is_there) > replica_set.count / 2;
  });
}

std::vector<cluster::ThawSlots::Returned> ReplicaAdmission::returned(
    const cluster::ClusterMap& map) const {
  std::vector<cluster::ThawSlots::Returned> backends;
  for (const auto& [serial, seen] : seen_) {
    const auto found = map.backends.find(serial);
    if (found == map.backends.end() || found->second.incarnation) continue;
    if (seen.returned_as.empty() || seen.returned_as != found->second.run_id) continue;
    if (seen.origin && seen.origin != origin_of(map, found->second)) continue;  // other slots
    backends.push_back({serial, seen.returned_as});
  }
  return backends;
}

/// Returns the name of another backend, of any pool, that is the same server process, or "". An
/// admission would delete that backend's keys. If both are empty, the lower serial is admitted.
std::string ReplicaAdmission::duplicate_of(const cluster::ClusterMap& map,
                                           const cluster::Backend& backend,
                                           const AdmitResult& result) {
  const std::string& run_id = result.who.run_id;
  if (run_id.empty()) return {};
  for (const auto& [serial, other] : map.backends) {
    if (serial == backend.serial || other.state == cluster::BackendState::kRemoved) continue;
    if (!other.run_id.starts_with(run_id)) continue;
    const bool has_its_fence = result.marker == redis::acceptor::to_text(other.incarnation);
    if (is_run_id_in_doubt(map, other) && !has_its_fence) continue;
    const cluster::Pool& pool = map.pools.at(other.pool);
    const bool has_keys = !pool.spec.is_quorum() || other.incarnation;
    if (has_keys || serial < backend.serial) return other.spec.name + " of pool " + pool.spec.name;
  }
  return {};
}

void ReplicaAdmission::propose(const cluster::Change& change, cluster::BackendSerial backend) {
  const auto map = membership_->map();
  Seen& proposer = seen_[backend];
  proposer.proposing = true;
  if (may_lie(*map, map->backends.at(backend))) {
    proposer.changes_paid_until =
        std::max(proposer.changes_paid_until, common::monotonic_now()) + kTimePerChange;
  }
  membership_->request(change, [this, backend](const group::Outcome& outcome) {
    Seen& seen = seen_[backend];
    seen.proposing = false;
    seen.next_check = std::max(common::monotonic_now(),
                               seen.changes_paid_until - kChangesAtOnce * kTimePerChange);
    if (std::holds_alternative<group::Done>(outcome)) return;
    common::log_debug("admission proposal failed", {{"why", member::text_of(outcome)}});
    seen.next_check += kSoon;
  });
}

void ReplicaAdmission::log_refusal(const cluster::Backend& backend, Seen& seen,
                                   const std::string& refusal) {
  const std::string before = std::exchange(seen.refusal, refusal);
  if (refusal.empty() || base::differ_only_in_digits(before, refusal)) return;
  if (seen.has_failed) return;  // the health checks tell of a server that does not answer
  common::log_warn(
      "backend holds no replicas",
      {{"backend", backend.spec.name}, {"address", backend.spec.address}, {"why", refusal}});
}

failover::ServerReport ReplicaAdmission::report_of(cluster::BackendSerial backend) const {
  const auto found = seen_.find(backend);
  if (found == seen_.end() || !found->second.foreign.origin || found->second.has_failed) return {};
  return {.join_refusal = found->second.refusal, .foreign = found->second.foreign};
}

std::string ReplicaAdmission::standing_refusal(cluster::BackendSerial backend) const {
  const auto found = seen_.find(backend);
  return found != seen_.end() && !found->second.has_failed ? found->second.refusal : std::string();
}

std::string ReplicaAdmission::refusal_for(cluster::BackendSerial backend) const {
  const auto found = seen_.find(backend);
  return found != seen_.end() ? found->second.refusal : std::string();
}

}  // namespace quorate::control
