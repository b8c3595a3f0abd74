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
#include "backends/link/fence_state.h"
#include "backends/link/pending.h"
#include "backends/link/request_queue.h"
#include "backends/wire/memcached_binary.h"
#include "backends/wire/memcached_reply.h"
#include "backends/wire/resp_reply.h"
#include "consensus/base/ring_buffer.h"

namespace quorate::link {

/// The protocol spoken on a link. A client gets its replies from links of its own flavor, so
/// replies pass as the server wrote them.
enum class Flavor : uint8_t { kResp2, kResp3, kMemcachedText, kMemcachedBinary };

enum class LinkKind : uint8_t {
  kMain,    ///< shared by all sessions
  kFeed,    ///< receives the worker's pub/sub messages; has no pendings
  kSide,    ///< lent to one session for a value above 64 KiB
  kPinned,  ///< lent to one session for server-side state: a transaction, a blocked command
};

enum class LinkState : uint8_t { kClosed, kConnecting, kHandshake, kReady, kRetiring };

/// A whole reply, or a part of a reply that is too large to be held.
struct ReplyPiece {
  const char* bytes = nullptr;
  size_t size = 0;
  bool first = false;     ///< begins the reply
  bool last = false;      ///< ends the reply
  bool is_plain = false;  ///< the reply is whole and holds at most one value

  bool whole() const { return first && last; }
  std::string_view view() const { return {bytes, size}; }
};

enum class ReadResult : uint8_t {
  kPiece,   ///< `piece` is filled
  kMore,    ///< more bytes are needed; the rest must be carried over
  kBroken,  ///< the server violated the protocol: close the link
};

/// The database of a link whose SELECT is not answered yet. No session has this number.
inline constexpr uint16_t kOpenDatabase = UINT16_MAX;

class Link : public Channel {
 public:
  Link(uint32_t backend, Flavor flavor, LinkKind kind)
      : backend_(backend), flavor_(flavor), kind_(kind) {}

  uint32_t backend() const { return backend_; }
  Flavor flavor() const { return flavor_; }
  bool speaks_resp() const { return flavor_ == Flavor::kResp2 || flavor_ == Flavor::kResp3; }
  LinkKind kind() const { return kind_; }
  bool is_lent() const { return kind_ >= LinkKind::kSide; }
  bool is_feed() const { return kind_ == LinkKind::kFeed; }
  LinkState state() const { return state_; }
  bool takes_requests() const {
    return state_ != LinkState::kClosed && state_ != LinkState::kRetiring;
  }

  /// `opening` is unique among all links of a worker: see opening().
  void open(base::Instant now, uint64_t opening) {
    opening_ = opening;
    state_ = LinkState::kConnecting;
    since_ = now;
    database_ = 0;
    client_id_ = 0;
    progress_ = heard_ = {};
  }
  /// Starts the handshake: sends `greeting` and expects `replies` replies to it.
  void on_connected(base::ChunkPool& pool, std::string_view greeting, uint32_t replies);
  /// Ends the handshake, so that queued requests may be sent.
  void become_ready() { state_ = LinkState::kReady; }
  /// Returns true if errors on this link may be redirections that the relay follows.
  bool follows() const { return follows_; }
  void set_follows(bool follows) { follows_ = follows; }
  /// Frames all further input as lines of any length, for MONITOR, until the link closes.
  void expect_lines() { expects_lines_ = true; }
  bool expects_lines() const { return expects_lines_; }
  /// Stops taking requests. The caller closes the link when pendings() is empty.
  void retire() { state_ = LinkState::kRetiring; }
  /// Resets the link after its connection is gone. REQUIRES: the caller has ended the pendings.
  void close(base::ChunkPool& pool);

  base::Instant since() const { return since_; }  ///< the time of open()
  /// Returns the number of the last open(), which identifies the connection.
  uint64_t opening() const { return opening_; }
  /// Returns the end of the backoff after a failure. No command reopens the link earlier.
  base::Instant not_before() const { return not_before_; }
  void set_not_before(base::Instant instant) { not_before_ = instant; }
  uint32_t greeting_replies_left() const { return greeting_replies_left_; }
  void greeting_answered() { --greeting_replies_left_; }

  /// Returns true if the link is open or connecting, and is not full.
  bool has_room() const {
    return state_ != LinkState::kClosed && requests_.unsent() <= limits::kRequestHighWater &&
           pendings_.size() < limits::kPendingPerLink;
  }

  RequestQueue& requests() { return requests_; }
  const RequestQueue& requests() const { return requests_; }
  base::RingBuffer<Pending>& pendings() { return pendings_; }
  const base::RingBuffer<Pending>& pendings() const { return pendings_; }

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
  /// Removes the first fence in flight after its reply is complete.
  void pop_fence() {
    answered_ = fences.in_flight.front().end;
    fences.in_flight.pop_front();
  }
  /// Returns the number of Pendings that this connection has had. The number wraps, as popped()
  /// does.
  uint32_t pushed() const { return popped_ + pendings_.size(); }
  uint32_t popped() const { return popped_; }
  /// Returns the bytes of the front's request, empty if they are not kept. They are copied to
  /// `room` if they do not lie in one piece.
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

  /// Sets the input: the carried-over bytes, followed by the bytes just read.
  void begin_bytes(const char* begin, const char* end) {
    cursor_ = begin;
    end_ = end;
  }
  [[gnu::always_inline]] ReadResult next_piece(ReplyPiece& piece) {
    if (scanned_ == 0 && cursor_ != end_ && !in_large_) [[likely]] {
      size_t size = 0;
      if (speaks_resp()) {
        size = wire::whole_plain_reply(cursor_, end_);
      } else if (flavor_ == Flavor::kMemcachedText) {
        size = wire::whole_plain_text_reply(cursor_, end_);
      }
      if (size != 0) [[likely]] {
        piece = {.bytes = cursor_, .size = size, .first = true, .last = true, .is_plain = true};
        cursor_ += size;
        is_push_ = false;
        return ReadResult::kPiece;
      }
    }
    return scan_piece(piece);
  }
  /// Returns the bytes that next_piece() has not given out yet.
  std::string_view unread() const { return {cursor_, static_cast<size_t>(end_ - cursor_)}; }
  /// Replaces the unread bytes. A reply starts at the first of `bytes`.
  /// REQUIRES: !in_large_reply().
  void read_from(std::string_view bytes) {
    begin_bytes(bytes.data(), bytes.data() + bytes.size());
    reset_scanner();
    scanned_ = 0;
  }
  /// Carries the unread bytes over to the next read, and frees the answered requests.
  void end_bytes(base::ChunkPool& pool) {
    carry.keep(cursor_, static_cast<size_t>(end_ - cursor_));
    const uint64_t front = front_begin();
    if (front > requests_.kept()) requests_.release(pool, front);
  }
  /// Returns the offset of the front request's first byte.
  uint64_t front_begin() const {
    return std::max(requests_.kept(), std::min(answered_, requests_.sent()));
  }
  /// Returns true between the first and the last piece of a reply.
  bool in_large_reply() const { return in_large_; }
  /// Returns the size of the current large reply if its first line states the size, else SIZE_MAX.
  size_t announced() const { return announced_; }
  /// Returns true if the last piece belongs to a RESP3 push, which answers no request.
  bool piece_is_push() const { return is_push_; }
  /// Returns true if a part of the front reply was passed to its client.
  bool partly_delivered() const { return partly_delivered_; }
  /// Returns when a piece of a large reply on a lent link last arrived or was read by the client. A
  /// stall is measured from this time.
  base::Instant progress() const { return progress_; }
  void note_progress(base::Instant now) { progress_ = now; }
  void mark_partly_delivered() { partly_delivered_ = true; }

  /// Returns when the server last sent bytes on this connection, or when reading resumed.
  base::Instant heard() const { return heard_; }
  void note_heard(base::Instant now) { heard_ = now; }
  /// Returns the time since which the server owes a reply and has sent nothing. Returns kNever if
  /// no reply is owed or the link is not read. The time is in the future while a command may block.
  base::Instant silent_since() const {
    if (pendings_.empty() || !wants_reading) return base::kNever;
    return std::max(pendings_.front().arrival, heard_);
  }
  /// Returns true if a request was answered on this connection.
  bool has_answered() const { return answered_ != 0; }

  /// Returns the Redis database of the last queued request, or kOpenDatabase until the server has
  /// confirmed that the database exists.
  uint16_t database() const { return database_; }
  void set_database(uint16_t database) { database_ = database; }

  /// Returns the Redis server's CLIENT ID for this connection, or 0 if it is unknown.
  uint64_t client_id() const { return client_id_; }
  void set_client_id(uint64_t id) { client_id_ = id; }

  base::SlabId owner{};  ///< the session that a lent link is lent to, if any
  FenceState fences;

 private:
  struct Scan {
    size_t consumed;
    bool done;
    bool broken;
    size_t missing;  // bytes that the incomplete bulk, block or body still needs
  };
  ReadResult scan_piece(ReplyPiece& piece);
  Scan scan(const char* begin, const char* end);
  static Scan scan_line(const char* begin, const char* end);
  void reset_scanner();
  std::string_view copy_front_request(base::ChunkPool& pool, std::string& room);
  size_t announced_by(const char* first_line, size_t seen_and_missing) const;

  const uint32_t backend_;
  const Flavor flavor_;
  const LinkKind kind_;
  LinkState state_ = LinkState::kClosed;
  bool in_large_ = false;
  bool is_push_ = false;
  bool partly_delivered_ = false;
  bool follows_ = false;
  bool expects_lines_ = false;
  uint16_t database_ = 0;
  uint32_t greeting_replies_left_ = 0;
  uint32_t popped_ = 0;
  uint64_t opening_ = 0;
  uint64_t client_id_ = 0;
  base::Instant since_{};
  base::Instant progress_{};
  base::Instant heard_{};
  base::Instant not_before_{};

  RequestQueue requests_;
  base::RingBuffer<Pending> pendings_;
  base::ByteChain greeting_;

  // The flavor selects one of these scanners.
  wire::ReplyScanner resp_;
  wire::TextReplyScanner text_;
  wire::BinaryReplyScanner binary_;
  uint64_t answered_ = 0;  // offset behind the last request that was popped
  size_t announced_ = 0;
  size_t scanned_ = 0;  // bytes at cursor_ that the scanner has seen already
  const char* cursor_ = nullptr;
  const char* end_ = nullptr;
};

}  // namespace quorate::link
