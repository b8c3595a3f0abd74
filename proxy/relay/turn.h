// Turn: the time of one turn of a worker's event loop, and the work that the turn leaves for the io
// layer: links to open, sockets to write, messages for other threads, and the next deadline.
//
// The relay only adds to these lists. The io layer empties them at the end of the turn, so that
// each socket is written once.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/link/link.h"
#include "proxy/quorum/output.h"
#include "proxy/relay/shared/forward.h"
#include "proxy/relay/shared/link_event.h"
#include "proxy/relay/shared/remote_invalidation.h"
#include "proxy/session/session.h"

namespace quorate::relay {

using session::Session;
using session::Wait;

/// A large piece that goes from the read buffer straight to a socket, without a copy. Either
/// `session` or `link` is set. The io layer writes the piece right after the read event, behind the
/// target's unsent bytes, and then calls Clients::keep_rest().
struct BorrowedBytes {
  Session* session = nullptr;
  link::Link* link = nullptr;
  const char* bytes = nullptr;
  size_t size = 0;
};

/// A client's question that every worker has to answer, such as CLIENT LIST.
struct Gathering {
  base::SlabId session;
  uint32_t slot;  ///< the reply slot for the combined answers
  session::ClientQuestion question;
};

/// A change that a pool's coordinator requests from the Raft group.
struct PoolSlotRequest {
  cluster::PoolSerial pool{};
  quorum::Output::SlotRequest slot_request;
};

/// A client has run into a configured limit. The control thread writes the report to the log.
struct LimitReport {
  std::string pool;
  std::string client;       ///< the client's address
  std::string_view limit;   ///< the key of quorate.toml; a literal
  std::string_view effect;  ///< the consequence for the client; a literal
  size_t held_bytes = 0;    ///< the memory that the proxy held for the client
};

class Turn {
 public:
  void set_now(base::Instant now) { now_ = now; }
  base::Instant now() const { return now_; }
  void set_wall_time(base::WallTime wall) { wall_time_ = wall; }
  base::WallTime wall_time() const { return wall_time_; }

  /// Requests a call of Relay::on_time() at `deadline` or earlier. Each on_time() clears all
  /// deadlines, so a part must repeat the deadlines that it still needs.
  void wake_at(base::Instant deadline) {
    if (deadline < next_deadline_) next_deadline_ = deadline;
  }
  /// Calls wake_at() for `duration` from now. Does nothing if `duration` is not positive.
  void wake_in(base::Duration duration) {
    if (duration > base::Duration::zero()) wake_at(now_ + duration);
  }
  base::Instant next_deadline() const { return next_deadline_; }
  void clear_deadline() { next_deadline_ = base::kNever; }

  /// Makes the io layer check the socket at the end of the turn: write, close, or change reading.
  void attend(Session& session) {
    if (session.listed) return;
    session.listed = true;
    attention_sessions.push_back(session.id);
  }
  void attend(link::Link& link) {
    if (link.listed) return;
    link.listed = true;
    attention_links.push_back(&link);
  }

  /// Returns true if a session, a link or a receiver has work to do after the current event.
  bool has_ready_work() const { return has_ready_work_; }
  void set_ready_work(bool has_work) { has_ready_work_ = has_work; }

  /// `is_allowed` means that the current input stays valid until the io layer takes borrowed().
  void allow_borrowing(bool is_allowed) { may_borrow_ = is_allowed; }
  /// Returns true if `size` bytes of the current input should be borrowed instead of copied.
  bool may_borrow(size_t size) const { return may_borrow_ && size >= kSmallestBorrowed; }
  /// REQUIRES: no bytes are borrowed.
  void borrow(const BorrowedBytes& bytes) { borrowed_ = bytes; }
  bool has_borrowed() const { return borrowed_.bytes != nullptr; }
  const BorrowedBytes& borrowed() const { return borrowed_; }
  BorrowedBytes take_borrowed() { return std::exchange(borrowed_, {}); }
  /// Copies bytes that are borrowed for `link` to its queue, so that more bytes can follow them.
  [[gnu::always_inline]] void copy_borrowed(link::Link& link, base::ChunkPool& chunks) {
    if (borrowed_.link == &link) [[unlikely]]
      queue_rest(take_borrowed(), 0, chunks);
  }
  /// Queues the bytes of an upload behind the first `taken`, which the socket has taken.
  [[gnu::noinline]] void queue_rest(const BorrowedBytes& upload, size_t taken,
                                    base::ChunkPool& chunks) {
    upload.link->requests().skip(taken);
    if (taken == upload.size) return;
    upload.link->requests().append(chunks, upload.bytes + taken, upload.size - taken);
    attend(*upload.link);
  }

  /// Returns false if `events` is full. Further events of this turn are dropped.
  bool has_room_for_event() const { return events.size() < kMaxEvents; }

  std::vector<link::Link*> links_to_open;
  std::vector<link::Link*> attention_links;
  base::RingBuffer<base::SlabId> attention_sessions;
  std::vector<LinkEvent> events;                  ///< for the control thread
  std::vector<LimitReport> limit_reports;         ///< for the log; taken after Relay::on_time()
  std::vector<Gathering> gatherings;              ///< for all workers
  std::vector<RemoteInvalidation> invalidations;  ///< for other workers
  std::vector<Forward> forwards;                  ///< for other workers and proxies
  std::vector<PoolSlotRequest> slot_requests;     ///< for the Raft group
  bool wants_others_to_measure = false;           ///< other workers may have clients to shed
  base::Instant stands_still_until{};  ///< the worker must do nothing while the others shed

 private:
  /// A smaller piece is cheaper to copy than to write by itself.
  static constexpr size_t kSmallestBorrowed = 8 * limits::kKiB;
  static constexpr size_t kMaxEvents = 1024;

  base::Instant now_{};
  base::WallTime wall_time_{};
  base::Instant next_deadline_ = base::kNever;
  BorrowedBytes borrowed_;
  bool may_borrow_ = false;
  bool has_ready_work_ = false;
};

}  // namespace quorate::relay
