#include "proxy/relay/shards/waiting_replies.h"

#include <algorithm>
#include <utility>

#include "consensus/base/release.h"

namespace quorate::relay {

using link::Link;
using link::Pending;
using link::PendingKind;
using link::ReplyPiece;

namespace {

/// The room of so many entries is kept for the next burst.
constexpr uint32_t kKeptWaitingEntries = 4096;

}  // namespace

bool has_pending_write(const Link& link) {
  for (uint32_t i = 0; i < link.pendings().size(); ++i) {
    if (link.pendings()[i].is_write) return true;
  }
  return false;
}

void WaitingReplies::set_primary(link::Backend& primary, size_t max_bytes) {
  primary_ = &primary;
  max_bytes_ = max_bytes;
  update_back_pressure();
}

// --- holding ---

void WaitingReplies::hold(Link& link, Session& session, const ReplyPiece& piece, Round round) {
  if (link.is_lent() && needs_gate(link, session, piece)) {
    add(link, piece, {}, round).gated = &link;
    link.gated_reply.append(core_.chunks, piece.view());
    link.redis.gated_round = round;
    // A pop that has timed out has taken nothing, so the loss of its reply leaves no doubt.
    Pending& pending = link.pendings().front();
    const bool is_nil = piece.view() == "*-1\r\n" || piece.view() == "_\r\n";
    if (pending.is_blocking && piece.first && is_nil && !link.sync.ran_unknown)
      pending.is_write = false;
    link.is_gated = true;
    link.wants_reading = false;
    core_.turn.attend(link);
  } else {
    take_off_link(link, session, piece, round);
    if (link.state() != link::LinkState::kClosed) core_.delivery.finish_request(link);
  }
  if (cost_ > max_bytes_) [[unlikely]]
    update_back_pressure();
}

bool WaitingReplies::needs_gate(const Link& link, const Session& session,
                                const ReplyPiece& piece) const {
  const Pending& pending = link.pendings().front();
  return !piece.whole() || pending.is_blocking || pending.is_upload ||
         !core_.joins.is_command(pending) || session.tracking != nullptr ||
         session.joined_bytes + session.held_bytes() > limits::kOutputHighWater ||
         cost_ + (pending.end - link.front_begin()) > max_bytes_;
}

void WaitingReplies::take_off_link(Link& link, Session& session, const ReplyPiece& piece,
                                   Round round) {
  Pending& pending = link.pendings().front();
  const bool is_fragment = pending.kind != PendingKind::kClient;
  if (!is_fragment && core_.delivery.diverts(link, pending, session, piece)) return;
  if (overflows(piece.size)) [[unlikely]] {
    core_.clients.report_limit(session, link::ClientLimit::kMaxMemory,
                               "a command failed: there was no room for its reply to wait");
    core_.closer.cancel_partial_reply(link);
    return core_.closer.end_request(
        *primary_, pending, pending.is_write ? RequestEnd::kUnknown : RequestEnd::kNotExecuted);
  }
  if (is_fragment) {
    core_.joins.on_reply(link, pending,
                         {.bytes = piece.bytes, .size = piece.size, .first = piece.first});
  }
  // An error is kept even if the client wants no reply, so that the failure is counted.
  const bool is_error = piece.whole() && link::may_be_error(link.flavor(), piece.view());
  const bool is_kept = !is_fragment && (pending.shape != kSilent || is_error);
  Entry& entry = add(link, piece, is_kept ? piece.view() : std::string_view(), round);
  const uint64_t begin = link.front_begin();
  const bool is_whole = !pending.is_upload && begin >= link.redis.whole_from && begin < pending.end;
  if (is_whole && !overflows(pending.end - begin)) {
    entry.request_size = static_cast<size_t>(pending.end - begin);
    if (const auto request = link.requests().in_first_chunk(begin, pending.end); !request.empty()) {
      bytes_.append(core_.chunks, request);
    } else {
      link.requests().release(core_.chunks, begin);  // the next requests lie in the first chunk
      link.requests().copy_range(core_.chunks, begin, pending.end, bytes_);
    }
    entry.cost += entry.request_size;
    cost_ += entry.request_size;
  }
  session.joined_bytes += entry.reply_size;
  if (is_kept) core_.output.check_joined(session, 0);
}

WaitingReplies::Entry& WaitingReplies::add(Link& link, const ReplyPiece& piece,
                                           std::string_view reply, Round round) {
  bytes_.append(core_.chunks, reply);
  ++primary_->counters.waiting_replies;
  const size_t cost = sizeof(Entry) + piece.size;
  cost_ += cost;
  const Pending& pending = link.pendings().front();
  const base::Instant deadline = pending.is_blocking
                                     ? core_.turn.now() + primary_->limits().wait_limit()
                                     : core_.backends.deadline_of(pending, link);
  return entries_.push_back(
      {.pending = pending,
       .place = {link.opening(), link.front_position(), link.redis.last_marker, round},
       .since = core_.turn.now(),
       .deadline = deadline,
       .gated = nullptr,
       .reply_size = reply.size(),
       .request_size = 0,
       .cost = cost,
       .is_whole = piece.first,
       .is_plain = piece.is_plain,
       .is_bound = HeldRequests::is_bound(link, pending)});
}

bool WaitingReplies::overflows(size_t size) const {
  // The commands that were in flight at the bound still bring their replies. The window of each
  // client limits the small ones.
  if (cost_ <= max_bytes_ || size <= limits::kKiB) return false;
  return cost_ > 2 * limits::kWaitingReplyBytes || core_.memory.is_tight();
}

void WaitingReplies::update_back_pressure() {
  const bool was_backed_up = primary_->is_backed_up();
  const bool is_backed_up = cost_ > (was_backed_up ? max_bytes_ / 2 : max_bytes_);
  primary_->set_backed_up(is_backed_up);
  if (was_backed_up && !is_backed_up) core_.links.wake_queue_waiters(*primary_);
}

// --- releasing ---

WaitingReplies::Entry WaitingReplies::take(bool is_acked) {
  const Entry entry = entries_.front();
  entries_.pop_front();
  --primary_->counters.waiting_replies;
  cost_ -= entry.cost;
  const Pending& pending = entry.pending;
  Session* session = entry.reply_size != 0 ? core_.clients.find_live(pending.owner)
                                           : core_.joins.session_of(pending);
  if (session == nullptr) return entry;
  session->joined_bytes -= entry.reply_size;
  if (!is_acked || (core_.tracer.is_due(*session) && core_.tracer.may_be_logged(*session, pending)))
      [[unlikely]] {
    core_.tracer.recover(*session, pending, bytes_, entry.reply_size, entry.request_size);
    core_.tracer.on_awaited_acks(*session, *core_.joins.slot_of(pending), primary_->number(),
                                 pending.arrival, entry.since);
  }
  return entry;
}

std::string_view WaitingReplies::front_bytes(const base::ByteChain& chain, size_t size) {
  if (size == 0) return {};
  const base::Chunk& first = *chain.head();
  if (size <= first.size()) return {first.data() + first.begin, size};
  scratch_.resize(size);
  chain.copy_out(0, size, scratch_.data());
  return scratch_;
}

[[gnu::always_inline]] inline void WaitingReplies::release_front(bool has_copies) {
  const Entry entry = take(true);
  if (entry.gated != nullptr) {
    open_gate(entry, has_copies);
  } else {
    core_.delivery.complete(entry.pending, front_bytes(bytes_, entry.reply_size), entry.is_whole);
  }
  bytes_.consume(core_.chunks, entry.reply_size + entry.request_size);
}

void WaitingReplies::release(Round round) {
  if (empty() || entries_.front().place.round > round) return;
  core_.turn.allow_borrowing(false);  // the bytes are freed before the io layer could write them
  do {
    release_front(true);
  } while (!empty() && entries_.front().place.round <= round);
  if (scratch_.capacity() > 2 * limits::kReadBytes) base::release(scratch_);
  entries_.trim(kKeptWaitingEntries);
  update_back_pressure();
}

void WaitingReplies::release_reads(Round round, InDoubtRequests& writes) {
  if (empty()) return;
  core_.turn.allow_borrowing(false);
  while (!empty()) {
    if (front_needs_copies()) {
      move_front(writes, false, core_.turn.now() + primary_->limits().wait_limit());
    } else if (entries_.front().place.round <= round) {
      release_front(false);
    } else {
      break;
    }
  }
  update_back_pressure();
}

bool WaitingReplies::front_needs_copies() {
  const Entry& entry = entries_.front();
  if (!entry.pending.is_write || entry.pending.needs_no_acks) return false;
  std::string request;
  if (Link* link = entry.gated) {
    const bool is_kept =
        link->opening() == entry.place.connection && link->is_gated && !entry.pending.is_upload &&
        link->front_begin() >= link->redis.whole_from &&
        link->front_begin() >= link->requests().kept() && link->front_begin() < entry.pending.end;
    if (is_kept) core_.requests.copy_front(*link, entry.pending, request);
  } else if (entry.request_size != 0) {
    request.resize(entry.request_size);
    bytes_.copy_out(entry.reply_size, request.size(), request.data());
  }
  return request.empty() || core_.dialects.of(link::Flavor::kResp2)
                                .needs_copies(*core_.pools[primary_->pool()].plan, request);
}

void WaitingReplies::open_gate(const Entry& entry, bool has_copies) {
  Link& link = *entry.gated;
  if (link.opening() != entry.place.connection || !link.is_gated)
    return;  // its loss has ended the request
  link.is_gated = false;
  link.wants_reading = true;
  link.redis.is_carry_acked = has_copies || !has_pending_write(link);
  link.times.last_received = link.times.progress = core_.turn.now();
  core_.turn.attend(link);
  base::ByteChain bytes = std::move(link.gated_reply);
  const std::string_view reply = front_bytes(bytes, bytes.size());
  core_.delivery.deliver(link, {.bytes = reply.data(),
                                .size = reply.size(),
                                .first = entry.is_whole,
                                .last = true,
                                .is_plain = entry.is_plain});
  bytes.clear(core_.chunks);
  if (!link.pendings().empty()) core_.turn.wake_in(primary_->first_check());
  if (link.carry.empty()) return;
  core_.backends.resume_later(link);
  core_.turn.set_ready_work(true);
}

// --- ending without a reply ---

void WaitingReplies::move_to(InDoubtRequests& requests) {
  while (!empty()) move_front(requests, false);
  entries_.trim(kKeptWaitingEntries);
  update_back_pressure();
}

void WaitingReplies::lose() {
  if (empty()) return;
  InDoubtRequests lost(core_);
  move_to(lost);
  lost.give_up(*primary_);
}

void WaitingReplies::expire(base::Duration grace) {
  InDoubtRequests overdue(core_);
  while (!empty() && deadline() + grace <= core_.turn.now()) move_front(overdue, true);
  overdue.expire(*primary_);
  update_back_pressure();
}

void WaitingReplies::move_front(InDoubtRequests& requests, bool is_timed_out,
                                base::Instant latest) {
  const Entry entry = take(false);
  if (entry.gated != nullptr) {
    if (entry.gated->opening() != entry.place.connection || !entry.gated->is_gated) return;
    entry.gated->pendings().front().is_timed_out = is_timed_out;  // so that nobody asks again
    return core_.closer.give_up(*entry.gated);
  }
  const bool has_deadline =
      is_timed_out || primary_->limits().request_timeout > base::Duration::zero();
  InDoubtRequest request{.pending = entry.pending,
                         .place = entry.place,
                         .deadline = has_deadline ? std::min(entry.deadline, latest) : latest,
                         .reply = std::string(front_bytes(bytes_, entry.reply_size)),
                         .is_whole = entry.is_whole,
                         .is_bound = entry.is_bound};
  if (entry.request_size != 0)
    bytes_.append_range_to(core_.chunks, entry.reply_size, entry.request_size, request.bytes);
  bytes_.consume(core_.chunks, entry.reply_size + entry.request_size);
  requests.add(std::move(request));
}

}  // namespace quorate::relay
