// WaitingReplies: the replies of one shard that have arrived and wait for their round
// (ack_tracker.h). They leave in the order of their arrival.
//
// The request leaves its link, so that the replies behind it are read. The queue keeps the reply,
// and also the request, which a failover may send again. A fragment of a split command goes to its
// join, and only its completion waits.
//
// A lent link is *gated* instead if it must not be read further: for a large reply, a slow client
// or invalidations. It keeps the request and the reply. When the gate opens, the round also covers
// the replies that the link had received by then. Below min_copies, it does so only if none of them
// can be that of a write.
//
// Only the last piece of a large reply waits. The bytes of a client's replies count towards its
// max_client_output. Above the queue's own bound, the primary takes no new commands.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "consensus/base/byte_chain.h"
#include "consensus/base/ring_buffer.h"
#include "proxy/relay/core.h"
#include "proxy/relay/shards/ack_tracker.h"
#include "proxy/relay/shards/in_doubt_requests.h"

namespace quorate::relay {

/// Returns true if a write on the link still lacks its reply.
bool has_pending_write(const link::Link& link);

class WaitingReplies {
 public:
  using Round = AckTracker::Round;

  explicit WaitingReplies(Core& core) : core_(core) {}
  ~WaitingReplies() { bytes_.clear(core_.chunks); }
  WaitingReplies(const WaitingReplies&) = delete;
  WaitingReplies& operator=(const WaitingReplies&) = delete;

  /// Sets the server whose replies wait, and the queue's bound. REQUIRES: the queue is empty if the
  /// server changes.
  void set_primary(link::Backend& primary, size_t max_bytes);

  /// Takes the last piece of the reply to the link's oldest request, whose client is `session`.
  void hold(link::Link& link, Session& session, const link::ReplyPiece& piece, Round round);
  /// Delivers the replies of all rounds up to `round`.
  void release(Round round);
  /// The same below min_copies: the writes move to `writes`, so that no read waits behind them.
  void release_reads(Round round, InDoubtRequests& writes);
  /// Moves all replies to `requests`, and closes the gated links.
  void move_to(InDoubtRequests& requests);
  /// Ends all replies as if their link had been lost.
  void lose();
  /// Ends the replies whose deadline() is more than `grace` ago, as a timeout.
  void expire(base::Duration grace);

  bool empty() const { return entries_.empty(); }
  /// Returns the memory of all waiting replies.
  size_t cost() const { return cost_; }
  /// Returns the time at which the oldest reply began to wait. REQUIRES: not empty().
  base::Instant since() const { return entries_.front().since; }
  /// Returns the time for the next expire(). REQUIRES: not empty().
  base::Instant deadline() const { return entries_.front().deadline; }

 private:
  struct Entry {
    link::Pending pending;
    RequestPlace place;
    base::Instant since;
    base::Instant deadline;
    link::Link* gated;    ///< nullptr if the request has left its link
    size_t reply_size;    ///< the reply's bytes in bytes_
    size_t request_size;  ///< the request's bytes, behind the reply's; 0 if it is not kept
    size_t cost;          ///< the entry's part of cost_
    bool is_whole;        ///< no earlier piece has gone to the client's slot
    bool is_plain;
    bool is_bound;
  };

  bool needs_gate(const link::Link& link, const Session& session,
                  const link::ReplyPiece& piece) const;
  void take_off_link(link::Link& link, Session& session, const link::ReplyPiece& piece,
                     Round round);
  /// Appends an entry for the link's oldest request, and the bytes of `reply`.
  Entry& add(link::Link& link, const link::ReplyPiece& piece, std::string_view reply, Round round);
  /// Removes the oldest entry. The caller must consume its bytes.
  Entry take(bool is_acked);
  /// Returns the first `size` bytes of `chain` in one piece.
  std::string_view front_bytes(const base::ByteChain& chain, size_t size);
  /// `has_copies` is false below min_copies.
  void release_front(bool has_copies);
  /// Returns true if min_copies applies to the oldest entry.
  bool front_needs_copies();
  void open_gate(const Entry& entry, bool has_copies);
  /// Moves the oldest entry to `requests`, where it ends at `latest`; or closes its gated link.
  void move_front(InDoubtRequests& requests, bool is_timed_out,
                  base::Instant latest = base::kNever);
  /// Returns true if the queue has no room for a reply of `size` bytes.
  bool overflows(size_t size) const;
  /// Stops or resumes the primary's new commands, by the size of the queue.
  void update_back_pressure();

  Core& core_;
  link::Backend* primary_ = nullptr;
  size_t max_bytes_ = 0;
  size_t cost_ = 0;  // the memory of all entries, also of the fragments in joins
  base::RingBuffer<Entry> entries_;
  base::ByteChain bytes_;
  std::string scratch_;
};

}  // namespace quorate::relay
