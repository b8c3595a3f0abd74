// Link: one pipelined connection to a backend, as a pure state machine. Bytes, time and socket
// events go in; bytes to write and framed replies come out. The socket belongs to backends/io.
//
//   kClosed --open()--> kConnecting --on_connected()--> kHandshake --last reply--> kReady
//      ^                     |                              |                        |
//      +------------ close() +------------------------------+------------------------+
//                                                            kReady --retire()--> kRetiring
//
// Requests queue while the link connects and are sent after the handshake. So no command is lost to
// a server that accepts connections but does not reply. A retiring link takes no new request and
// closes when its last reply has arrived or was dropped.
//
// Invariants: pendings are in the order of their bytes; a reply belongs to the front pending;
// request bytes are kept until answered. The caller interprets replies and handles lost requests.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "backends/link/channel.h"
#include "backends/link/counters.h"
#include "backends/link/greeting.h"
#include "backends/link/pending.h"
#include "backends/link/reply_framer.h"
#include "backends/link/request_queue.h"
#include "backends/link/selection.h"
#include "backends/link/sync_state.h"
#include "consensus/base/ring_buffer.h"

namespace quorate::link {

enum class LinkKind : uint8_t {
  kMain,       ///< shared by the sessions of one user
  kFeed,       ///< receives the worker's pub/sub messages; has no pendings
  kTracking,   ///< receives the invalidations of the keys that the worker has read on it
  kAcks,       ///< receives the worker's acks from a replica; at a primary, carries only rounds
  kWaits,      ///< checks the keys of sleeping pops, and receives their invalidations
  kUrgent,     ///< has only the handshake and the commands that a busy Redis answers
  kLingering,  ///< the socket of a closed link, kept to see if the server answers its scripts
  kSide,       ///< lent to one session for a value above 64 KiB
  kPinned,     ///< lent to one session for server-side state: a transaction, a blocked command
};

enum class LinkState : uint8_t { kClosed, kConnecting, kHandshake, kReady, kRetiring };

/// Names a user among those of all pools (proxy/relay/backends/user_links.h).
using UserId = uint64_t;
/// The link is the proxy's own, or its backend has only one user.
inline constexpr UserId kNoUser = 0;
/// The client of a lent link has logged in as another user, so nobody else may get the link.
inline constexpr UserId kMixedUsers = 2;

/// The database of a link whose SELECT is not answered yet. No session has this number.
inline constexpr uint16_t kOpenDatabase = UINT16_MAX;

/// The state of a connection to a Redis server.
struct RedisLinkState {
  uint64_t client_id = 0;  ///< the server's CLIENT ID for the connection; 0 if unknown
  /// The database and modes of the last queued request. The database is kOpenDatabase until the
  /// server has confirmed that it exists.
  Selection database = 0;
  bool follows_redirects = false;  ///< errors may be redirections that the relay follows
  /// The first error for a queued command of a transaction that was sent as one request.
  std::string queueing_error;
  /// The error that a probe has got, and the value of popped() when its script is answered.
  ErrorCode probe_error = ErrorCode::kOther;
  uint32_t probed_script = 0;
  bool has_new_script = false;  ///< the receivers must learn how the link's requests end
  // For replies that wait for replicas (proxy/relay/shards/replica_acks.h).
  bool awaits_acks = false;  ///< the pool has keys with consistency "all"
  bool is_carry_acked =
      false;                 ///< a lent link: the replies that are left of the last read may leave
  uint32_t examined = 0;     ///< pushed() when the requests were last looked at
  uint64_t gated_round = 0;  ///< the round that Link::gated_reply waits for
  bool needs_end_marker = false;  ///< a marker has preceded the writes of this turn
  uint64_t last_marker = 0;       ///< the position of the last marker that the server has accepted
  uint64_t whole_from = 0;  ///< an upload may have freed a part of the requests before this offset
  // For migrations (proxy/relay/backends/migration_pause.h).
  uint64_t first_fence = 0;  ///< the migration fence in the name that the handshake sets
  uint64_t fence = 0;        ///< the migration fence in the last name that was queued
  uint64_t renamed_at = 0;   ///< the requests before this offset were routed under an older fence
  bool is_interrupted = false;        ///< the proxy unblocks the link's command, to route it again
  bool is_at_former_address = false;  ///< the backend's name has moved, so the link must end
  std::string run_id;                 ///< the server's process; empty until the server has told it
};

/// The times from which a link's timeouts and backoff are measured.
struct LinkTimes {
  base::Instant opened{};
  base::Instant last_received{};  ///< the server sent bytes, or reading resumed
  base::Instant progress{};    ///< a piece of a large reply arrived, or a lent link's client read
  base::Instant pinged{};      ///< the last PING of the proxy was sent
  base::Instant given_back{};  ///< a lent link became free
  base::Instant not_before{};  ///< the end of the backoff; no command reopens the link earlier
};

class Link : public Channel {
 public:
  Link(uint32_t backend, Flavor flavor, LinkKind kind)
      : framer(flavor), backend_(backend), flavor_(flavor), kind_(kind) {}

  uint32_t backend() const { return backend_; }
  Flavor flavor() const { return flavor_; }
  bool speaks_resp() const { return is_resp(flavor_); }
  LinkKind kind() const { return kind_; }
  bool is_lent() const { return kind_ >= LinkKind::kSide; }
  /// Returns true if the link's state says nothing about the backend's health.
  bool is_for_busy_server() const {
    return kind_ == LinkKind::kUrgent || kind_ == LinkKind::kLingering;
  }
  bool is_feed() const { return kind_ == LinkKind::kFeed; }
  LinkState state() const { return state_; }
  bool takes_requests() const {
    return state_ != LinkState::kClosed && state_ != LinkState::kRetiring;
  }

  /// `opening` is unique among all links of a worker: see opening().
  void open(base::Instant now, uint64_t opening) {
    opening_ = opening;
    state_ = LinkState::kConnecting;
    times.opened = now;
    times.progress = times.last_received = {};
    redis = {};
  }
  /// Starts the handshake: sends the greeting, and expects its replies.
  void on_connected(base::ChunkPool& pool, const Greeting& greeting);
  /// Ends the handshake, so that queued requests may be sent.
  void become_ready() { state_ = LinkState::kReady; }
  /// Takes the socket of `closing`, and only reads from it. REQUIRES: `closing` has a socket.
  void take_socket(Link& closing);
  /// Stops taking requests. The caller closes the link when pendings() is empty.
  void retire() { state_ = LinkState::kRetiring; }
  /// Resets the link after its connection is gone. REQUIRES: the caller has ended the pendings.
  void close(base::ChunkPool& pool);

  /// Returns the number of the last open(), which identifies the connection.
  uint64_t opening() const { return opening_; }
  uint32_t greeting_replies_left() const { return greeting_replies_left_; }
  void greeting_answered() { --greeting_replies_left_; }
  /// Returns true if the next reply is Greeting::mark_reply.
  bool awaits_mark() const {
    return state_ == LinkState::kHandshake && greeting_replies_left_ == left_at_mark_;
  }
  /// Returns true if the next reply is Greeting::fence_reply.
  bool awaits_migration_fence() const {
    return state_ == LinkState::kHandshake && greeting_replies_left_ == left_at_fence_;
  }

  /// Returns true if the link is open or connecting, and is not full.
  bool has_room() const {
    return state_ != LinkState::kClosed && requests_.unsent() <= limits::kRequestHighWater &&
           pendings_.size() < limits::kPendingPerLink;
  }

  /// Like has_room(), for a client's new command, which must also respect limit_queue().
  [[gnu::always_inline]] bool takes_commands() const {
    if (state_ == LinkState::kClosed || pendings_.size() >= max_commands_) return false;
    if (requests_.size() <= surely_fitting_bytes_) [[likely]]
      return true;
    // A main link may keep the rest of a request that was answered early, until the next reply.
    return has_room() && (is_within(1) || (kind_ == LinkKind::kMain && pendings_.empty()));
  }
  /// Bounds the unanswered requests of a shared link to about `bytes` of memory.
  void limit_queue(size_t bytes);
  /// Returns true if the unanswered requests fill no more than this multiple of their bound.
  bool is_within(double multiple) const {
    return static_cast<double>(requests_.size()) <= multiple * static_cast<double>(max_bytes_) &&
           pendings_.size() < multiple * max_commands_;
  }

  RequestQueue& requests() { return requests_; }
  const RequestQueue& requests() const { return requests_; }
  base::RingBuffer<Pending>& pendings() { return pendings_; }
  const base::RingBuffer<Pending>& pendings() const { return pendings_; }

  /// Returns true if the last request is a command that blocks.
  bool is_blocked() const {
    return !pendings_.empty() && pendings_[pendings_.size() - 1].is_blocking;
  }

  /// Queues the Pending for the request whose bytes were just appended, and sets its `end`.
  [[gnu::always_inline]] void push(const Pending& pending) {
    pendings_.push_back(pending).end = requests_.end();
  }
  /// Like push(), but the caller fills in the returned Pending, except for `end`.
  [[gnu::always_inline]] Pending& push_blank() {
    Pending& pending = pendings_.push_blank();
    pending.end = requests_.end();
    return pending;
  }
  /// Removes the front request after its reply is complete. end_bytes() frees the request's bytes.
  void pop() {
    answered_ = pendings_.front().end;
    pendings_.pop_front();
    ++popped_;
    partly_delivered_ = false;
  }
  /// Removes the first sync marker in flight after its reply is complete.
  void pop_sync_marker() {
    answered_ = sync.in_flight.front().end;
    sync.in_flight.pop_front();
  }
  /// Returns the number of Pendings that this connection has had. The number wraps, as popped()
  /// does.
  uint32_t pushed() const { return popped() + pendings_.size(); }
  uint32_t popped() const { return static_cast<uint32_t>(popped_); }
  /// Returns the position of the oldest request. The first request of a connection has 1.
  uint64_t front_position() const { return popped_ + 1; }
  /// Returns the bytes of the oldest request, or an empty view if the bytes are not kept. A request
  /// that is not contiguous is copied to `room`.
  std::string_view front_request(base::ChunkPool& pool, std::string& room) {
    const std::string_view bytes = requests_.in_first_chunk(answered_, pendings_.front().end);
    return !bytes.empty() ? bytes : copy_front_request(pool, room);
  }

  /// Visits the bytes that may be written now, piece by piece.
  template <class Visit>
  void visit_unsent(Visit&& visit) const {
    bool more = true;
    if (state_ == LinkState::kHandshake) {
      for (const base::Chunk* c = greeting_.head(); c != nullptr && more; c = c->next) {
        more = visit(c->data() + c->begin, size_t{c->size()});
      }
    } else if (state_ == LinkState::kReady || state_ == LinkState::kRetiring) {
      requests_.visit_unsent(visit);
    }
  }
  size_t unsent() const {
    if (state_ == LinkState::kHandshake) return greeting_.size();
    return state_ == LinkState::kReady || state_ == LinkState::kRetiring ? requests_.unsent() : 0;
  }
  void on_sent(base::ChunkPool& pool, size_t count) {
    if (state_ == LinkState::kHandshake) return greeting_.consume(pool, count);
    requests_.on_sent(count);
  }

  /// Frames the next reply, or piece of a reply, from the bytes that `framer` was given.
  [[gnu::always_inline]] ReadResult next_piece(ReplyPiece& piece) {
    if (framer.next_plain_reply(piece)) [[likely]]
      return ReadResult::kPiece;
    // The replies to the handshake and to sync markers are RESP even on a link for MONITOR.
    const bool as_lines =
        framer.expects_lines() && state_ == LinkState::kReady && sync.in_flight.empty();
    return framer.scan_piece(piece, as_lines);
  }
  /// Carries the unread bytes over to the next read, and frees the answered requests.
  void end_bytes(base::ChunkPool& pool) {
    carry.keep(framer.unread().data(), framer.unread().size());
    const uint64_t front = front_begin();
    if (front > requests_.kept()) requests_.release(pool, front);
  }
  /// Returns the offset of the front request's first byte.
  uint64_t front_begin() const {
    return std::max(requests_.kept(), std::min(answered_, requests_.sent()));
  }
  /// Returns true if a server has answered a request whose end is not sent yet. front_begin() then
  /// lies within that request.
  bool was_answered_early() const { return answered_ > requests_.sent(); }
  /// Returns true if a part of the front reply was passed to its client.
  bool partly_delivered() const { return partly_delivered_; }
  void mark_partly_delivered() { partly_delivered_ = true; }

  /// Returns the time since which the server owes a reply and has sent nothing. Returns kNever if
  /// no reply is owed or the link is not read. The time is in the future while a command may block.
  base::Instant silent_since() const {
    if (pendings_.empty() || !wants_reading) return base::kNever;
    return std::max(pendings_.front().arrival, times.last_received);
  }
  /// Returns the memory that the link holds for its requests and for unread replies.
  size_t held_bytes() const {
    return static_cast<size_t>(requests_.end() - requests_.kept()) + pendings_.capacity_bytes() +
           carry.size();
  }
  /// Frees the room that one client's long pipeline has left in the queue of an idle link.
  void trim() { pendings_.trim(kKeptPendings); }
  /// Returns true if a request was answered on this connection.
  bool has_answered() const { return answered_ != 0; }

  base::SlabId owner{};  ///< the session that a lent link is lent to, if any
  UserId user = kNoUser;
  bool offers_replies = false;  ///< each reply goes to relay::Receiver::takes_reply() first
  ///< no client of another user gets this connection
  /// A lent link is not read, because the reply to its oldest request waits for replicas.
  bool is_gated = false;
  base::ByteChain gated_reply;  ///< the last piece of that reply
  /// Set by the io layer with `io`: makes the socket's events go to the given link.
  void (*bind_socket)(Link&) = nullptr;
  ReplyFramer framer;
  LinkTimes times;
  RedisLinkState redis;
  SyncState sync;
  base::RingBuffer<base::SlabId> waiters;  ///< a shared link: the sessions that wait for room

 private:
  static constexpr uint32_t kKeptPendings = 128;

  std::string_view copy_front_request(base::ChunkPool& pool, std::string& room);

  const uint32_t backend_;
  const Flavor flavor_;
  const LinkKind kind_;
  LinkState state_ = LinkState::kClosed;
  bool partly_delivered_ = false;
  uint32_t greeting_replies_left_ = 0;
  uint32_t left_at_mark_ = 0;
  uint32_t left_at_fence_ = 0;
  uint64_t popped_ = 0;
  uint32_t max_commands_ = limits::kPendingPerLink;
  size_t max_bytes_ = SIZE_MAX;
  size_t surely_fitting_bytes_ = limits::kRequestHighWater;
  uint64_t opening_ = 0;

  RequestQueue requests_;
  base::RingBuffer<Pending> pendings_;
  base::ByteChain greeting_;

  uint64_t answered_ = 0;  // offset behind the last request that was popped
};

}  // namespace quorate::link
