// The messages of this layer: between members, and between a voter and its observers. Each message
// is a small struct. The order of the alternatives in every variant is part of the encoding: add
// new alternatives at the end, and send them only to a program that knows them
// (cluster/cluster_version.h).
//
// Clocks are never compared across machines, so an observation is sent with its age. A message may
// be delayed, so a HealthReport also repeats the leader's last timestamp and the time since it
// arrived. From these the leader computes an upper bound of the age.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "consensus/group/connectivity.h"
#include "consensus/group/output.h"
#include "consensus/raft/messages.h"

namespace quorate::group {

/// The version of these messages. A connection closes if its two ends have different versions.
inline constexpr uint16_t kProtocolVersion = 2;

// ---- Between members.

/// The leader's request for a HealthReport.
struct ReportRequest {
  raft::Term term = 0;
  int64_t stamp = 0;  ///< nanoseconds of the leader's own clock
};

/// The results of a voter's probes of one backend.
struct ProbeSummary {
  BackendSerial backend{};
  uint32_t failures = 0;  ///< consecutive failures
  uint32_t answers = 0;   ///< consecutive replies
  Duration age{};         ///< the time since the last probe ended
  std::string run_id;     ///< identifies the server process that replied last; may be empty
};

/// A voter's last contact with a session's process.
struct SessionContact {
  SessionId session{};
  Duration age{};
  Index confirmed = 0;  ///< the applied index that the process reported
};

struct HealthReport {
  raft::Term term = 0;
  int64_t stamp = 0;  ///< copied from the leader's last ReportRequest
  Duration held{};    ///< the time since that ReportRequest arrived
  std::vector<ProbeSummary> summaries;
  std::vector<SessionContact> sessions;
};

/// A request for the leader of `term`. Any other receiver refuses it and does not forward it again.
struct Forward {
  raft::Term term = 0;
  uint64_t life = 0;     ///< a random number that identifies this run of the sender
  uint64_t request = 0;  ///< increases within one run
  Request what;
};

struct ForwardEnd {
  uint64_t life = 0;
  uint64_t request = 0;
  Outcome outcome;
};

/// The observers of one voter that run the same program.
struct ObserverGroup {
  cluster::Program program;
  uint32_t count = 0;
  std::string name;                 ///< the name of one of these observers
  std::vector<SessionId> sessions;  ///< the sessions of those that have one
};
/// A VersionReport has the observer groups with the oldest versions, and at most this many.
inline constexpr size_t kMaxObserverGroups = 16;

/// A member's second answer to a ReportRequest, for the VersionTracker.
struct VersionReport {
  raft::Term term = 0;
  int64_t stamp = 0;      ///< copied from the ReportRequest
  bool outdated = false;  ///< the member has stopped applying changes
  std::vector<ObserverGroup> observers;
};

struct Advertisement {
  MemberId origin{};
  uint64_t life = 0;      ///< a random number that identifies this run of the origin
  uint64_t sequence = 0;  ///< increases within one run
  Duration age{};
  LinkState state;
};

/// One run of `member` has had the committed entries up to `index` on its disk (stored_indexes.h).
struct Stored {
  MemberId member{};
  uint64_t life = 0;
  Index index = 0;
};

/// All fresh link states that the sender has (link_states.h). Needs cluster version 3. A voter also
/// sends this message to its observers, whenever its table changes.
struct Advertisements {
  std::vector<Advertisement> all;
  std::vector<Stored> stored{};  ///< empty for an observer
  /// Makes a flood exceed an Ethernet frame, so that a link that drops large packets is broken.
  std::string padding{};
};

/// From a voter to the leader, each second (distant_voters.h). Needs cluster version 4.
struct RoundTripTimes {
  struct Entry {
    cluster::PoolSerial pool{};
    Duration time{};  ///< see Detector::round_trip_time()
  };
  std::vector<Entry> pools;
};

using MemberMessage = std::variant<raft::Message, ReportRequest, HealthReport, Forward, ForwardEnd,
                                   VersionReport, Advertisements, RoundTripTimes>;

// ---- From an observer to its voter.

/// The first message on a connection, sent only once.
struct Subscribe {
  uint16_t version = kProtocolVersion;
  cluster::Nonce cluster;  ///< zero accepts any cluster
  uint32_t generation = 0;
  Index index = 0;  ///< the index of the observer's map, or 0
  std::string name;
  Duration interval{};  ///< the keepalive interval for both directions
};

/// The observer's acknowledgment and keepalive.
struct Confirm {
  uint64_t messages = 0;  ///< Pieces and Changes on this connection
  Index index = 0;        ///< the last applied index
  SessionId session{};
};

struct Propose {
  uint64_t request = 0;
  Request what;
};

/// Reports consecutive failures of the observer's client traffic at a backend.
struct FailureReport {
  BackendSerial backend{};
  uint32_t failures = 0;
};

/// Replaces Subscribe::interval. The voter answers with a Keepalive. Needs cluster version 4.
struct SetInterval {
  Duration interval{};
};

/// An observer sends its HealthSummary whenever that changes, if the voter knows cluster version 3.
using ObserverMessage =
    std::variant<Subscribe, Confirm, Propose, FailureReport, HealthSummary, SetInterval>;

// ---- From a voter to its observer.

/// A piece of cluster::encode(map). Pieces arrive in order; offset 0 starts a new snapshot.
struct Piece {
  uint64_t offset = 0;
  uint64_t size = 0;  ///< the size of the whole snapshot
  std::string data;
};

/// A committed entry, as it is in the log. Entries that change nothing are left out.
struct FeedEntry {
  Index index = 0;
  std::variant<std::string, raft::Configuration> data;  ///< cluster::encode(change), or members
};

/// The entries committed in (previous, last].
struct Changes {
  Index previous = 0;
  Index last = 0;
  std::vector<FeedEntry> entries;
};

/// The voter's keepalive, with its applied index.
struct Keepalive {
  Index index = 0;
  raft::Term term = 0;
  /// The leader that the voter knows. Without a leader, the voter's map may be stale.
  std::optional<MemberId> leader;
};

struct ProposeEnd {
  uint64_t request = 0;
  Outcome outcome;
};

/// The voter's reason for closing the connection. The observer should try another voter.
struct Goodbye {
  enum class Reason : uint8_t {
    kOtherCluster,
    kTooMany,   ///< the voter has too many observers
    kRemoved,   ///< the voter has been removed from the group
    kProtocol,  ///< a protocol violation, a timeout, or a different protocol version
    kOutdated,  ///< the voter is too old for the cluster
  };
  Reason reason{};
};
const char* to_string(Goodbye::Reason reason);

using VoterMessage = std::variant<Piece, Changes, Keepalive, ProposeEnd, Goodbye, Advertisements>;

/// Returns a refusal if `receiver` could not decode the request, which must then not be sent.
std::optional<Refused> refusal_to_send(const Request& request, const cluster::Program& receiver);

// ---- Encoding. The decoders check the form of a message; the receiver checks its contents.

std::string encode(const MemberMessage& message);
std::string encode(const ObserverMessage& message);
std::string encode(const VoterMessage& message);
std::optional<MemberMessage> decode_member_message(std::string_view bytes);
std::optional<ObserverMessage> decode_observer_message(std::string_view bytes);
std::optional<VoterMessage> decode_voter_message(std::string_view bytes);

}  // namespace quorate::group
