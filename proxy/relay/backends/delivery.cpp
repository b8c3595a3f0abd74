#include "proxy/relay/backends/delivery.h"

#include <memory>
#include <utility>

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::Pending;
using link::PendingKind;
using link::ReplyPiece;

void Delivery::deliver(Link& link, const ReplyPiece& piece) {
  Pending& pending = link.pendings().front();
  switch (pending.kind) {
    case PendingKind::kClient: to_client(link, pending, piece); break;
    case PendingKind::kReceiver: receivers_[pending.receiver].on_reply(link, pending, piece); break;
    case PendingKind::kDiscard: break;
  }
  if (piece.last && link.state() != LinkState::kClosed) finish_request(link);
}

bool Delivery::diverts(Link& link, const Pending& pending, Session& session,
                       const ReplyPiece& piece) {
  SyncMarkers::note_answered(link, pending.owner);
  if (!piece.whole()) return false;
  if (session.bulky > 0 && postpone_whole(link, pending, session, piece.size)) return true;
  return may_repeat(pending.shape) &&
         dialects_.of(session).repeat(session, link, pending, piece.view());
}

bool Delivery::may_answer_later(const Link& link, const ReplyPiece& piece) {
  const Pending& pending = link.pendings().front();
  if (!piece.whole() || pending.kind != PendingKind::kClient || !pending.is_write) return false;
  const Session* session = clients_.find_live(pending.owner);
  return session != nullptr && !session->uploads_to(link);
}

void Delivery::take_off(Link& link) {
  const Pending& pending = link.pendings().front();
  Session& session = *clients_.find_live(pending.owner);
  SyncMarkers::note_answered(link, pending.owner);
  Tracer& tracer = output_.tracer();
  if (tracer.is_due(session) && tracer.may_be_logged(session, pending))
    tracer.recover_front(session, link);
  finish_request(link);
}

void Delivery::answer_later(Pending& pending, std::string& reply) {
  if (Session* session = clients_.find_live(pending.owner))
    fill_shaped(*session, pending, {reply.data(), reply.size(), true, true});
}

void Delivery::complete(const Pending& pending, std::string_view piece, bool is_whole) {
  if (pending.kind != PendingKind::kClient)
    return joins_.answer_fragment(pending.owner, pending.slot, piece);
  Session* session = clients_.find_live(pending.owner);
  if (session == nullptr) return;
  if (is_whole) meter_.judge(*session, pending.slot, piece, pending.runs_script);
  if (is_whole && pending.shape == kPop)
    piece = dialects_.of(*session).reply_of_pop(*session, piece);
  output_.fill_slot(*session, pending.slot, piece.data(),
                    pending.shape == kSilent ? 0 : piece.size(), true);
}

void Delivery::retry_postponed(Session& session) {
  session::PostponedReads& reads = *session.postponed;
  if (session.is_output_full()) return clients_.decide_on_reading(session);
  if (!session.slots.is_head(reads.first_slot())) return;
  for (uint32_t left = session.pacing.window(); left > 0 && !reads.empty(); --left) {
    session::PostponedReads::Read read = reads.take_first();
    Backend& from = primaries_.primary_of(backends_[read.backend]);
    const bool is_outdated = read.fence != backends_.migration_of(from).fence;
    if (primaries_.holds_commands(from) || from.is_paused() || is_outdated) {
      held_.hold_unexecuted(from, read.pending, read.request, is_outdated);
      continue;
    }
    if (links_.waits_for_user(session, from, read.flavor)) return reads.add(std::move(read));
    Link* link = from.available() ? links_.open_main(session, from, read.flavor) : nullptr;
    if (link == nullptr) {
      closer_.end_request(from, read.pending, RequestEnd::kNotExecuted);
      continue;
    }
    if (link->speaks_resp()) {
      requests_.select_database(*link, read.pending.detail);
    }
    read.pending.arrival = turn_.now();
    requests_.forward_again(*link, read.pending, read.request);
    ++from.counters.retried;
  }
  if (reads.empty()) session.postponed.reset();
}

void Delivery::deliver_large(Link& link, Pending& pending, Session& session,
                             const ReplyPiece& piece) {
  if (piece.first) {
    output_.tracer().recover_front(session, link);
    note_large_reply(
        link, session,
        link.framer.announced() != SIZE_MAX ? link.framer.announced() : limits::kHeldReplyBytes);
    const bool is_too_large = link.framer.announced() > limits::kHeldReplyBytes;
    if (!link.is_lent() && ((is_too_large && links_.retry_on_side(link, pending, session)) ||
                            postpone(link, pending, session))) {
      pending.kind = PendingKind::kDiscard;
      return;
    }
    meter_.judge(session, pending.slot, piece.view(), pending.runs_script);
  }
  if (is_hidden(session, pending, piece)) {
    if (piece.last) output_.fill_slot(session, pending.slot, nullptr, 0, true);
    return;
  }
  if (piece.first && pending.shape == kPop) {
    const std::string_view first = dialects_.of(session).reply_of_pop(session, piece.view());
    link.mark_partly_delivered();
    return output_.fill_slot(session, pending.slot, first.data(), first.size(), false);
  }
  output_.stream(link, session, pending.slot, piece.view(), piece.last);
}

void Delivery::fill_shaped(Session& session, Pending& pending, const ReplyPiece& piece) {
  if (pending.shape == kPop) return complete(pending, piece.view(), true);
  const bool is_silent = is_hidden(session, pending, piece);
  meter_.judge(session, pending.slot, piece.view(), pending.runs_script);
  output_.fill_slot(session, pending.slot, piece.bytes, is_silent ? 0 : piece.size, true);
}

bool Delivery::is_hidden(Session& session, Pending& pending, const ReplyPiece& piece) {
  if (pending.shape < kOwnShapes) return pending.shape == kSilent;
  if (!piece.first) return false;
  // The bytes are in the worker's read buffer or in a carry, so they may be changed.
  const bool seen =
      dialects_.of(session).shape(pending, const_cast<char*>(piece.bytes), piece.size);
  if (!seen) pending.shape = kSilent;
  return !seen;
}

bool Delivery::postpone(Link& link, const Pending& pending, Session& session) {
  const size_t max =
      session.pacing.high_water() + pools_[session.pool].plan->limits.max_client_output / 4;
  if (session.output.size() + session.slots.held_bytes() + session.joined_bytes <= max)
    return false;
  if (pending.is_write || pending.is_retry || session.has_write_after(pending.slot)) return false;
  if (session.is_blocked() || session.wait == Wait::kQuestion || session.wait == Wait::kLogin) {
    return false;
  }
  // During an upload, the wait would deadlock: a waiting session does not read the upload's rest.
  if (session.large != nullptr && session.large->link != nullptr) return false;
  session::PostponedReads::Read read{.pending = pending,
                                     .backend = link.backend(),
                                     .flavor = link.flavor(),
                                     .request = {},
                                     .fence = {}};
  if (!backends_.is_outdated(link)) read.fence = link.redis.fence;
  output_.tracer().recover_front(session, link);
  requests_.copy_front(link, pending, read.request);
  if (session.postponed == nullptr) session.postponed = std::make_unique<session::PostponedReads>();
  session.postponed->add(std::move(read));
  session.hold_later_commands(Wait::kAnswered);  // no later command may overtake the read
  output_.pace(session);
  return true;
}

bool Delivery::postpone_whole(Link& link, const Pending& pending, Session& session, size_t size) {
  if (size <= limits::kReadBytes / 2) --session.bulky;
  links_.note_reply_size(link, size);
  // One read from the socket may contain a whole large reply.
  return size > limits::kReadBytes && !link.is_lent() && postpone(link, pending, session);
}

void Delivery::note_large_reply(Link& link, Session& session, uint64_t size) {
  links_.note_reply_size(link, size);
  session.bulky = kBulkyFor;
  output_.note_large_value(session, size);
}

}  // namespace quorate::relay
