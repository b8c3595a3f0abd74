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
//
// The methods are in state.cpp (events and output), applying.cpp (committed entries), requests.cpp
// (requests to the leader), reporting.cpp (health reports), flooding.cpp (link states) and
// upgrading.cpp (releases).
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>

#include "consensus/base/random.h"
#include "consensus/group/connectivity.h"
#include "consensus/group/detector.h"
#include "consensus/group/distant_voters.h"
#include "consensus/group/ejection_vote.h"
#include "consensus/group/feed.h"
#include "consensus/group/leader_placement.h"
#include "consensus/group/link_states.h"
#include "consensus/group/local_health.h"
#include "consensus/group/observer_rights.h"
#include "consensus/group/options.h"
#include "consensus/group/output.h"
#include "consensus/group/owner_placement.h"
#include "consensus/group/stored_indexes.h"
#include "consensus/group/version_tracker.h"
#include "consensus/raft/raft.h"

namespace quorate::group {

struct GroupStatus {
  raft::Status raft;
  SessionId session{};  ///< this process's session, or 0
  bool leads = false;
  bool removed = false;  ///< this member is not in the group any more
  bool has_observer_without_session = false;
  uint64_t observers_left_without_session = 0;  ///< see Feed::left_without_session()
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
  Group(const Group&) = delete;
  Group& operator=(const Group&) = delete;
  /// Returns an error text if this program cannot start from `durable`.
  static std::optional<std::string> problem_with(const raft::Durable& durable);

  // ---- Events. `now` never goes back. The message handlers return false if the message is
  // invalid; the caller must then close the connection. `program` comes from the handshake.

  [[nodiscard]] bool on_message(MemberId from, const cluster::Program& program,
                                std::string_view bytes, Instant now);
  /// Returns true if a message has proved that the log lacks entries which this member has
  /// acknowledged. The caller must then stop the member, and take no more output.
  bool was_set_back() const { return was_set_back_; }
  /// Returns how much of the log the other members have stored (stored_indexes.h), or "". The
  /// caller saves these bytes soon after they change, and restores them at the next start.
  std::string stored_indexes() const;
  void restore_stored_indexes(std::string_view bytes);
  /// Messages to `member` were lost, or cannot be delivered.
  void on_connection_lost(MemberId member, Instant now);
  void on_observer_connected(ConnectionId connection, const cluster::Program& program, Instant now);
  /// Marks a restricted observer (observer_rights.h) before its first message, and after a reload.
  void restrict_observer(ConnectionId connection, Restriction restriction = {}) {
    rights_.restrict(connection, std::move(restriction));
  }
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
  void on_local_delay(Duration delay, Instant now) { local_health_.on_delay(delay, now); }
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

  const cluster::ClusterMap& map() const { return map_; }
  /// Never returns nullptr. The pointer changes only if the table does.
  std::shared_ptr<const Connectivity> connectivity() const { return link_states_.table(); }
  std::optional<MemberId> leader() const { return leader_; }
  SessionId session() const { return session_; }
  const raft::Configuration& configuration() const { return raft_.configuration(); }
  GroupStatus status() const;
  /// Returns the observers that are connected to this voter.
  std::vector<ObserverStatus> observers() const { return feed_.status(); }
  /// Returns no session unless this member leads.
  std::vector<SessionStatus> sessions() const {
    return leads_ ? ejection_vote_.sessions() : std::vector<SessionStatus>{};
  }
  void check_invariants() const;

  // ---- Releases (upgrading.cpp).

  /// Returns the reason for refusing a peer that is too old. `member` is 0 for other peers. The
  /// caller asks at each handshake, and for all connections when the cluster version has risen.
  std::optional<std::string> refusal_for(MemberId member, const cluster::Program& program) const;
  /// Returns the reason why this member votes but applies no changes, or nullopt.
  const std::optional<std::string>& outdated() const { return outdated_; }
  /// Returns a text for each proxy that keeps the cluster version from rising; none unless this
  /// member leads.
  std::vector<std::string> version_waits_for() const;
  Programs programs() const { return {versions_.members(), versions_.observers(now_)}; }

 private:
  // The origins of a request.
  struct Local {
    RequestId id{};
  };
  struct OfObserver {
    ConnectionId connection{};
    uint64_t request = 0;
  };
  struct OfMember {
    MemberId member{};
    uint64_t life = 0;
    uint64_t request = 0;
  };
  /// This process's own requests.
  enum class Own : uint8_t { kFound, kDescribe, kSession, kRelease, kClusterVersion, kOwners };
  using Origin = std::variant<Local, OfObserver, OfMember, Own, EjectionVote::Subject>;

  enum class Stage : uint8_t {
    kWaiting,    ///< no leader has accepted the request yet
    kForwarded,  ///< sent to `target`
    kProposed,   ///< proposed by this member, at `index`
    kTransfer,   ///< a leadership transfer, started in `term`
  };
  struct Pending {
    Origin origin;
    Request what;
    Stage stage{};
    Instant deadline{};
    MemberId target{};
    raft::Term term = 0;
    Index index = 0;                 ///< the index of the proposed entry, or 0
    std::optional<Outcome> applied;  ///< the result of applying the entry at `index`
  };
  struct LastReportRequest {
    MemberId from{};
    raft::Term term = 0;
    int64_t stamp = 0;
    Instant arrived{};
  };
  struct Forwards {  ///< the requests that one member has forwarded
    uint64_t life = 0;
    std::set<uint64_t> seen;
  };

  // state.cpp
  void advance(Instant now);
  /// Does the work that an event has made due: probes, reports, proposals and the feed.
  void finish_event();
  void watch_leader();
  void watch_configuration();
  void note(EventKind kind, std::string text) { events_.push_back({kind, std::move(text)}); }
  void send(MemberId to, const MemberMessage& message);
  bool is_voter() const { return raft_.configuration().is_voter(self_); }

  // applying.cpp
  void take_committed(raft::Output& output);
  void restore(const raft::Snapshot& snapshot);
  void apply(const raft::EntryRef& entry);
  bool apply_command(const raft::Entry& entry, const std::string& bytes);
  void watch_map();
  void maybe_take_snapshot();

  // requests.cpp
  void start(Origin origin, Request what);
  static bool is_for_this_leader(const Origin& origin);
  void route(uint64_t id);
  void carry_out(uint64_t id, Pending& pending, const cluster::Change& change);
  void carry_out(uint64_t id, Pending& pending, const raft::Change& change);
  void carry_out(uint64_t id, Pending& pending, const TransferLeadership& transfer);
  void await(uint64_t id, Pending& pending, Index index);
  void refuse(uint64_t id, Pending& pending, const raft::Refusal& refusal);
  void handle(MemberId from, const Forward& message);
  void handle(MemberId from, const ForwardEnd& message);
  void take_ended(const raft::ProposalEnd& end);
  void finish(uint64_t id, Outcome outcome);
  void finish(const Origin& origin, Outcome outcome);
  void finish_own(Own own, const Outcome& outcome);
  void retry_waiting();
  void expire_requests();
  void end_transfers();
  void give_up_forwarded(MemberId target);
  bool may_start_own() const;
  void start_own_requests();

  // reporting.cpp
  void handle(MemberId from, const ReportRequest& message);
  void handle(MemberId from, const HealthReport& message);
  void handle(MemberId from, const raft::Message& message);
  void begin_to_lead();
  void request_reports();
  void report();
  HealthReport make_report() const;
  bool answers_own_report_request(raft::Term term, int64_t stamp) const;
  void decide();

  // flooding.cpp
  bool floods() const;
  void flood();
  void handle(MemberId from, const Advertisements& message);
  void compare_round_trip_times();
  void handle(MemberId from, const RoundTripTimes& message);
  void tell_stored_indexes(MemberId to);

  // upgrading.cpp
  VersionReport make_version_report(int64_t stamp) const;
  void handle(MemberId from, const VersionReport& message);
  void watch_version();
  std::optional<Refused> refusal_of(const cluster::RaiseVersion& raise) const;
  void become_outdated(std::string why);
  void hand_over();
  bool has_room_for_entries() const;

  MemberId self_;
  ProcessInfo process_;
  Options options_;
  base::Random random_;
  raft::Raft raft_;
  Instant now_;

  // The replicated state.
  cluster::ClusterMap map_;
  bool map_changed_ = false;
  Index snapshot_index_ = 0;
  SessionId session_{};                  ///< this process's session in map_
  std::optional<std::string> outdated_;  ///< why map_ has stopped following the log
  std::optional<std::string> fatal_;

  Feed feed_;
  ObserverRights rights_;
  Detector detector_;
  EjectionVote ejection_vote_;
  LocalHealth local_health_;
  VersionTracker versions_;

  // Leadership.
  std::optional<MemberId> leader_;
  raft::Term term_ = 0;
  bool leads_ = false;
  Instant began_to_lead_{};
  Index inherited_ = 0;  ///< the end of the log when this member began to lead
  Instant next_report_request_ = base::kNever;
  std::optional<LastReportRequest> last_report_request_;
  Instant next_report_of_news_{};
  bool report_wanted_ = false;
  bool decision_wanted_ = false;
  Instant next_version_note_{};
  std::string noted_waits_;  ///< the proxies that the last kVersionHeld event named

  // Membership.
  raft::Configuration seen_configuration_;
  std::map<MemberId, std::pair<std::string, Instant>> leaving_;  ///< address, time to disconnect
  bool was_set_back_ = false;
  bool peers_changed_ = true;
  bool removed_ = false;

  // Requests.
  const uint64_t life_;
  /// The term at startup. This member may have led it, and forgotten the requests that it ran.
  const raft::Term last_life_term_;
  uint64_t last_request_ = 0;
  std::map<uint64_t, Pending> pending_;
  std::map<Index, uint64_t> proposed_;  ///< this member's proposals, by index
  std::map<MemberId, Forwards> forwards_;
  /// Members that have been silent since their connection was lost. The leader stays in this set
  /// until it sends a leader's message.
  std::set<MemberId> unreachable_;
  Instant next_retry_ = base::kNever;
  Instant next_expiry_ = base::kNever;
  std::set<Own> own_;  ///< own requests in progress
  Instant next_own_{};
  Index own_index_ = 0;  ///< the index of the last own change; new requests wait for it
  bool name_refused_ = false;

  // The disks of the members.
  StoredIndexes stored_;
  const Index last_index_at_start_ = raft_.log().last_index();
  uint64_t last_write_ = 0;  ///< the sequence of the last raft::Persist
  uint64_t last_persisted_ = 0;

  // Link states.
  LinkStates link_states_{self_, life_, options_};
  LeaderPlacement placement_;
  OwnerPlacement owner_placement_;
  DistantVoters distant_voters_;
  Instant next_round_trip_times_{};
  HealthSummary health_;
  Instant next_flood_{};
  bool has_heard_link_states_ = false;

  // The contents of the next output.
  std::vector<MemberEnvelope> to_members_;
  std::vector<RequestEnd> ended_;
  std::vector<Event> events_;
};

}  // namespace quorate::group
