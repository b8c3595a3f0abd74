// The effects that a Group or an ObserverCore asks its caller to carry out, and request outcomes.
//
// The order of the alternatives in Request and Outcome is part of their encoding.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/raft/output.h"

namespace quorate::group {

using base::Duration;
using base::Instant;
using cluster::BackendSerial;
using cluster::SessionId;
using raft::Index;
using raft::MemberId;

/// The caller's id for a request. The id is only handed back with the outcome.
enum class RequestId : uint64_t {};
/// Identifies an observer's connection to this voter. A process never reuses an id.
enum class ConnectionId : uint64_t {};

constexpr uint64_t number(RequestId id) { return static_cast<uint64_t>(id); }
constexpr uint64_t number(ConnectionId id) { return static_cast<uint64_t>(id); }

/// One encoded message, which the transport frames and delivers whole. The bytes are shared because
/// one change goes to many observers.
using Bytes = std::shared_ptr<const std::string>;

// ---- Requests.

struct TransferLeadership {
  MemberId target{};
};
/// Any member or observer accepts a request, and the leader carries it out.
using Request = std::variant<cluster::Change, raft::Change, TransferLeadership>;

// Every request ends exactly once, with one of these outcomes.
struct Done {
  Index index = 0;     ///< the index of the committed entry; 0 for a leadership transfer
  uint64_t id = 0;     ///< see cluster::Applied::id
  uint64_t epoch = 0;  ///< the epoch of the affected pool, or 0
};
/// The request has had no effect and never will.
struct Refused {
  enum class Reason : uint8_t {
    kInvalid,   ///< the map or the membership rules forbid the request; see `text`
    kNoLeader,  ///< no leader is known, or the leader has changed; retry
    kBusy,      ///< too many requests, or another membership change, are in progress; retry
    kRejected,  ///< committed, and then refused: the map had changed
  };
  Reason reason{};
  std::string text;  ///< for the operator
};
struct Unknown {};  ///< the request may have taken effect, or may do so later
using Outcome = std::variant<Done, Refused, Unknown>;

struct RequestEnd {
  RequestId id{};
  Outcome outcome;
};
const char* to_string(Refused::Reason reason);

// ---- Probes.

/// An order to probe a backend now (PING, version) on a dedicated connection. Each backend has at
/// most one running probe. A probe without a result by `deadline` counts as failed.
struct ProbeOrder {
  uint64_t probe = 0;  ///< an id, to be returned in ProbeResult
  BackendSerial backend{};
  Instant deadline{};
};

struct ProbeResult {
  uint64_t probe = 0;  ///< copied from the ProbeOrder
  bool answered = false;
  bool undecided = false;  ///< not answered, but no failure yet: the backend may only be busy
  std::string run_id;      ///< identifies the server process that replied; may be empty
  std::string failure;     ///< the error text, for logs
  /// Of the last reply, unless an earlier result has had it. That reply may have been too late.
  std::optional<Duration> round_trip_time{};
};

// ---- Events for the log.

enum class EventKind : uint8_t {
  kLeader,          ///< the leader has changed or is lost
  kApplied,         ///< a change of the map
  kRejected,        ///< a committed change that was refused
  kSession,         ///< this process's own session began or ended
  kHealthCheck,     ///< this voter's health check of a backend has a new result
  kHeld,            ///< the map refuses the ejection or the return of a backend
  kSubscription,    ///< this observer has connected to a voter, or lost it
  kMembership,      ///< the Raft group's members changed
  kProtocol,        ///< a peer sent an invalid message
  kUpgradeNeeded,   ///< this program is too old for the cluster
  kVersionHeld,     ///< some proxies keep the leader from raising the cluster version
  kLeaderTransfer,  ///< this leader hands its role to a voter that reaches more
};

/// The condition of the backend that a kHealthCheck or kHeld event is about.
enum class Condition : uint8_t { kNone, kHealthy, kUnhealthy, kResyncing };

struct Event {
  EventKind kind{};
  std::string text;
  Condition condition = Condition::kNone;
  bool is_routine = false;  ///< a step of the group's own work, of which an outage has many
  /// For an applied ejection: the backend, and the voters that have seen it fail.
  BackendSerial ejected{};
  std::vector<MemberId> agreeing_voters{};
  SessionId left{};  ///< the session that its own, living process has ended
};

/// Returns the event for a change that was applied, or rejected.
Event event_of_change(EventKind kind, std::string text, const cluster::Change& change);
/// Returns the event for this process's session, which was `before` and is `now`.
Event event_of_session(SessionId before, SessionId now);

// ---- Outputs.

struct MemberEnvelope {
  MemberId to{};
  Bytes bytes;
};
struct ObserverEnvelope {
  ConnectionId to{};
  Bytes bytes;
};

/// A Group's output. The caller carries it out from top to bottom, without waiting for `persist`.
struct Output {
  std::optional<raft::Persist> persist;
  std::vector<MemberEnvelope> to_members;  ///< in order; may be lost, never altered
  std::vector<ObserverEnvelope>
      to_observers;                 ///< delivered in order; a loss must close the connection
  std::vector<ConnectionId> close;  ///< observer connections to close
  /// Restricted observers, once for each forbidden request.
  std::vector<ConnectionId> refused_orders;
  /// The addresses of the other members to connect to. Set only when they have changed.
  std::optional<std::map<MemberId, std::string>> peers;
  std::shared_ptr<const cluster::ClusterMap> map;  ///< the map to publish; null if unchanged
  std::vector<RequestEnd> ended;
  std::vector<raft::ReadEnd> reads;
  std::vector<ProbeOrder> probes;
  std::vector<Event> events;
  /// Set if a snapshot is damaged. The member must stop and ignore the other fields.
  std::optional<std::string> fatal;
  bool more = false;  ///< take the next output soon
};

/// An ObserverCore's output. The caller carries it out from top to bottom.
struct ObserverOutput {
  bool disconnect = false;             ///< close the connection, or cancel the attempt
  std::optional<std::string> connect;  ///< an address; call on_connected or on_lost with the result
  std::vector<Bytes> send;             ///< on the connection, in order
  std::shared_ptr<const cluster::ClusterMap> map;
  std::vector<RequestEnd> ended;
  std::vector<Event> events;
};

}  // namespace quorate::group
