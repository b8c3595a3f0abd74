// ReplyGuard: keeps one client from getting another's reply when a server sends too many or too
// few. Replies are matched to requests only by their order, so fences (backends/link/fence.h) check
// that order.
//
// - A command of an unknown form (backends/wire/known_forms.h) is sent between two fences. The
//   bytes between their replies are held. If they are not one reply, only this command fails.
// - Requests of a replicated pool are treated in the same way, in batches.
// - A lent link gets a fence between two clients. Replies before it are dropped.
// - Replies to all other commands pass at once. A fence follows within 100 ms, also if the link is
//   idle by then. A wrong fence, type, key or opaque, or a reply that nobody waits for, closes the
//   link and the clients that were answered on it since the last right fence.
//
// Pure. Called by the relay and its dialects.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backends/link/link.h"
#include "backends/wire/known_forms.h"
#include "consensus/base/random.h"
#include "consensus/base/time.h"

namespace quorate::relay {

class Relay;

class ReplyGuard {
 public:
  ReplyGuard(Relay& relay, uint64_t seed) : relay_(relay), random_(seed) {}

  /// Puts the requests that are queued on `link` during its life between fences, if `is_needed`.
  /// A lent link gets no fences, as it has only one client.
  class Fenced {
   public:
    Fenced(ReplyGuard& guard, link::Link& link, bool is_needed)
        : guard_(guard), link_(is_needed ? &link : nullptr) {
      if (link_ != nullptr) guard_.add_fence(*link_, link::FencePurpose::kCheck);
    }
    ~Fenced() {
      if (link_ != nullptr) guard_.add_fence(*link_, link::FencePurpose::kCommand);
    }
    Fenced(const Fenced&) = delete;
    Fenced& operator=(const Fenced&) = delete;

   private:
    ReplyGuard& guard_;
    link::Link* link_;
  };

  /// Queues a fence behind the requests of a shared link, unless one is there. kCommand and kBatch
  /// hold the replies to all requests since the last fence.
  void add_fence(link::Link& link, link::FencePurpose purpose);
  /// The owner of `lent` gives it back. The fence leaves with the next client's first request, or
  /// when the interval is over.
  void on_given_back(link::Link& lent);

  void on_sent(const link::Link& link) {
    if (!is_timed_) [[unlikely]]
      start_interval_for(link);
  }
  void on_time();

  /// Link::next_piece() for a link with fences in flight: takes their replies out, and holds what
  /// waits for them. Returns kBroken also if it has closed the link.
  link::ReadResult next_piece(link::Link& link, link::ReplyPiece& piece);

  /// Returns false if `piece` cannot belong to the reply to the link's first Pending. Removes a
  /// meta flag that was asked for only for this check.
  [[gnu::always_inline]] bool accepts(link::Link& link, link::ReplyPiece& piece) {
    if (!link.speaks_resp()) return !piece.first || accepts_memcached(link, piece);
    const wire::ReplyTypes type = wire::kReplyTypeOf[static_cast<unsigned char>(*piece.bytes)];
    return (type & link.pendings().front().wrong_types) == 0 || !piece.first;
  }
  /// The session `client`, which must exist, gets a reply that came on `link`.
  [[gnu::always_inline]] static void note_answered(link::Link& link, base::SlabId client) {
    if (!link.fences.answered.contains(client) && !link.is_lent()) [[unlikely]]
      link.fences.answered.add(client);
  }
  /// Closes the link, and the clients that may have got wrong replies on it. `why` is for the log.
  void close_out_of_step(link::Link& link, std::string_view why);

 private:
  enum class Outcome : uint8_t { kGoOn, kWait, kClosed };

  link::Fence& queue_fence(link::Link& link, link::FencePurpose purpose, link::FenceForm form);
  link::FenceForm form_for(const link::Link& link, link::FencePurpose purpose) const;
  void start_interval_for(const link::Link& link);
  void start_interval();
  bool accepts_memcached(link::Link& link, link::ReplyPiece& piece);
  Outcome on_fence_reply(link::Link& link, const link::ReplyPiece& piece);
  uint32_t close_client(base::SlabId id);
  void report(const link::Link& link, std::string_view why, uint32_t closed_clients);

  // Held replies (reply_guard_holding.cpp).
  Outcome hold(link::Link& link);
  size_t find_reply(const link::Link& link, const link::Fence& fence, std::string_view bytes,
                    size_t searched);
  void read_held_again(link::Link& link, link::HeldReplies& held);
  Outcome release(link::Link& link, size_t size, bool is_cut);
  Outcome release_up_to_probe(link::Link& link, link::HeldReplies& held, const link::Fence& probe,
                              size_t size);
  void note_large_reply(const link::Link& link, size_t size);
  Outcome limit_held(link::Link& link, link::HeldReplies& held);

  Relay& relay_;
  base::Random random_;
  bool is_timed_ = false;  // an interval runs, until due_
  base::Instant due_{};
  std::string scratch_;
  std::string released_;  // bytes that were held, while a link reads them
};

}  // namespace quorate::relay
