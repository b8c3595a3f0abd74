// Delivery: passes a reply to the owner of the link's oldest request, and completes the request.
//
// A large reply streams on a lent link, at the speed of its client. On a main link, other clients
// would have to wait for that client. So a large reply to a read is dropped there, and the read is
// repeated on a side link, which the session then prefers for a while. A reply whose request cannot
// be repeated is buffered. The next time, any session sends that read on a side link at once
// (backends/link/large_reads.h).
#pragma once

#include <cstdint>
#include <string>

#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/lent_links.h"
#include "proxy/relay/backends/link_closer.h"
#include "proxy/relay/backends/links.h"
#include "proxy/relay/backends/requests.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/output.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/meter.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/receiver.h"
#include "proxy/relay/shards/primaries.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct DeliveryDependencies {
  Dialects& dialects_;
  Receivers& receivers_;
  Turn& turn_;
  Pools& pools_;
  Meter& meter_;
  Backends& backends_;
  Clients& clients_;
  Output& output_;
  Requests& requests_;
  Links& links_;
  LinkCloser& closer_;
  LentLinks& lent_;
  Primaries& primaries_;
  HeldRequests& held_;
  Joins& joins_;
};

class Delivery : DeliveryDependencies {
 public:
  explicit Delivery(const DeliveryDependencies& dependencies)
      : DeliveryDependencies(dependencies) {}

  /// Delivers a piece of the reply to the link's oldest request. The last piece finishes the
  /// request.
  void deliver(link::Link& link, const link::ReplyPiece& piece);
  /// Delivers a piece to the slot of a client's request.
  void to_client(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece);
  /// Returns true if the client must not get the reply, because its request is sent again. Does all
  /// that to_client() does with a last piece, except for filling the slot.
  bool diverts(link::Link& link, const link::Pending& pending, Session& session,
               const link::ReplyPiece& piece);
  /// Delivers the last piece of the reply to a command that has left its link, after diverts().
  void complete(const link::Pending& pending, std::string_view piece, bool is_whole);
  /// Returns true if `piece` is the whole reply to a client's write, and may wait off its link.
  bool may_answer_later(const link::Link& link, const link::ReplyPiece& piece);
  /// Finishes the link's oldest request, and leaves its slot open. REQUIRES: may_answer_later().
  void take_off(link::Link& link);
  /// Fills the slot that take_off() has left open. The dialect may change `reply`.
  void answer_later(link::Pending& pending, std::string& reply);
  /// Counts the link's oldest request as answered, and removes it. The link may be closed
  /// afterwards.
  void finish_request(link::Link& link);
  /// Makes the session prefer a side link and a smaller window, after a reply of `size` bytes to
  /// the link's oldest request.
  void note_large_reply(link::Link& link, Session& session, uint64_t size);
  /// Sends one window of postponed reads, if they are next and the client has made room.
  void retry_postponed(Session& session);

 private:
  /// After a large reply, a session prefers a side link until it has had so many small replies.
  static constexpr uint8_t kBulkyFor = 16;

  void deliver_large(link::Link& link, link::Pending& pending, Session& session,
                     const link::ReplyPiece& piece);
  void fill_shaped(Session& session, link::Pending& pending, const link::ReplyPiece& piece);
  /// Returns true if the client must not see this reply. The dialect may change the first piece.
  bool is_hidden(Session& session, link::Pending& pending, const link::ReplyPiece& piece);
  /// Returns false if the reply has to be buffered. Otherwise the caller drops the reply, and the
  /// read is repeated when the client has room. The window alone shrinks too late when large
  /// replies follow many small replies.
  bool postpone(link::Link& link, const link::Pending& pending, Session& session);
  /// Like postpone(), for a whole reply of `size` bytes to a session that had large replies lately.
  bool postpone_whole(link::Link& link, const link::Pending& pending, Session& session,
                      size_t size);
};

[[gnu::always_inline]] inline void Delivery::to_client(link::Link& link, link::Pending& pending,
                                                       const link::ReplyPiece& piece) {
  Session* session = clients_.find_live(pending.owner);
  if (session == nullptr) [[unlikely]] {
    pending.kind = link::PendingKind::kDiscard;
    return;
  }
  SyncMarkers::note_answered(link, pending.owner);
  if (!piece.whole()) [[unlikely]]
    return deliver_large(link, pending, *session, piece);
  if (session->bulky > 0 && postpone_whole(link, pending, *session, piece.size)) [[unlikely]]
    return;
  if (pending.shape == kAsIs && turn_.now() < session->traces.due) [[likely]] {
    if (!piece.is_plain) meter_.judge(*session, pending.slot, piece.view(), pending.runs_script);
    return output_.fill_untraced(*session, pending.slot, piece.bytes, piece.size, true);
  }
  Tracer& tracer = output_.tracer();
  if (tracer.is_due(*session) && tracer.may_be_logged(*session, pending)) [[unlikely]]
    tracer.recover_front(*session, link);
  if (!may_repeat(pending.shape) ||
      !dialects_.of(*session).repeat(*session, link, pending, piece.view())) {
    fill_shaped(*session, pending, piece);
  }
}

[[gnu::always_inline]] inline void Delivery::finish_request(link::Link& link) {
  link::Backend& backend = backends_.of(link);
  const link::Pending& pending = link.pendings().front();
  if (!pending.is_timed_out && !pending.is_blocking) [[likely]] {
    backend.on_answer();
    ++backend.counters.replies;
    backend.counters.latency.record(turn_.now() - pending.arrival);
  } else if (pending.is_blocking) {
    ++backend.counters.replies;
  }
  --backend.counters.in_flight;
  if (link.is_lent()) [[unlikely]] {
    lent_.finish_request(link);
  } else {
    link.pop();
  }
  if (link.state() == link::LinkState::kRetiring && link.pendings().empty()) [[unlikely]] {
    closer_.give_up(link);
    return;
  }
  if (!backend.waiters.for_queue.empty() && link.pendings().size() <= limits::kPendingPerLink / 2)
      [[unlikely]] {
    links_.wake_queue_waiters(backend);
  }
}

}  // namespace quorate::relay
