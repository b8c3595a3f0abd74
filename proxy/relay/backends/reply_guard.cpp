#include "proxy/relay/backends/reply_guard.h"

#include <utility>

#include "backends/wire/memcached/memcached_match.h"
#include "consensus/base/release.h"

namespace quorate::relay {

using link::Link;
using link::SyncMarker;
using link::SyncPurpose;

namespace {

/// A client can cause a harmless mismatch with every command, so the log is rate-limited.
constexpr std::chrono::seconds kMismatchLogInterval{1};
/// A server that has refused ECHO is assumed to keep refusing for this long.
constexpr std::chrono::seconds kRefusalMemory{60};

/// After a quiet upload, a client would take such a reply for the value of its next request.
bool is_value_for_upload(Link& link, std::string_view reply) {
  const wire::TextReplyKind kind = wire::classify_text_reply(reply);
  return link.pendings().front().is_upload &&
         (kind == wire::TextReplyKind::kValues || kind == wire::TextReplyKind::kMetaValue);
}

}  // namespace

void ReplyGuard::free_released() { base::release(released_); }

// --- checking replies ---

link::ReadResult ReplyGuard::next_piece(Link& link, link::ReplyPiece& piece) {
  while (!link.sync.in_flight.empty() && link.state() != link::LinkState::kHandshake) {
    const SyncMarker& marker = link.sync.in_flight.front();
    const uint32_t replies_before = marker.position - link.popped();
    Outcome outcome = Outcome::kClosed;
    if (marker.held != 0 && marker.held == replies_before && !link.framer.in_large_reply()) {
      outcome = hold(link);
    } else {
      const link::ReadResult result = link.next_piece(piece);
      if (result != link::ReadResult::kPiece || link.framer.piece_is_push()) return result;
      if (replies_before == 0) {
        outcome = on_sync_reply(link, piece);
      } else if (link.speaks_resp() && piece.whole() && marker.is_answered_by(piece.view())) {
        close_out_of_step(link, "a reply is missing");  // memcached: see accepts()
      } else {
        return result;
      }
    }
    if (outcome == Outcome::kWait) return link::ReadResult::kMore;
    if (outcome == Outcome::kClosed) return link::ReadResult::kBroken;
  }
  return link.next_piece(piece);
}

/// Checks `piece`, which has arrived in the place of the first sync marker's reply.
ReplyGuard::Outcome ReplyGuard::on_sync_reply(Link& link, const link::ReplyPiece& piece) {
  SyncMarker& marker = link.sync.in_flight.front();
  if (piece.whole() && marker.is_answered_by(piece.view())) {
    link.sync.answered.clear();
    if (--marker.replies_left == 0) link.pop_sync_marker();
    return Outcome::kGoOn;
  }
  if (piece.whole() && wire::may_replace_earlier_replies(piece.view())) {
    closer_.give_up(link);  // the replies so far were right, so no client is closed
    return Outcome::kClosed;
  }
  const auto refusal = piece.whole() ? link::sync_refusal(piece.view()) : link::SyncRefusal::kNone;
  if (refusal != link::SyncRefusal::kNone) {
    if (refusal == link::SyncRefusal::kForGood) backends_.of(link).refuses_echo = true;
    backends_.of(link).may_refuse_echo_until = turn_.now() + kRefusalMemory;
    if (marker.follows_unknown) {  // the last client may have made this error itself
      closer_.give_up(link);
      return Outcome::kClosed;
    }
    link.pop_sync_marker();  // a refusal proves nothing, so the answered clients stay recorded
    return Outcome::kGoOn;
  }
  if (marker.purpose == SyncPurpose::kReuse && !link.pendings().empty()) {
    // The link has its next client already, whose replies come behind the sync marker's.
    const base::SlabId client = std::exchange(marker.client, {});
    if (client != base::SlabId{})
      report(link, "a reply that nobody waits for", close_client(client));
    return Outcome::kGoOn;
  }
  close_out_of_step(link, "a wrong reply to a sync marker");
  return Outcome::kClosed;
}

bool ReplyGuard::accepts_memcached(Link& link, link::ReplyPiece& piece) {
  const std::string_view request = link.front_request(chunks_, scratch_);
  // `request` is empty only on a lent link, which does not keep the bytes of an upload.
  if (link.flavor() == link::Flavor::kMemcachedBinary) {
    return request.empty() || wire::binary_reply_matches(request, piece.view());
  }
  const bool matches = request.empty()  ? !is_value_for_upload(link, piece.view())
                       : piece.is_plain ? wire::plain_text_reply_matches(request, piece.view())
                                        : wire::text_reply_matches(request, piece.view());
  if (!matches) return false;
  const auto added_flag = static_cast<char>(link.pendings().front().detail);
  if (added_flag != 0) {
    // The bytes are in the worker's read buffer or in a carry, so they may be changed.
    const size_t removed =
        wire::remove_meta_flag(const_cast<char*>(piece.bytes), piece.size, added_flag);
    piece.bytes += removed;
    piece.size -= removed;
  }
  return true;
}

// --- after a mismatch ---

void ReplyGuard::close_out_of_step(Link& link, std::string_view why) {
  uint32_t closed = 0;
  link.sync.answered.for_each([&](base::SlabId client) { closed += close_client(client); });
  if (link.is_lent()) {
    const auto& markers = link.sync.in_flight;
    closed += close_client(markers.empty() ? link.owner : markers.front().client);
  }
  report(link, why, closed);
  // A client may have caused the mismatch, and must not be able to make the backend unavailable. A
  // server that has got no client's command is at fault, and gets a backoff.
  const bool is_at_fault =
      link.requests().end() == 0 || backends_.pool_of(link).plan->distrusts_backends();
  closer_.drop(link, is_at_fault ? LinkLoss::kProtocol : LinkLoss::kUnwanted);
}

/// Returns 1 if the client was closed, and 0 if it was already gone.
uint32_t ReplyGuard::close_client(base::SlabId id) {
  Session* session = clients_.find_live(id);
  if (session == nullptr) return 0;
  clients_.kill(*session);
  return 1;
}

void ReplyGuard::report(const Link& link, std::string_view why, uint32_t closed_clients) {
  link::Backend& backend = backends_.of(link);
  ++backend.counters.reply_mismatches;
  if (closed_clients == 0 && turn_.now() < backend.next_mismatch_log) return;
  if (!turn_.has_room_for_event()) return;
  backend.next_mismatch_log = turn_.now() + kMismatchLogInterval;
  LinkEvent event{};
  event.backend = link.backend();
  event.kind = LinkEvent::Kind::kMismatch;
  event.loss = LinkLoss::kUnwanted;
  event.mismatch = why;
  event.closed_clients = closed_clients;
  turn_.events.push_back(std::move(event));
}

}  // namespace quorate::relay
