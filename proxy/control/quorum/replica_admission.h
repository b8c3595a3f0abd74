// ReplicaAdmission: decides which server processes hold replicas. The leader polls every backend of
// the quorum pools and proposes a change for each finding:
//
//   another process answers           NoteIdentity: the old process's data no longer counts
//   the backend has no incarnation    write a new marker, then AdmitBackend
//   marker and incarnation differ     as above (after FLUSHALL, or a lost AdmitBackend)
//   it restarted with a synced log    ReadmitBackend: it keeps its data and its marker
//   it restarted with other data      DismissBackend, then empty it. It may have the only copy,
//                                     so a majority of the other replicas must be intact. If it
//                                     has files, these replicas save before that
//   a frozen slot's servers are back  ThawSlots, if that loses nothing
//   the server evicted keys, or       DismissBackend: the server's data no longer counts
//     replicates another server
//   the server is foreign             no change: its data is neither used nor deleted (data_mark.h)
//   its mark is newer than the map    NoteSuperseded: another generation uses the server
//   the server is unfit for replicas  no change; the operator sees the reason
//   two backends are one server       no change: admission would delete the other backend's keys
//
// The marker is written before AdmitBackend is proposed; until then the backend gets no request.
// Two leaders at once do no harm, because markers and changes name the value that they replace, and
// no marker is written twice.
// Other voters check only backends that are not admitted, and only to show the reason.
//
// Pure; called by io/admission_driver.h and by the simulation. The admin port reads its findings.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "backends/redis/identity.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/failover/report.h"

namespace quorate::control {

struct AdmitTask {
  enum class Action : uint8_t {
    kRead,
    kTry,       ///< tries the commands that the pool needs (backends/redis/requirements.h)
    kAdmit,     ///< deletes all keys unless `keeps`, and writes the marker `next`
    kMark,      ///< writes `mark`
    kTakeOver,  ///< gives the fence of an adopted server to this pool, and writes `mark`
  };

  cluster::BackendSerial backend{};
  cluster::PoolSerial pool{};
  cluster::Nonce cluster;
  Action action = Action::kRead;
  /// The last three actions run only at this process (redis::Identity), while it has this origin.
  std::string process;
  cluster::Origin origin;
  std::string marker;  ///< kAdmit also needs this AdmitResult::marker
  cluster::Nonce next;
  bool keeps = false;
  cluster::DataMark mark;
  cluster::Claim claim;  ///< is written with the mark, if the server allows that
  base::Duration timeout{};
};

struct AdmitResult {
  cluster::BackendSerial backend{};
  std::string failure;  ///< why the check got no answer, or empty
  std::string refusal;  ///< why the server cannot hold replicas, or empty
  redis::Identity who;
  std::string marker;  ///< the marker in the server's fence, in hexadecimal, or empty
  bool is_being_emptied = false;
  bool has_migration_fence = false;
  bool has_sequence_key = false;  ///< left from a shard
  bool has_data_ids = false;      ///< left from a `none` pool
  cluster::DataMark mark;         ///< as it was before the action
  bool admitted = false;
};

/// Returns how the server differs from the one for which the task was decided, or nullopt. `found`
/// is what the task's own connection has read. A task may write only after nullopt.
std::optional<std::string> change_since_check(const AdmitTask& task, const AdmitResult& found);

class ReplicaAdmission {
 public:
  struct Input {
    const cluster::ClusterMap& map;
    bool leads = false;
    /// Returns false for a backend whose pool this proxy does not serve. It gets no task.
    std::function<bool(cluster::BackendSerial)> is_served;
    base::Instant now{};
  };
  /// What follows for the backend of a result.
  struct Output {
    std::optional<AdmitTask> task{};            ///< on_result() must follow
    std::optional<cluster::Change> proposal{};  ///< on_outcome() must follow
    std::string new_refusal{};                  ///< for the log
  };

  /// `random_nonce` gives the random part of new markers.
  explicit ReplicaAdmission(std::function<cluster::Nonce()> random_nonce)
      : random_nonce_(std::move(random_nonce)) {}

  /// Returns the checks that are due. on_result() must follow each.
  std::vector<AdmitTask> on_tick(const Input& input);
  Output on_result(const Input& input, const AdmitResult& result);
  void on_outcome(cluster::BackendSerial backend, bool is_applied, base::Instant now);

  /// Returns why the backend cannot hold replicas, as of the last check, or nullopt.
  std::optional<std::string> refusal_for(cluster::BackendSerial backend) const;
  /// Like refusal_for(), but returns nullopt if the last check has only got no answer.
  std::optional<std::string> standing_refusal(cluster::BackendSerial backend) const;
  /// Returns an empty report unless the server is foreign.
  failover::ServerReport report_of(cluster::BackendSerial backend) const;
  /// Returns the backends that restarted with stored data and were not emptied, in ascending order.
  std::vector<cluster::ThawSlots::Returned> returned(const cluster::ClusterMap& map) const;

 private:
  /// A check, with the values that the map had when the check began.
  struct Asked {
    base::Instant at{};
    cluster::Nonce expected;
    cluster::Nonce next;  ///< the marker to write; none for a read-only check
    bool keeps = false;
    AdmitTask::Action action{};
  };
  struct Seen {
    base::Instant next_check{};
    std::string refusal;
    bool has_failed = false;  ///< true if the last check has got no answer
    cluster::DataMark foreign;
    cluster::Origin origin;     ///< of the last answer
    std::string marker;         ///< likewise
    cluster::Nonce own_marker;  ///< that marker, unless it belongs to another backend
    std::string tried_as;       ///< the process that has all commands that the pool needs
    std::string refused;    ///< why a try or an admission has failed; it stands until the next one
    Asked asked;            ///< the latest check
    bool is_ahead = false;  ///< the last answer's mark had a higher configuration than the map
    bool proposing = false;
    base::Instant changes_paid_until{};  ///< each proposal adds kTimePerChange
    base::Instant held_at{};  ///< start of the latest check if the marker was right, else 0
    std::string returned_as;  ///< the process that had a fence and keys of a former incarnation
    base::Instant returned_at{};
  };

  /// Returns nullopt if the backend is not served, or has a task in progress.
  std::optional<AdmitTask> check(const Input& input, const cluster::Backend& backend,
                                 AdmitTask::Action action);
  static std::string duplicate_of(const cluster::ClusterMap& map, const cluster::Backend& backend,
                                  const AdmitResult& result, bool has_data);
  bool is_foreign(const Input& input, const cluster::Backend& backend, const AdmitResult& result,
                  const Seen& seen) const;
  /// Returns true if a draining backend's data may be deleted for the backend that replaces it.
  bool is_replaced(const Input& input, const cluster::Backend& former, const Seen& seen) const;
  /// Returns why the server's stored data is in the way of an admission, or "".
  std::string refusal_of_data(const Input& input, const cluster::Backend& backend,
                              const AdmitResult& result, const Seen& seen) const;
  /// Returns the recovery of the pool's frozen slots that lose nothing, or nullopt.
  std::optional<cluster::Change> automatic_recovery(const cluster::ClusterMap& map,
                                                    cluster::PoolSerial pool) const;
  /// Handles a server whose mark has a configuration that the map has not reached.
  Output step_aside(const Input& input, const cluster::Backend& backend, uint32_t configuration);
  /// Takes the next step at a server that is not refused. REQUIRES: this member is the leader.
  Output go_on(const Input& input, const cluster::Backend& backend, const AdmitResult& result,
               bool holds);
  /// Returns true if the backend may be emptied: a majority of each of its slots was found intact
  /// after `since`. An older check does not count, because servers can lose power together.
  bool may_empty(const Input& input, const cluster::Backend& backend, base::Instant since) const;
  /// Returns cluster::quorum_mark(), which reads all slots and so is computed once for each map.
  cluster::DataMark mark_of(const cluster::ClusterMap& map, const cluster::Backend& backend);
  /// Returns the time between two checks of a backend that is not urgent.
  base::Duration check_interval() const;
  Output propose(const Input& input, const cluster::Backend& backend, cluster::Change change);

  std::function<cluster::Nonce()> random_nonce_;
  std::map<cluster::PoolSerial, cluster::DataMark> marks_;
  cluster::Index marks_index_ = 0;
  std::map<cluster::BackendSerial, Seen> seen_;
  std::set<cluster::BackendSerial> asking_;  // a task can outlast its entry of `seen_`
};

}  // namespace quorate::control
