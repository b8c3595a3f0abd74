// ReplicaAdmission: decides which server processes hold replicas. The leader polls every backend of
// the quorum pools and proposes a change for each finding:
//
//   another process answers           NoteIdentity: the old process's data no longer counts
//   the backend has no incarnation    write a new marker, then AdmitBackend
//   marker and incarnation differ     as above (after FLUSHALL, or a lost AdmitBackend)
//   the server restarted with data    empty the server first, but only when a majority of the other
//                                     replicas is intact: the server may have the only copy
//   the server evicted keys, or       DismissBackend: the server's data no longer counts
//     replicates another server
//   the server is foreign             no change: its data is neither used nor deleted (data_mark.h)
//   the server is unfit for replicas  no change; the operator sees the reason
//   two backends are one server       no change: admission would delete the other backend's keys
//
// The marker is written before AdmitBackend is proposed; until then the backend gets no request.
// Two leaders at once do no harm, because markers and changes name the value that they replace.
// Other voters check only backends that are not admitted, and only to show the reason.
//
// Runs on the control loop. Called by QuorumController, and by the admin port.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "consensus/failover/report.h"
#include "proxy/control/quorum/io/admission_client.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class ReplicaAdmission {
 public:
  ReplicaAdmission(uv_loop_t* loop, io::ReadBuffer& buffer);

  /// Checks the backends that are due. `plan` is the current plan.
  void on_tick(member::Membership& membership,
               const std::shared_ptr<const relay::ServingPlan>& plan, base::Instant now);
  void close() { client_.close(); }

  /// Returns why the backend cannot hold replicas, as of the last check, or "".
  std::string refusal_for(cluster::BackendSerial backend) const;
  /// Like refusal_for(), but returns "" if the last check has only got no answer.
  std::string standing_refusal(cluster::BackendSerial backend) const;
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
    cluster::Origin origin;  ///< of the last answer
    std::string tried_as;    ///< the process that has all commands that the pool needs
    std::string refused;     ///< why a try or an admission has failed; it stands until the next one
    Asked asked;             ///< the latest check
    bool proposing = false;
    base::Instant changes_paid_until{};  ///< each proposal adds kTimePerChange
    base::Instant held_at{};  ///< start of the latest check if the marker was right, else 0
    std::string returned_as;  ///< the process that had a fence and keys of a former incarnation
    base::Instant returned_at{};
  };

  void check(const cluster::ClusterMap& map, const cluster::Backend& backend,
             AdmitTask::Action action);
  static std::string duplicate_of(const cluster::ClusterMap& map, const cluster::Backend& backend,
                                  const AdmitResult& result);
  void on_result(const AdmitResult& result);
  bool is_foreign(const cluster::ClusterMap& map, const cluster::Backend& backend,
                  const AdmitResult& result, const Seen& seen) const;
  /// Takes the next step at a server that is not refused. REQUIRES: this member is the leader.
  void go_on(const cluster::ClusterMap& map, const cluster::Backend& backend,
             const AdmitResult& result, bool holds);
  /// Returns true if the backend may be emptied: a majority of each of its slots was found intact
  /// after `since`. An older check does not count, because servers can lose power together.
  bool may_empty(const cluster::ClusterMap& map, const cluster::Backend& backend,
                 base::Instant since) const;
  /// Returns cluster::quorum_mark(), which reads all slots and so is computed once for each map.
  cluster::DataMark mark_of(const cluster::ClusterMap& map, const cluster::Backend& backend);
  /// Returns the time between two checks of a backend that is not urgent.
  base::Duration check_interval() const;
  void propose(const cluster::Change& change, cluster::BackendSerial backend);
  void log_refusal(const cluster::Backend& backend, Seen& seen, const std::string& refusal);

  AdmissionClient client_;
  std::map<cluster::PoolSerial, cluster::DataMark> marks_;
  cluster::Index marks_index_ = 0;
  member::Membership* membership_ = nullptr;
  std::shared_ptr<const relay::ServingPlan> plan_;
  std::map<cluster::BackendSerial, Seen> seen_;
};

}  // namespace quorate::control
