// EjectionVote: turns the health reports of all voters into changes for the leader to propose. The
// EjectionVote is pure, and has no effect except through these proposals.
//
//  - A backend is ejected when a majority of the voters (both majorities in a joint configuration)
//    have each seen `count` consecutive failures. Each voter's last probe must be fresh: not older
//    than the probe interval plus the deadline plus evidence_slack. A result is dated at its
//    earliest possible time (HealthReport), so a delayed report proves nothing.
//  - A backend returns when a majority have each seen `readmit_count` consecutive replies. After
//    repeated ejections without a steady period, the backend also waits for a doubling backoff.
//  - Voters that may not connect to a pool (cluster/pool_access.h) do not count for its backends.
//  - A session ends when no voter has had a message from its process within the timeout. Here a
//    delayed report counts from its arrival: in doubt, the process is alive. An observer has a
//    longer timeout, unless its voter still reports and has lost it.
// A new leader starts without evidence and restarts all timeouts. Time during which the leader was
// stalled (paused, swapped out) does not count towards a timeout.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "consensus/group/messages.h"
#include "consensus/group/options.h"
#include "consensus/group/output.h"
#include "consensus/raft/configuration.h"

namespace quorate::group {

/// The session of a member, or of an observer of any voter.
struct SessionStatus {
  SessionId session{};
  Index confirmed = 0;  ///< the process's applied index, from the voters' last reports
  Instant heard{};
};

class EjectionVote {
 public:
  explicit EjectionVote(const Options& options) : options_(options) {}

  // ---- Events.

  /// Resets the EjectionVote when this member becomes the leader.
  void begin(const cluster::ClusterMap& map, Instant now);
  /// Takes the backends, sessions and leases from a changed map.
  void follow(const cluster::ClusterMap& map, Instant now);
  /// Extends the timeouts by `gap`, a time during which the leader was stalled.
  void extend_timeouts(Duration gap);
  /// Multiplies session_timeout while the leader is slow itself (local_health.h).
  void set_multiplier(uint32_t multiplier) { multiplier_ = multiplier; }
  /// REQUIRES: the report answers a ReportRequest of this leadership, sent at `stamp`.
  void on_report(MemberId from, const HealthReport& report, Instant stamp, Instant now);
  void renewed(cluster::LeaseId lease, Instant now);

  // ---- Conclusions.

  using Subject = std::variant<BackendSerial, SessionId, cluster::LeaseId>;
  struct Proposal {
    Subject about;
    cluster::Change change;
  };
  /// Returns the changes to propose now. A subject gets no further proposal until ended().
  std::vector<Proposal> decide(const cluster::ClusterMap& map,
                               const raft::Configuration& configuration, Instant now);
  void ended(const Subject& about) { proposed_.erase(about); }
  /// Returns the time at which decide() must run again, even without new evidence.
  Instant next_deadline() const { return next_deadline_; }
  /// Returns the last contact of each session, as this leader knows it.
  std::vector<SessionStatus> sessions() const;
  /// Returns an event for each backend whose ejection or return the map refuses.
  std::vector<Event> take_held() { return std::exchange(held_, {}); }

 private:
  struct VoterResult {
    uint32_t failures = 0;
    uint32_t answers = 0;
    Instant seen{};
    std::string run_id;
  };
  struct Ballot {
    cluster::BackendState state{};
    Instant since{};  ///< the time since which this leader has seen the backend in this state
    std::map<MemberId, VoterResult> results;
    Instant noted{};    ///< the time of the last NoteIdentity
    bool held = false;  ///< the refusal has been logged
  };

  std::vector<MemberId> agreeing_voters(const Ballot& one, const raft::Configuration& configuration,
                                        bool (*holds)(const VoterResult&,
                                                      const cluster::DetectionSpec&),
                                        const cluster::DetectionSpec& spec, Instant now) const;
  std::optional<cluster::Change> judge(const cluster::ClusterMap& map,
                                       const cluster::Backend& backend, Ballot& one,
                                       const raft::Configuration& configuration, Instant now);
  std::optional<cluster::Change> identify(const cluster::Backend& backend, Ballot& one,
                                          Instant now);
  void judge_backends(const cluster::ClusterMap& map, const raft::Configuration& configuration,
                      Instant now, std::vector<Proposal>& proposals);
  void judge_sessions(const cluster::ClusterMap& map, Instant now,
                      std::vector<Proposal>& proposals);
  Instant end_of(const cluster::ClusterMap& map, const cluster::Session& session) const;
  void judge_leases(const cluster::ClusterMap& map, Instant now, std::vector<Proposal>& proposals);
  void wake_at(Instant when) { next_deadline_ = std::min(next_deadline_, when); }

  Options options_;
  uint32_t multiplier_ = 1;
  std::map<BackendSerial, Ballot> ballots_;
  struct LastContact {
    Instant when{};
    Index confirmed = 0;   ///< 0 until this leader gets a report about the session
    MemberId member{};     ///< see cluster::Session
    Instant reported{};    ///< the arrival of the last report that has named the session
    SessionId reporter{};  ///< the own session of that report's sender, or 0
  };
  std::map<SessionId, LastContact> heard_;
  std::map<cluster::LeaseId, Instant> renewed_;
  std::set<Subject> proposed_;
  Instant next_deadline_ = base::kNever;
  std::vector<Event> held_;
};

}  // namespace quorate::group
