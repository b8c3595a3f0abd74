// PeerPort: the sockets between this member and others, all on the control loop.
//
//   members     dial each other and send on the dialed connection; a member receives on any
//               connection, and sends on an incoming connection only as a fallback
//   observers   dial a voter; the first message marks the connection as an observer's
//   newcomers   dial any member and send a request (joining.h)
//   drills      have links of their own (drill_links.h), and inject faults on all others
//
// With [cluster] tls, every connection begins with a mutual TLS handshake (peer_port_opening.cpp).
// peer::Connection does the framing and the authentication, and limits the queues. PeerOutbox only
// queues a message; flush() writes. The loop delivers received messages through the upcalls.
//
// Observers are many, and their forwards must not starve Raft. So one turn of the loop takes about
// kForwardsPerTurn forwards. Then the links that bring more wait in a queue, and are not read.
#pragma once

#include <uv.h>

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "backends/io/dialer.h"
#include "backends/io/stream.h"
#include "backends/io/tls_acceptor.h"
#include "backends/tls/choice.h"
#include "backends/tls/peer.h"
#include "consensus/base/error.h"
#include "consensus/group/output.h"
#include "proxy/common/refusals.h"
#include "proxy/common/timer.h"
#include "proxy/member/membership.h"
#include "proxy/member/peers/dialed_members.h"
#include "proxy/member/peers/drill_links.h"
#include "proxy/member/peers/peer_links.h"
#include "proxy/member/peers/peer_outbox.h"
#include "proxy/peer/connection.h"
#include "proxy/peer/peer_budget.h"

namespace quorate::member {

/// Returns the cluster id in the format of peer::Hello.
peer::ClusterId wire(const cluster::Nonce& nonce);

class PeerPort final : private io::Stream::Listener {
 public:
  /// Events on the connections. A callback returns false for an invalid message; the port then
  /// closes the connection.
  struct Upcalls : PeerUpcalls {
    explicit Upcalls(PeerUpcalls of_process = {}) : PeerUpcalls(std::move(of_process)) {}

    std::function<bool(const peer::Hello& from, std::string_view bytes)> on_member_message;
    /// Called when a peer that has dialed this port has proved the secret.
    std::function<void(const peer::Hello& from)> on_accepted;
    /// Called when messages to a member found no connection. Forwards are not affected, and the
    /// member may be connected again by now.
    std::function<void(raft::MemberId member)> on_undelivered;
    /// Returns true for a caller whose id the cluster has retired. The caller is told so after the
    /// handshake, because it may believe only a peer that has proved the secret.
    std::function<bool(raft::MemberId member)> is_left_out;
    std::function<void()> on_left_out;  ///< a dialed member has told that to this one
    /// Called when a dialed connection ends before its handshake is complete.
    std::function<void(raft::MemberId member, const std::string& why)> on_member_failed;
    std::function<void(group::ConnectionId, const cluster::Program&)> on_observer_connected;
    std::function<bool(group::ConnectionId, std::string_view bytes)> on_observer_message;
    std::function<void(group::ConnectionId)> on_observer_lost;
    std::function<void(uint64_t link, const std::string& question,
                       std::function<void(std::string)> answer)>
        on_request;
    // Events on the connection that connect_to_voter() opened.
    std::function<void(raft::MemberId, const cluster::Program&)> on_voter_connected;
    std::function<bool(std::string_view bytes)> on_voter_message;
    std::function<void(const std::string& why)> on_voter_lost;  ///< "address: why"
    std::function<void()> after;  ///< called after the events that are no forwards
    std::function<std::string(raft::MemberId member)> name_of;  ///< for the log
  };

  PeerPort(uv_loop_t* loop, io::ReadBuffer& buffer, peer::Local local, tls::Choice choice,
           uint64_t seed, Upcalls upcalls);
  ~PeerPort() override;

  /// Returns 0 or a libuv error. Takes ownership of the bound descriptor and accepts peers.
  int listen(int descriptor);
  /// Stops all upcalls. The loop must keep running until the handles are closed.
  void close();

  /// Returns this member's identity for handshakes. A change applies to new connections.
  peer::Local& local() { return local_; }
  const peer::Local& local() const { return local_; }
  /// Gives new connections another profile. A port keeps its TLS, or its lack of TLS, for good.
  void renew_tls(const tls::Choice& choice);
  /// Gives all connections other secrets, and closes those that have none of them.
  void renew_keyring(peer::Keyring keyring);
  PeerOutbox& outbox() { return outbox_; }
  const PeerOutbox& outbox() const { return outbox_; }

  /// Returns true if the peer has only observer_secret, or if the connection is gone.
  bool is_restricted(uint64_t id) const;
  /// Counts and logs that the peer on this connection requested a change without permission.
  void note_refused_order(uint64_t id);
  /// The same for a forward to a pool that the peer may not use.
  void note_refused_forward(uint64_t id, const std::string& pool);
  /// Returns what the peer has proved, or nullptr if the connection is gone.
  const peer::Authenticator* authenticator_of(uint64_t id) const;
  /// Returns the hello of a peer whose certificate has proved its name, or nullptr without TLS.
  const peer::Hello* certified_hello(uint64_t id) const;
  const common::Refusals& refusals() const { return refusals_; }

  /// Sets the members to dial. Closes dialed connections to all other members.
  void set_members(const std::map<raft::MemberId, std::string>& addresses);
  /// Dials at once each unconnected member that has a new session in `map`, because it owns slots.
  void expect_new_sessions(const cluster::ClusterMap& before, const cluster::ClusterMap& map);
  /// Returns true if a connection attempt to every member has succeeded or failed.
  bool has_tried_all() const { return members_.has_tried_all(); }
  /// Returns why the dialed members without a connection have none.
  std::map<raft::MemberId, std::string> problems() const { return members_.problems(); }
  /// Returns the dialed members whose connection is open, but has missed two pings.
  std::vector<raft::MemberId> silent_members(base::Instant now) const;
  void close_observer(group::ConnectionId connection);
  /// Closes each established connection for which `refusal` returns a text, and counts `reason`.
  void review_peers(
      std::string_view reason,
      const std::function<std::optional<std::string>(const peer::Connection&)>& refusal);
  /// Closes each connection whose certificate does not fit the members' names, which have changed.
  void review_names();
  /// Returns the hello of a member that has dialed this port, or nullptr.
  const peer::Hello* hello_of(raft::MemberId member) const;

  void connect_to_voter(const std::string& address);
  void disconnect_from_voter();
  /// Called at each tick of an observer. An idle one pings the owners of slots only in this call.
  void set_idle(bool is_idle);

  /// Sends one request on a new connection. `done` gets the response, or else a problem.
  void ask(const std::string& address, const std::string& question, PeerLink::OnAnswer done);

  /// See the methods of Membership with these names.
  std::vector<StatsPeer> stats_peers() const;
  void send_stats(uint64_t id, std::string_view bytes);
  void keep_drill_links(std::set<std::string> addresses);
  void inject(PeerFaults faults);
  DrillLinks& drill_links() { return drill_links_; }

  /// Writes the queued messages and closes failed connections.
  void flush();

 private:
  using Purpose = PeerLink::Purpose;

  void expect(raft::MemberId member);
  void dial_member(raft::MemberId member);
  void dial(const PeerLink& link);
  void on_dialed(uint64_t id, io::Stream* stream, const base::Error& why, const tls::Peer& other);
  void accept();
  void admit(io::Stream& stream, const std::optional<tls::Certificate>& certificate);
  struct Taken {
    bool forwards = false;
    bool others = false;
  };
  void take_input(uint64_t id, bool is_new);
  Taken take_frames(uint64_t id);
  void count_forward();
  void on_next_turn();
  bool dispatch(PeerLink& link, peer::Frame& frame);
  void on_established(PeerLink& link);
  void follow_voter_keys(PeerLink& link);
  void review_keyring();
  void note_refused(uint64_t id, const std::string& what);
  std::optional<StatsPeer> stats_peer_of(const PeerLink& link) const;
  PeerFault fault_on(const PeerLink& link) const;
  bool survives_faults(PeerLink& link);
  void lose(PeerLink& link, const std::string& why);
  void expel(PeerLink& link, std::string_view reason, const std::string& why);
  void keep_budget(const PeerLink& link);
  void note_end(const PeerLink& link, const std::string& why);
  void tick();
  void tick_soon();
  void finish_event();

  void on_read(io::Stream& stream, const char* bytes, size_t count) override;
  void on_end(io::Stream& stream, int status) override;
  void on_written(io::Stream& stream, size_t count) override;

  uv_loop_t* loop_;
  io::ReadBuffer& buffer_;
  peer::Local local_;
  /// True for a restricted observer without voter_key: it trusts the keys of its voter.
  bool learns_voter_keys_ = local_.keyring.is_restricted && local_.keyring.voter_keys.empty();
  Upcalls upcalls_;
  tls::Choice tls_;
  io::Dialer dialer_;
  io::TlsAcceptor handshakes_;
  PeerLinks links_;
  DialedMembers members_;
  PeerOutbox outbox_;
  DrillLinks drill_links_{links_, local_};
  PeerFaults faults_;  ///< empty while no fault is active
  uv_tcp_t* listener_ = nullptr;
  uv_idle_t* next_turn_ = nullptr;  ///< exists with listener_
  size_t forwards_ = 0;             ///< received since the last on_next_turn()
  std::deque<uint64_t> deferred_;   ///< links whose input waits for a later turn
  common::Timer timer_;
  bool is_idle_ = false;
  peer::PeerBudget budget_;
  common::Refusals refusals_{"peer refused",
                             {"handshake", "secret", "name", "frame", "message", "order", "limit"}};
  std::map<std::string, std::string> voter_problems_;  ///< last logged problem by address
};

}  // namespace quorate::member
