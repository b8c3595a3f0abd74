#include "proxy/control/quorum/replica_admission.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "backends/redis/identity.h"
#include "backends/redis/quorum/acceptor.h"
#include "consensus/base/error.h"
#include "consensus/base/pacing.h"
#include "consensus/base/text.h"
#include "consensus/cluster/changes/adoption.h"
#include "consensus/cluster/changes/faulty_servers.h"
#include "consensus/cluster/changes/saves.h"
#include "proxy/control/mutation.h"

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
/// `member recover` raises all configurations by at least this (member/recovery.cpp).
constexpr uint64_t kLeastRaiseOfRecovery = 1000;

bool may_lie(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  return !trusts_servers(map.pools.at(backend.pool).spec.consistency);
}

/// Returns true if the backend must keep its data when it is admitted. Slots rely on a backend that
/// is not admitted in a new pool, after an adoption, and after ThawSlots in cluster version 3.
bool must_keep_data(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  if (mutated(ControlMutation::kEmptyRecoveredReplica)) return false;
  return !backend.incarnation && cluster::holds_slots(map.pools.at(backend.pool), backend.serial);
}

/// The upper half of a marker names the backend for which it was written.
uint64_t tag_of(cluster::BackendSerial backend) {
  return uint64_t{0x71756f72} << 32 | number(backend);
}

cluster::Nonce marker_in(const AdmitResult& result) {
  return redis::acceptor::parse_nonce(result.marker).value_or(cluster::Nonce());
}

/// Returns the number of keys that an empty server may have beside its fence.
uint64_t marks_in(const AdmitResult& result) {
  return (result.mark.origin || result.has_data_ids ? 1 : 0) + (result.has_migration_fence ? 1 : 0);
}

/// Returns the other backend of the pool whose marker the server has, or nullptr. A mark tells that
/// better, but a full server refuses it.
const cluster::Backend* owner_of_unmarked(const cluster::ClusterMap& map,
                                          const cluster::Backend& backend,
                                          const AdmitResult& result) {
  const cluster::Nonce marker = marker_in(result);
  const auto has_had_it = [&marker](const cluster::Backend& one) {
    return marker == one.incarnation || marker == one.former_incarnation;
  };
  if (!marker || result.mark.origin || has_had_it(backend) ||
      mutated(ControlMutation::kEmptyUnmarkedDuplicate)) {
    return nullptr;
  }
  for (const cluster::Backend* other : map.backends_in(backend.pool)) {
    if (other != &backend && (has_had_it(*other) || marker.high == tag_of(other->serial)))
      return other;
  }
  return nullptr;
}

/// Returns the change that admits a restarted server with its data, or nullopt if it has not loaded
/// a log into which it had synced every write.
std::optional<cluster::Change> readmission_of(const cluster::ClusterMap& map,
                                              const cluster::Backend& backend,
                                              const AdmitResult& result) {
  const redis::Identity& who = result.who;
  if (!who.has_log && !mutated(ControlMutation::kReadmitWithoutLog)) return std::nullopt;
  // A server that has been a replica since its start may have other data.
  if (backend.incarnation || who.process != who.run_id) return std::nullopt;
  cluster::Change change = cluster::ReadmitBackend{backend.serial, who.process, marker_in(result)};
  if (cluster::validate(map, change) || mutated(ControlMutation::kEmptySyncedReplica))
    return std::nullopt;
  return change;
}

/// Returns true if the server has got its mark before the last forced recovery. The lost members
/// may have moved slots, so that the other replicas lack some of its writes.
bool is_from_before_recovery(const cluster::ClusterMap& map, const cluster::Backend& backend,
                             const cluster::DataMark& mark) {
  return map.cluster_version >= 4 && map.generation > 1 && mark.origin == origin_of(map, backend) &&
         mark.fence + kLeastRaiseOfRecovery <= quorum_mark(map, backend).fence;
}

/// Returns true if the server has got its mark before a `pool recover` whose loss is not
/// acknowledged. It was left out, and may have the missing writes.
bool is_left_out_of_recovery(const cluster::Losses& losses, const cluster::DataMark& mark) {
  return std::ranges::any_of(losses.records, [&](const cluster::Loss& loss) {
    return loss.cause == cluster::LossCause::kLostQuorum && losses.is_unacknowledged(loss) &&
           mark.fence <= loss.view;
  });
}

}  // namespace

std::optional<std::string> change_since_check(const AdmitTask& task, const AdmitResult& found) {
  auto other = redis::mismatch(found.who, task.process);
  if (other && !mutated(ControlMutation::kAdmitAnyProcess)) return other;
  const bool has_other_marker = task.action == Action::kAdmit && found.marker != task.marker &&
                                !mutated(ControlMutation::kRewriteLostMarker);
  if (found.mark.origin != task.origin || has_other_marker) return "has got other data";
  return std::nullopt;
}

std::vector<AdmitTask> ReplicaAdmission::on_tick(const Input& input) {
  const cluster::ClusterMap& map = input.map;
  std::erase_if(seen_, [&](const auto& entry) { return !map.backends.contains(entry.first); });
  std::vector<AdmitTask> tasks;
  for (const auto& [serial, backend] : map.backends) {
    if (!map.pools.at(backend.pool).spec.is_quorum()) continue;
    if (backend.state == cluster::BackendState::kRemoved) continue;
    if (!input.leads && backend.incarnation) {
      seen_.erase(serial);
      continue;
    }
    Seen& seen = seen_[serial];
    if (seen.proposing || input.now < seen.next_check) continue;
    const bool is_tried = backend.incarnation || seen.tried_as == backend.run_id;
    if (auto task = check(input, backend, is_tried ? Action::kRead : Action::kTry))
      tasks.push_back(std::move(*task));
  }
  return tasks;
}

std::optional<AdmitTask> ReplicaAdmission::check(const Input& input,
                                                 const cluster::Backend& backend, Action action) {
  if (!input.is_served(backend.serial)) return std::nullopt;
  const cluster::ClusterMap& map = input.map;
  Seen& seen = seen_[backend.serial];
  const bool is_refused =
      !seen.refused.empty() || (may_lie(map, backend) && standing_refusal(backend.serial));
  const bool is_urgent = !backend.incarnation && input.leads && !is_refused;
  seen.next_check = input.now + (is_urgent ? kSoon : check_interval());
  if (!asking_.insert(backend.serial).second) return std::nullopt;
  const bool keeps = must_keep_data(map, backend);
  seen.asked = {.at = input.now,
                .expected = backend.incarnation,
                .next = {},
                .keeps = keeps,
                .action = action};
  // Data that stays also keeps its marker, so a leader with an old map cannot take that away.
  if (action == Action::kAdmit) {
    seen.asked.next = keeps && seen.own_marker
                          ? seen.own_marker
                          : cluster::Nonce{tag_of(backend.serial), random_nonce_().low};
  }
  return AdmitTask{.backend = backend.serial,
                   .pool = backend.pool,
                   .cluster = map.cluster,
                   .action = action,
                   .process = backend.run_id,
                   .origin = seen.origin,
                   .marker = seen.marker,
                   .next = seen.asked.next,
                   .keeps = keeps || mutated(ControlMutation::kAdmitWithoutEmptying),
                   .mark = action >= Action::kMark ? mark_of(map, backend) : cluster::DataMark(),
                   .claim = claim_of(map, 0),
                   .timeout = kPollTimeout};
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

ReplicaAdmission::Output ReplicaAdmission::on_result(const Input& input,
                                                     const AdmitResult& result) {
  asking_.erase(result.backend);
  const cluster::ClusterMap& map = input.map;
  const auto found = map.backends.find(result.backend);
  if (found == map.backends.end()) return {};
  const cluster::Backend& backend = found->second;
  Seen& seen = seen_[result.backend];
  seen.is_ahead = input.leads && map.cluster_version >= 4 &&
                  result.mark.origin == origin_of(map, backend) &&
                  result.mark.fence > mark_of(map, backend).fence;
  if (seen.is_ahead) return step_aside(input, backend, result.mark.fence);
  const redis::Identity& who = result.who;
  const bool is_known = !who.process.empty();
  const bool is_other = is_known && redis::mismatch(who, backend.run_id) &&
                        !(mutated(ControlMutation::kIgnoreRunId) && backend.incarnation);
  const bool holds = is_known && !is_other && backend.incarnation &&
                     result.marker == redis::acceptor::to_text(backend.incarnation);
  seen.held_at = holds ? seen.asked.at : base::Instant{};
  seen.origin = result.mark.origin;
  seen.marker = result.marker;
  const bool is_own = holds || owner_of_unmarked(map, backend, result) == nullptr;
  seen.own_marker = is_own ? marker_in(result) : cluster::Nonce();
  const uint64_t marks = marks_in(result);
  const bool has_data = is_known && !holds && !result.marker.empty() && who.keys > 1 + marks;
  if (!has_data || is_other) {
    seen.returned_as.clear();
  } else if (seen.returned_as != backend.run_id) {
    seen.returned_as = backend.run_id;
    seen.returned_at = input.now;
  }
  const bool is_foreign = !holds && this->is_foreign(input, backend, result, seen);
  if (result.failure.empty()) seen.foreign = is_foreign ? result.mark : cluster::DataMark();
  const bool has_acted = seen.asked.action != Action::kRead && result.failure.empty();
  if (has_acted || holds) seen.refused = holds ? std::string() : result.refusal;
  if (has_acted && seen.asked.action == Action::kTry && result.refusal.empty()) {
    seen.tried_as = who.process;
  }
  const uint64_t keys = who.all_keys - std::min(who.all_keys, marks);
  const std::string twin = holds ? std::string() : duplicate_of(map, backend, result, has_data);
  std::string refusal = !result.failure.empty() ? result.failure : result.refusal;
  if (is_foreign) {
    refusal = refusal_of_foreign(map, backend, result.mark, keys, who.run_id);
  } else if (result.failure.empty() && !twin.empty()) {
    refusal =
        may_lie(map, backend)
            ? "reports the run_id of " + twin +
                  ", which came first and stays: one of the two is faulty, or both addresses "
                  "lead to one server; restart or replace this server"
            : "is the same server as " + twin +
                  ", whose keys would be deleted: remove that backend, or restart this server";
  } else if (refusal.empty() && is_known && !holds) {
    refusal = refusal_of_data(input, backend, result, seen);
  }
  const bool waits = !seen.returned_as.empty() && !must_keep_data(map, backend) &&
                     !may_empty(input, backend, seen.returned_at) &&
                     !readmission_of(map, backend, result);
  // The warning waits until all other backends have been checked again.
  if (waits && refusal.empty() && input.now > seen.returned_at + check_interval() + kPollTimeout) {
    refusal =
        "restarted with stored data and may have the only copy: the resync starts when a majority "
        "of the other replicas answers; see `quorate pool recover`";
  }
  seen.has_failed = !result.failure.empty();
  const std::string before = std::exchange(
      seen.refusal, (refusal.empty() ? seen.refused : refusal).substr(0, kMaxRefusalBytes));
  // The health checks tell of a server that does not answer.
  if (seen.has_failed) return {};

  Output output;
  const bool follows = !who.role.empty() && who.role != "master";
  const bool has_evicted = who.evicted_keys != 0 && !mutated(ControlMutation::kKeepEvictingReplica);
  if (input.leads || mutated(ControlMutation::kAdmitWithoutLeading)) {
    if ((has_evicted || follows) && backend.incarnation && !is_other) {
      output =
          propose(input, backend, cluster::DismissBackend{backend.serial, backend.incarnation});
    } else if (is_other && duplicate_of(map, backend, result, false).empty()) {
      // The run_id is noted although the data is in doubt: it keeps the twin from emptying it.
      output = propose(input, backend,
                       cluster::NoteIdentity{backend.serial, backend.run_id, who.process});
    } else if (twin.empty() && refusal.empty() && !waits) {
      output = go_on(input, backend, result, holds);
    }
  }
  if (!base::differ_only_in_digits(before, seen.refusal)) output.new_refusal = seen.refusal;
  return output;
}

ReplicaAdmission::Output ReplicaAdmission::step_aside(const Input& input,
                                                      const cluster::Backend& backend,
                                                      uint32_t configuration) {
  const cluster::ClusterMap& map = input.map;
  Seen& seen = seen_[backend.serial];
  seen.held_at = {};
  seen.returned_as.clear();
  seen.has_failed = false;
  seen.refusal =
      "has the mark of a newer map, so it is left alone; if no other server shows that, replace it";
  const auto ahead = std::ranges::count_if(map.backends_in(backend.pool), [&](const auto* one) {
    return seen_.contains(one->serial) && seen_.at(one->serial).is_ahead;
  });
  // These marks have no MAC, and one wrong server must not be able to stop the cluster.
  if (ahead < 2 || ahead <= map.pools.at(backend.pool).spec.replicas / 2) return {};
  return propose(input, backend, cluster::NoteSuperseded{backend.serial, 0, configuration});
}

bool ReplicaAdmission::is_foreign(const Input& input, const cluster::Backend& backend,
                                  const AdmitResult& result, const Seen& seen) const {
  if (mutated(ControlMutation::kEmptyForeignServer)) return false;
  const cluster::ClusterMap& map = input.map;
  const cluster::Origin& found = result.mark.origin;
  const uint64_t marks = (result.has_migration_fence ? 2 : 1) + (result.has_sequence_key ? 1 : 0);
  if (!cluster::is_foreign(map, backend, found, result.who.all_keys > marks ? 1 : 0)) return false;
  if (found.cluster != map.cluster || found.serial != backend.pool) return true;
  return !std::ranges::all_of(backends_of(map, found), [&](const cluster::Backend* former) {
    return is_replaced(input, *former, seen);
  });
}

/// The server of a backend that an operator replaces may come back at the new backend's address.
bool ReplicaAdmission::is_replaced(const Input& input, const cluster::Backend& former,
                                   const Seen& seen) const {
  return former.state == cluster::BackendState::kDraining && !seen.returned_as.empty() &&
         may_empty(input, former, seen.returned_at);
}

std::string ReplicaAdmission::refusal_of_data(const Input& input, const cluster::Backend& backend,
                                              const AdmitResult& result, const Seen& seen) const {
  const uint64_t marks = marks_in(result);
  const uint64_t keys = result.who.all_keys - std::min(result.who.all_keys, marks);
  const bool is_adopted = result.mark.origin && result.mark.origin == backend.adopted;
  // The server would refuse admission anyway. This check lets every voter show the reason.
  if (result.marker.empty() && result.who.keys > marks && !result.is_being_emptied && !is_adopted)
    return "its database is not empty: use an empty server, or " + cluster::advice_to_flush(keys);
  const bool is_old = is_from_before_recovery(input.map, backend, result.mark);
  const cluster::Losses& losses = input.map.pools.at(backend.pool).losses;
  if (!seen.returned_as.empty() && (is_old || is_left_out_of_recovery(losses, result.mark)) &&
      !must_keep_data(input.map, backend) && may_empty(input, backend, seen.returned_at) &&
      !readmission_of(input.map, backend, result)) {
    return std::string("may have the only copy of writes from before quorate ") +
           (is_old ? "member recover: " : "pool recover: acknowledge the loss, or ") +
           cluster::advice_to_flush(keys);
  }
  const cluster::Backend* owner = owner_of_unmarked(input.map, backend, result);
  if (owner == nullptr || is_replaced(input, *owner, seen)) return {};
  return "has the data of " + owner->spec.name + ", whose address is " + owner->spec.address +
         ": start the server at that address";
}

std::optional<cluster::Change> ReplicaAdmission::automatic_recovery(
    const cluster::ClusterMap& map, cluster::PoolSerial pool) const {
  if (std::ranges::all_of(map.pools.at(pool).replica_sets, &cluster::SlotReplicas::has_majority))
    return std::nullopt;
  cluster::ThawSlots thaw{.pool = pool, .returned = {}, .is_automatic = true};
  for (const cluster::Backend* one : map.backends_in(pool)) {
    const auto seen = seen_.find(one->serial);
    if (one->incarnation && seen != seen_.end() && seen->second.held_at != base::Instant{})
      thaw.returned.push_back({one->serial, one->run_id, one->incarnation});
  }
  cluster::Change change(std::move(thaw));
  if (cluster::validate(map, change)) return std::nullopt;
  return change;
}

ReplicaAdmission::Output ReplicaAdmission::go_on(const Input& input,
                                                 const cluster::Backend& backend,
                                                 const AdmitResult& result, bool holds) {
  const cluster::ClusterMap& map = input.map;
  const Seen& seen = seen_[backend.serial];
  const bool keeps = must_keep_data(map, backend);
  if (result.admitted && seen.asked.keeps == keeps) {
    return propose(input, backend,
                   cluster::AdmitBackend{backend.serial, seen.asked.expected, seen.asked.next});
  }
  if (result.admitted ? !seen.asked.keeps : result.is_being_emptied && keeps) {
    // The server was emptied just when a recovery decided to use its data.
    return propose(input, backend, cluster::DismissBackend{backend.serial, {}, true});
  }
  // The next check shows the result.
  if (result.admitted || seen.asked.action >= Action::kMark) return {};
  if (holds && !mutated(ControlMutation::kEmptyIntactReplica)) {
    if (auto thaw = automatic_recovery(map, backend.pool))
      return propose(input, backend, std::move(*thaw));
    if (map.cluster_version < 3 || result.mark == mark_of(map, backend)) return {};
    return {.task = check(input, backend, Action::kMark)};
  }
  // The answer may be older than the marker of an admission that the map has learned since.
  if (seen.asked.expected != backend.incarnation) return {};
  if (seen.tried_as != result.who.process) return {.task = check(input, backend, Action::kTry)};
  if (auto readmission = readmission_of(map, backend, result))
    return propose(input, backend, std::move(*readmission));
  if (!keeps && !seen.returned_as.empty()) {
    // The files of this server may have keys that the other replicas have only in memory.
    cluster::SaveGate gate = cluster::gate_of_files(map, backend);
    if (gate.request) return propose(input, backend, std::move(*gate.request));
    if (!gate.is_open) return {};
    // The map gives stored data up before it is deleted. Then no recovery can count on that data,
    // and a recovery that comes first makes this change fail.
    cluster::Change dismissal = cluster::DismissBackend{backend.serial, backend.incarnation, true};
    if (map.cluster_version >= 4 && !mutated(ControlMutation::kEmptyBeforeDismissal) &&
        !cluster::validate(map, dismissal)) {
      return propose(input, backend, std::move(dismissal));
    }
  }
  const bool is_adopted = result.mark.origin && result.mark.origin == backend.adopted;
  return {.task = check(input, backend, is_adopted ? Action::kTakeOver : Action::kAdmit)};
}

bool ReplicaAdmission::may_empty(const Input& input, const cluster::Backend& backend,
                                 base::Instant since) const {
  if (mutated(ControlMutation::kEmptyOnlyCopy)) return true;
  if (mutated(ControlMutation::kTrustOldCheck)) since -= kPoll;
  const cluster::ClusterMap& map = input.map;
  const auto is_there = [&](const cluster::SlotReplicas::Place& place) {
    if (place.backend == cluster::BackendSerial{} || place.backend == backend.serial) return false;
    // Only the leader checks admitted backends.
    if (!input.leads)
      return map.backends.at(place.backend).state != cluster::BackendState::kEjected;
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
    if (!seen.own_marker) continue;
    backends.push_back(
        {serial, seen.returned_as, map.cluster_version >= 4 ? seen.own_marker : cluster::Nonce()});
  }
  return backends;
}

/// Returns the name of another backend, of any pool, that is the same server process, or "". An
/// admission would delete that backend's keys. If both are empty, the lower serial is admitted.
std::string ReplicaAdmission::duplicate_of(const cluster::ClusterMap& map,
                                           const cluster::Backend& backend,
                                           const AdmitResult& result, bool has_data) {
  const std::string& run_id = result.who.run_id;
  if (run_id.empty() || mutated(ControlMutation::kIgnoreDuplicate)) return {};
  for (const auto& [serial, other] : map.backends) {
    if (serial == backend.serial || other.state == cluster::BackendState::kRemoved) continue;
    if (!other.run_id.starts_with(run_id)) continue;
    const bool has_its_fence = result.marker == redis::acceptor::to_text(other.incarnation);
    if (is_run_id_in_doubt(map, other) && !has_its_fence) continue;
    const cluster::Pool& pool = map.pools.at(other.pool);
    // The other backend may wait for a recovery. Without a mark, nothing else protects its data.
    const bool is_unmarked =
        has_data && !result.mark.origin && !mutated(ControlMutation::kEmptyUnmarkedDuplicate);
    const bool has_keys = !pool.spec.is_quorum() || other.incarnation || is_unmarked;
    if (has_keys || serial < backend.serial) return other.spec.name + " of pool " + pool.spec.name;
  }
  return {};
}

ReplicaAdmission::Output ReplicaAdmission::propose(const Input& input,
                                                   const cluster::Backend& backend,
                                                   cluster::Change change) {
  Seen& seen = seen_[backend.serial];
  seen.proposing = true;
  if (may_lie(input.map, backend))
    seen.changes_paid_until = std::max(seen.changes_paid_until, input.now) + kTimePerChange;
  return {.proposal = std::move(change)};
}

void ReplicaAdmission::on_outcome(cluster::BackendSerial backend, bool is_applied,
                                  base::Instant now) {
  Seen& seen = seen_[backend];
  seen.proposing = false;
  seen.next_check = std::max(now, seen.changes_paid_until - kChangesAtOnce * kTimePerChange);
  if (!is_applied) seen.next_check += kSoon;
}

failover::ServerReport ReplicaAdmission::report_of(cluster::BackendSerial backend) const {
  const auto found = seen_.find(backend);
  if (found == seen_.end() || found->second.has_failed) return {};
  // Every proxy tells its clients of a server that is too old.
  if (base::tells_of(found->second.refusal, base::ErrorKind::kNeedsNewerRedis))
    return {.join_refusal = found->second.refusal};
  if (!found->second.foreign.origin) return {};
  return {.join_refusal = found->second.refusal, .foreign = found->second.foreign};
}

std::optional<std::string> ReplicaAdmission::standing_refusal(
    cluster::BackendSerial backend) const {
  const auto found = seen_.find(backend);
  if (found != seen_.end() && found->second.has_failed) return std::nullopt;
  return refusal_for(backend);
}

std::optional<std::string> ReplicaAdmission::refusal_for(cluster::BackendSerial backend) const {
  const auto found = seen_.find(backend);
  if (found == seen_.end() || found->second.refusal.empty()) return std::nullopt;
  return found->second.refusal;
}

}  // namespace quorate::control
