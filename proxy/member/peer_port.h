// PeerPort: the sockets between this member and others, all on the control loop.
//
//   members     dial each other and send on the dialed connection; a member receives on any
//               connection, and sends on an incoming connection only as a fallback
//   observers   dial a voter; the first message marks the connection as an observer's
//   newcomers   dial any member and send a request (joining.h)
//
// peer::Connection does the framing and the authentication, and limits the queues. Sending only
// queues a message; flush() writes. The loop delivers received messages through the upcalls.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "backends/io/dialer.h"
#include "backends/io/stream.h"
#include "consensus/base/random.h"
#include "consensus/group/output.h"
#include "proxy/io/refusals.h"
#include "proxy/member/membership.h"
#include "proxy/peer/connection.h"
#include "proxy/peer/peer_budget.h"

namespace quorate::member {

/// Returns the cluster id in the format of peer::Hello.
peer::ClusterId wire(const cluster::Nonce& nonce);

class PeerPort final : private io::Stream::Listener {
 public:
  /// Events on the connections. A callback returns false for an invalid message; the port then
  /// closes the connection.
  struct Upcalls {
    std::function<bool(raft::MemberId from, std::string_view bytes)> on_member_message;
    std::function<void(raft::MemberId member)> on_member_lost;
    /// Called when a dialed connection ends before its handshake is complete.
    std::function<void(raft::MemberId member, const std::string& why)> on_member_failed;
    std::function<void(group::ConnectionId)> on_observer_connected;
    std::function<bool(group::ConnectionId, std::string_view bytes)> on_observer_message;
    std::function<void(group::ConnectionId)> on_observer_lost;
    std::function<void(uint64_t link, const std::string& question,
                       std::function<void(std::string)> answer)>
        on_request;
    /// Receives a forward from a member or an observer. reply_forward() needs `way_back`.
    std::function<bool(uint64_t way_back, std::string_view bytes, Pieces more)> on_forward;
    std::function<bool(raft::MemberId from, std::string_view bytes, Pieces more)> on_forward_reply;
    // Events on the connection that connect_to_voter() opened.
    std::function<void()> on_voter_connected;
    std::function<bool(std::string_view bytes)> on_voter_message;
    std::function<void(const std::string& why)> on_voter_lost;  ///< "address: why"
    /// Called once after all forwards and forward replies of one read.
    std::function<void()> after_forwards;
    std::function<void()> after;  ///< called after the other events
    Timekeeper* timekeeper = nullptr;
  };

  PeerPort(uv_loop_t* loop, io::ReadBuffer& buffer, peer::Local local, uint64_t seed,
           Upcalls upcalls);
  ~PeerPort() override;

  /// Returns 0 or a libuv error. Takes ownership of the bound descriptor and accepts peers.
  int listen(int descriptor);
  /// Stops all upcalls. The loop must keep running until the handles are closed.
  void close();

  /// Returns this member's identity for handshakes. A change applies to new connections.
  peer::Local& local() { return local_; }

  /// Returns true if the peer has only observer_secret, or if the connection is gone.
  bool is_restricted(uint64_t id) const;
  /// Counts and logs that the peer on this connection requested a change without permission.
  void note_refused_order(uint64_t id);
  const io::Refusals& refusals() const { return refusals_; }

  /// Sets the members to dial. Closes dialed connections to all other members.
  void set_members(const std::map<raft::MemberId, std::string>& addresses);
  /// The message may be lost; on_member_lost reports a loss.
  void send_to_member(raft::MemberId to, std::string_view bytes);
  /// Returns true if a connection attempt to every member has succeeded or failed.
  bool has_tried_all() const;
  /// Returns kOnItsWay if the forward is queued; any other result means "certainly not sent". A
  /// queued forward arrives whole, possibly out of order, and ends in a reply or in on_member_lost.
  /// A forward never causes the connection to close.
  Delivery forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more);
  /// Returns false if the connection is gone or the reply is too long. Otherwise queues the reply.
  bool reply_forward(uint64_t way_back, std::string_view bytes, Pieces more);
  /// Returns false if so many replies wait on the connection that new requests must be refused.
  bool takes_replies(uint64_t way_back) const;
  /// The messages arrive in order, or the connection closes.
  void send_to_observer(group::ConnectionId to, std::string_view bytes);
  void close_observer(group::ConnectionId connection);

  void connect_to_voter(const std::string& address);
  void disconnect_from_voter();
  void send_to_voter(std::string_view bytes);

  /// Sends one request on a new connection. `done` gets the response, or else a problem.
  void ask(const std::string& address, const std::string& question,
           std::function<void(std::string answer, std::string problem)> done);

  /// Writes the queued messages and closes failed connections.
  void flush();

 private:
  enum class Purpose : uint8_t { kMember, kIncoming, kVoter, kQuestion };
  struct Link;
  struct Dialed;

  Link& add_link(Purpose purpose);
  Link* find(uint64_t id) { return const_cast<Link*>(std::as_const(*this).find(id)); }
  const Link* find(uint64_t id) const;
  void begin(Link& link, peer::Side side, io::Stream* stream);
  void dial_member(raft::MemberId member);
  void dial(Link& link, const std::string& address);
  void on_dialed(uint64_t id, io::Stream* stream);
  void accept();
  struct Taken {
    bool forwards = false;
    bool others = false;
  };
  Taken take_frames(uint64_t id);
  bool dispatch(Link& link, peer::Frame& frame);
  void on_established(Link& link);
  void ask_time(Link& link, base::Instant now);
  bool on_time_frame(Link& link, const peer::Frame& frame);
  void answer(uint64_t id, const std::string& text);
  peer::SendResult send(Link& link, peer::FrameKind kind, std::string_view bytes);
  Link* link_to(raft::MemberId member);
  const Link* link_to(raft::MemberId member) const;
  Link* voter_link();
  void write(Link& link);
  void lose(Link& link, const std::string& why);
  void expel(Link& link, std::string_view reason, const std::string& why);
  void keep_budget(const Link& link);
  void note_end(const Link& link, const std::string& why);
  void sweep();
  void tick();
  void finish_event();

  void on_connected(io::Stream&, int) override {}
  void on_read(io::Stream& stream, const char* bytes, size_t count) override;
  void on_end(io::Stream& stream, int status) override;
  void on_written(io::Stream& stream, size_t count) override;

  uv_loop_t* loop_;
  io::ReadBuffer& buffer_;
  peer::Local local_;
  Upcalls upcalls_;
  io::Dialer dialer_;
  base::Random random_;
  uv_tcp_t* listener_ = nullptr;
  uv_timer_t* timer_ = nullptr;
  peer::PeerBudget budget_;
  io::Refusals refusals_{"peer refused",
                         {"handshake", "secret", "frame", "message", "order", "limit"}};
  uint64_t last_id_ = 0;
  std::map<uint64_t, std::unique_ptr<Link>> links_;
  std::map<raft::MemberId, Dialed> members_;
  std::map<std::string, std::string> voter_problems_;  ///< last logged problem by address
  std::set<raft::MemberId> undelivered_;               ///< members whose messages were dropped
};

}  // namespace quorate::member
