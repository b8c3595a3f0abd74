#include "proxy/control/quorum/replica_admission.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "backends/redis/identity.h"
#include "backends/redis/quorum/acceptor.h"
#include "consensus/base/pacing.h"
#include "consensus/base/text.h"
#include "consensus/cluster/changes/adoption.h"
#include "consensus/cluster/changes/faulty_servers.h"
#include "consensus/cluster/changes/saves.h"
#include "consensus/ring/hash.h"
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

bool may_lie(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  return !trusts_servers(map.pools.at(backend.pool).spec.consistency);
}

/// Returns true if the backend must keep its data when it is admitted. Slots rely on a backend that
/// is not admitted after ThawSlots, and in a new pool (where the backend is empty).
bool must_keep_data(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  if (mutated(ControlMutation::kEmptyRecoveredReplica)) return false;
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

std::optional<std::string> change_since_check(const AdmitTask& task, const AdmitResult& found) {
  auto other = redis::mismatch(found.who, task.process);
  if (other && !mutated(ControlMutation::kAdmitAnyProcess)) return other;
  if (found.mark.origin != task.origin) return "has got other data";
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
  if (action == Action::kAdmit) seen.asked.next = keeps ? marker_of(backend) : random_nonce_();
  return AdmitTask{.backend = backend.serial,
                   .pool = backend.pool,
                   .cluster = map.cluster,
                   .action = action,
                   .process = backend.run_id,
                   .origin = seen.origin,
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
  const redis::Identity& who = result.who;
  const bool is_known = !who.process.empty();
  const bool is_other = is_known && redis::mismatch(who, backend.run_id) &&
                        !(mutated(ControlMutation::kIgnoreRunId) && backend.incarnation);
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
    seen.returned_at = input.now;
  }
  const bool is_foreign = !holds && this->is_foreign(input, backend, result, seen);
  if (result.failure.empty()) seen.foreign = is_foreign ? result.mark : cluster::DataMark();
  const bool has_acted = seen.asked.action != Action::kRead && result.failure.empty();
  if (has_acted || holds) seen.refused = holds ? std::string() : result.refusal;
  if (has_acted && seen.asked.action == Action::kTry && result.refusal.empty()) {
    seen.tried_as = who.process;
  }
  const bool is_adopted = result.mark.origin && result.mark.origin == backend.adopted;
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
  } else if (refusal.empty() && is_known && !holds && result.marker.empty() && who.keys > marks &&
             !result.is_being_emptied && !is_adopted) {
    // The server would refuse admission anyway. This check lets every voter show the reason.
    refusal =
        "its database is not empty: use an empty server, or " + cluster::advice_to_flush(keys);
  }
  const bool waits = !seen.returned_as.empty() && !must_keep_data(map, backend) &&
                     !may_empty(input, backend, seen.returned_at);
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

bool ReplicaAdmission::is_foreign(const Input& input, const cluster::Backend& backend,
                                  const AdmitResult& result, const Seen& seen) const {
  if (mutated(ControlMutation::kEmptyForeignServer)) return false;
  const cluster::ClusterMap& map = input.map;
  const cluster::Origin& found = result.mark.origin;
  const uint64_t marks = (result.has_migration_fence ? 2 : 1) + (result.has_sequence_key ? 1 : 0);
  if (!cluster::is_foreign(map, backend, found, result.who.all_keys > marks ? 1 : 0)) return false;
  if (found.cluster != map.cluster || found.serial != backend.pool) return true;
  // The server of a backend that an operator replaces may come back at the new backend's address.
  return !std::ranges::all_of(backends_of(map, found), [&](const cluster::Backend* former) {
    return former->state == cluster::BackendState::kDraining && !seen.returned_as.empty() &&
           may_empty(input, *former, seen.returned_at);
  });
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
    if (map.cluster_version < 3 || result.mark == mark_of(map, backend)) return {};
    return {.task = check(input, backend, Action::kMark)};
  }
  if (seen.tried_as != result.who.process) return {.task = check(input, backend, Action::kTry)};
  const bool is_adopted = result.mark.origin && result.mark.origin == backend.adopted;
  if (!keeps && !seen.returned_as.empty()) {
    // The files of this server may have keys that the other replicas have only in memory.
    cluster::SaveGate gate = cluster::gate_of_files(map, backend);
    if (gate.request) return propose(input, backend, std::move(*gate.request));
    if (!gate.is_open) return {};
  }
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
    backends.push_back({serial, seen.returned_as});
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
  if (found == seen_.end() || !found->second.foreign.origin || found->second.has_failed) return {};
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
