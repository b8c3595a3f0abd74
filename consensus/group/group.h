// Group: the layer that a voter or a learner runs above Raft. Events and time in, output out.
//
//   members' messages ─┐                           ┌─► messages to members, persist orders
//   observers' bytes ──┤  raft::Raft ─► ClusterMap ┼─► changes to observers, the map to publish
//   probes' results ───┤  Detector ─► EjectionVote ├─► probes wanted
//   requests, time ────┘                           └─► ends of requests, events
//
// The Group applies committed entries, feeds them to observers, forwards requests to the leader,
// orders probes, and reports their results to the leader. On the leader, the EjectionVote turns the
// reports of all voters into proposals. Only a committed change ejects a backend or ends a session.
//
// The caller owns connections, framing, authentication, the clock and the disk. The Group validates
// messages even though their senders are authenticated. The class is not thread-safe. As with
// raft::Raft, call take_output() after every event, until `more` is false.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/group/connectivity.h"
#include "consensus/group/options.h"
#include "consensus/group/output.h"
#include "consensus/raft/raft.h"

namespace quorate::group {

struct ObserverStatus {
  ConnectionId connection{};
  std::string name;
  SessionId session{};
  Index confirmed = 0;  ///< the applied index that the observer has reported
  Instant heard{};
};

/// The session of a member, or of an observer of any voter.
struct SessionStatus {
  SessionId session{};
  Index confirmed = 0;  ///< the process's applied index, from the voters' last reports
  Instant heard{};
};

struct GroupStatus {
  raft::Status raft;
  SessionId session{};                    ///< this process's session, or 0
  std::vector<ObserverStatus> observers;  ///< the observers connected to this voter
  std::vector<SessionStatus> sessions;    ///< empty unless this member leads
  bool leads = false;
  bool removed = false;  ///< this member is not in the group any more
};

/// The programs in a group, as its leader knows them.
struct Programs {
  std::map<MemberId, cluster::Program> members;  ///< the members that the leader has heard from
  std::map<SessionId, cluster::Program> observers;
};

class Group {
 public:
  /// `durable` comes from Storage or from raft::founding(). `seed` must differ at each start. Call
  /// problem_with() first: the snapshot may be damaged.
  Group(MemberId self, ProcessInfo process, const Options& options, const raft::Durable& durable,
        uint64_t seed, Instant now);
  ~Group();
  /// Returns an error text if this program cannot start from `durable`.
  static std::optional<std::string> problem_with(const raft::Durable& durable);

  // ---- Events. `now` never goes back. The message handlers return false if the message is
  // invalid; the caller must then close the connection. `program` comes from the handshake.

  [[nodiscard]] bool on_message(MemberId from, const cluster::Program& program,
                                std::string_view bytes, Instant now);
  /// Returns true if a message has proved that the log lacks entries which this member has
  /// acknowledged. The caller must then stop the member, and take no more output.
  bool was_set_back() const;
  /// Returns how much of the log the other members have stored (stored_indexes.h), or "". The
  /// caller saves these bytes soon after they change, and restores them at the next start.
  std::string stored_indexes() const;
  void restore_stored_indexes(std::string_view bytes);
  /// Messages to `member` were lost, or cannot be delivered.
  void on_connection_lost(MemberId member, Instant now);
  void on_observer_connected(ConnectionId connection, const cluster::Program& program, Instant now);
  /// Marks an observer that has only observer_secret (observer_rights.h), before its first message.
  /// With a `name`, its session must have that name.
  void restrict_observer(ConnectionId connection, const std::string& name = {});
  [[nodiscard]] bool on_observer_message(ConnectionId connection, std::string_view bytes,
                                         Instant now);
  void on_observer_lost(ConnectionId connection, Instant now);
  void on_persisted(uint64_t sequence, Instant now);
  void on_probe(const ProbeResult& result, Instant now);
  /// Reports consecutive failures of this process's client traffic at a backend. The failures only
  /// trigger an immediate probe.
  void on_traffic(BackendSerial backend, uint32_t failures_in_a_row, Instant now);
  void on_time(Instant now);
  /// Reports that a timer of this process has fired `delay` late (local_health.h).
  void on_local_delay(Duration delay, Instant now);
  /// Sets what this member's link state says about its service.
  void set_health(HealthSummary health);

  // ---- Requests. The outcome of each request appears in exactly one output.

  void request(RequestId id, Request request, Instant now);
  /// Starts a read. When Output::reads gives it an index, map() has all changes acknowledged before
  /// the read began.
  void read(raft::ReadId id, Instant now);

  // ---- Output and state.

  Output take_output();
  /// Returns the time at which on_time must be called next, or kNever.
  Instant next_deadline() const;

  const cluster::ClusterMap& map() const;
  /// Returns the last published copy of the map.
  std::shared_ptr<const cluster::ClusterMap> published() const;
  /// Never returns nullptr. The pointer changes only if the table does.
  std::shared_ptr<const Connectivity> connectivity() const;
  std::optional<MemberId> leader() const;
  SessionId session() const;
  const raft::Configuration& configuration() const;
  GroupStatus status() const;
  void check_invariants() const;

  // ---- Releases (upgrading.cpp).

  /// Returns the reason for refusing a peer that is too old. `member` is 0 for other peers. The
  /// caller asks at each handshake, and for all connections when the cluster version has risen.
  std::optional<std::string> refusal_for(MemberId member, const cluster::Program& program) const;
  /// Returns the reason why this member votes but applies no changes, or nullopt.
  const std::optional<std::string>& outdated() const;
  /// Returns a text for each proxy that keeps the cluster version from rising; none unless this
  /// member leads.
  std::vector<std::string> version_waits_for() const;
  Programs programs() const;

 private:
  class State;
  std::unique_ptr<State> state_;
};

}  // namespace quorate::group
