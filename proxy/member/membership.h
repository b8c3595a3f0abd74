// Membership: this proxy's role in its group. The process requests changes and receives maps,
// without knowing which member decides.
//
//   Standalone   a proxy without [cluster]: a group of one, in memory, that decides at once
//   Voter        a member with a log (voter or learner): group::Group, a disk thread, a peer port
//   Observer     subscribes to a voter: group::ObserverCore and a peer port without a listener
//   LocalMember  a Voter, and an Observer while the log is not at hand
//
// All calls happen on the control loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "backends/tls/choice.h"
#include "consensus/base/error.h"
#include "consensus/cluster/cluster_map.h"
#include "consensus/cluster/observers/observer_credential.h"
#include "consensus/group/connectivity.h"
#include "consensus/group/output.h"
#include "proxy/member/forwarder.h"
#include "proxy/member/peers/drill_message.h"
#include "proxy/member/role.h"

namespace quorate::peer {
struct Keyring;
}  // namespace quorate::peer

namespace quorate::member {

class ClockSync;
class PeerPort;

/// A server that an operator's command would add to a pool.
struct NewServer {
  std::string pool;
  std::string name;
  std::string address;
};

/// Asks a member to reload its file, for `quorate apply`. The flags are admin::ReloadRequest's.
struct MemberReload {
  uint64_t file_hash = 0;  ///< the member refuses a file with another text
  bool is_dry_run = false;
  bool allows_hidden_keys = false;
  bool force = false;
};

/// What the servers of this proxy's file say about earlier clusters.
struct MarkSearch {
  std::string found{};  ///< a server with the mark of a cluster, and whose data it has; or empty
  bool is_complete = true;  ///< false if a server has not answered
  bool is_early = false;    ///< a server is loading or busy, and will tell its mark later
};

/// The other end of an open connection, for the stats of the fleet (control/fleet/).
struct StatsPeer {
  enum class Role : uint8_t {
    kMember,    ///< a voter or a learner
    kObserver,  ///< subscribes to this proxy
    kVoter,     ///< this proxy subscribes to it
  };

  uint64_t link = 0;
  std::string name{};
  Role role{};
  std::shared_ptr<const cluster::ObserverCredential> credential{};  ///< of a restricted observer
};

/// Callbacks from the peer port to the process. A callback returns false for an invalid message.
struct PeerUpcalls {
  /// Receives a command of a quorum pool from another member (relay/shared/forward.h).
  std::function<bool(uint64_t reply_to, std::string_view bytes, Pieces more)> on_forward;
  std::function<bool(raft::MemberId from, std::string_view bytes, Pieces more)> on_forward_reply;
  /// Called after each batch of forwards and replies.
  std::function<void()> after_forwards;
  std::function<void(raft::MemberId member)> on_member_lost;
  std::function<void(const DrillMessage&)> on_drill_message{};
  /// Called when a line for drill messages to that proxy has opened.
  std::function<void(const std::string& proxy)> on_drill_link{};
  std::function<void(const StatsPeer& from, std::string_view bytes)> on_stats{};
  /// Outlives the membership; nullptr for a proxy that is alone.
  ClockSync* clock_sync = nullptr;
  /// Returns max_memory in bytes, which bounds the peers' incomplete messages.
  std::function<size_t()> max_memory = [] { return SIZE_MAX; };
  /// Returns false while max_memory has no room for the large replies of peers.
  std::function<bool()> has_room = [] { return true; };
  /// Gets the size of each read from a peer. These bytes may stay in memory.
  std::function<void(size_t bytes)> on_received = [](size_t) {};
};

/// Callbacks from the membership to the process.
struct Upcalls {
  std::function<void(std::shared_ptr<const cluster::ClusterMap>)> on_map;
  /// Called before on_map() with the map that the events have changed.
  std::function<void(const std::vector<group::Event>&)> on_events;
  std::function<void(const group::ProbeOrder&)> on_probe_order;
  /// Called when the member has stopped. The proxy keeps serving with the last map.
  std::function<void(const base::Error& why)> on_stopped;
  /// Returns why this proxy would send the server no password, or nullopt.
  std::function<std::optional<std::string>(const NewServer&)> refusal_for_login =
      [](const NewServer&) { return std::nullopt; };
  /// Calls back once, with the JSON of an admin::ReloadReply.
  std::function<void(const MemberReload&, std::function<void(std::string)>)> reload{};
  /// Asks the servers for their marks, and calls back once.
  std::function<void(std::function<void(MarkSearch)>)> search_marks{};
  PeerUpcalls peers{};
};

/// The current state of this proxy in its group.
struct MemberStatus {
  Role role = Role::kJoining;
  std::string member;  ///< this member's name; empty if alone
  std::string cluster;
  uint64_t id = 0;
  uint64_t term = 0;     ///< 0 if unknown
  uint64_t applied = 0;  ///< index of the last applied entry
  /// Number of committed entries that are not applied yet; nullopt if the commit index is unknown.
  std::optional<uint64_t> behind = 0;
  bool leads = false;
  bool has_leader = false;  ///< true if the leader, or the observer's voter, responds
  std::string leader;       ///< the leader's name; empty if unknown
  std::string voter;        ///< address of the voter that an observer subscribes to or dials
  /// "address: reason" of the last failure to subscribe, or why a member has no id yet.
  std::optional<base::Error> problem;
  /// By address: why an observer has failed to subscribe to a voter since it last had a leader.
  std::map<std::string, std::string> voter_problems;
  std::string stopped;  ///< why the member has stopped, or empty
  bool is_disk_stalled = false;
  cluster::ClusterVersion known_cluster_version = cluster::kNewestClusterVersion;
  std::string outdated;  ///< why this proxy is too old for its cluster, or empty
  /// The proxies that keep the cluster version from rising. Only the leader knows them.
  std::vector<std::string> version_waits_for;
  /// The map does not name an observer without a session, so only its voter knows of it.
  bool has_observer_without_session = false;
  uint64_t observers_left_without_session = 0;  ///< since this process began
};

/// A line of `quorate member list`.
struct MemberRow {
  std::string name;
  uint64_t id = 0;
  std::string address;
  std::string state;
  std::optional<uint64_t> applied;
  std::optional<uint64_t> behind;
  std::optional<double> last_contact_seconds;
  std::optional<std::string> release{};
  std::optional<cluster::ClusterVersion> known_cluster_version{};
  std::string zone{};
  std::optional<double> down_seconds{};  ///< set by the proxy that shows the table
};

struct MemberTable {
  uint64_t term = 0;
  std::vector<MemberRow> rows;
  cluster::ClusterVersion cluster_version = cluster::kFirstClusterVersion;
  std::vector<std::string> version_waits_for{};
};

class Membership {
 public:
  using Answer = std::function<void(const group::Outcome&)>;
  using OnRefusal = std::function<void(const std::optional<std::string>&)>;

  virtual ~Membership() = default;

  /// Names the pools of the configuration file. A member with a log proposes those that the cluster
  /// lacks; an observer may not.
  virtual void define(const std::vector<cluster::DefinePool>& /*seeds*/) {}
  /// Takes the profile of a reload for new peer connections. Open connections stay.
  virtual void renew_tls(const tls::Choice&) {}
  /// Takes the secrets of a reload. Closes the connections that have none of them.
  virtual void renew_keyring(const peer::Keyring&) {}
  /// Calls `answer` once, but never after close().
  virtual void request(group::Request request, Answer answer) = 0;
  /// Requests changes whose outcome does not matter. A proxy that is alone makes one map of them.
  virtual void request_all(const std::vector<cluster::Change>& changes) {
    for (const cluster::Change& change : changes) request(change, [](const group::Outcome&) {});
  }
  /// Lets a member that waits with ErrorKind::kServersAreMarked found its cluster.
  virtual void found_despite_marks() {}
  virtual void on_probe(const group::ProbeResult&) {}
  /// Returns true if the membership schedules the probes. Otherwise the pools' intervals apply.
  virtual bool orders_probes() const { return false; }
  virtual void on_traffic(cluster::BackendSerial, uint32_t) {}
  /// Sets what the other proxies learn about this proxy's service.
  virtual void set_health(const group::HealthSummary&) {}
  /// Lets an observer hear from its voter less often.
  virtual void set_idle(bool /*is_idle*/) {}
  /// Returns who reaches whom, as far as this proxy knows. Never returns nullptr.
  virtual std::shared_ptr<const group::Connectivity> connectivity() const {
    return std::make_shared<const group::Connectivity>();
  }

  /// Returns this process's session, or 0 if the map has none.
  virtual cluster::SessionId session() const { return {}; }
  virtual Forwarder& forwarder();

  /// Returns the port that speaks for this process, or nullptr. The next five methods use it.
  virtual PeerPort* peer_port() { return nullptr; }
  /// Returns how often peers were refused, by reason.
  std::map<std::string_view, uint64_t> refusals();
  /// Returns a member's observers and the members that it has dialed, or an observer's voter.
  std::vector<StatsPeer> stats_peers();
  /// Drops the message if the link is gone or congested.
  void send_stats(uint64_t link, std::string_view bytes);
  /// Dials the members at these addresses for drill messages. Must be called again and again.
  void keep_drill_links(std::set<std::string> addresses);
  void send_drill_message(DrillMessage message);
  /// Applies the faults to the open and to all later peer connections; nullptr ends them. REQUIRES:
  /// the call does not come from an upcall.
  virtual void inject(PeerFaults) {}

  /// Returns the map, which is empty until the group is known. Never returns nullptr.
  virtual std::shared_ptr<const cluster::ClusterMap> map() const = 0;
  virtual MemberStatus member_status() const = 0;
  /// Returns why this proxy has no connection to members that it dials, by their names.
  virtual std::map<std::string, std::string> unreached_members() const { return {}; }
  /// Calls `answer` with the leader's table, or with an empty table if no leader responds.
  virtual void list_members(std::function<void(MemberTable)> answer) = 0;
  /// Calls `answer` with Upcalls::refusal_for_login of the member at `address`, or with nullopt
  /// if that member does not tell.
  virtual void check_login(const std::string& /*address*/, const NewServer&, OnRefusal answer) {
    answer(std::nullopt);
  }
  /// The loop must keep running until the handles are closed.
  virtual void close() = 0;
};

}  // namespace quorate::member
