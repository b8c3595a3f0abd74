#include "proxy/relay/backends/link_reader.h"

#include <cstdint>
#include <utility>

#include "backends/link/error_replies.h"
#include "backends/redis/redirection.h"
#include "backends/wire/memcached/memcached_match.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::Pending;
using link::PendingKind;
using link::ReplyPiece;

void LinkReader::read(Link& link, const char* begin, const char* end) {
  backends_[link.backend()].counters.reply_bytes +=
      static_cast<size_t>(end - begin) - link.carry.size();
  link.times.last_received = turn_.now();
  if (link.is_lent()) [[unlikely]]
    link.redis.is_carry_acked = false;
  turn_.allow_borrowing(true);
  read_replies(link, begin, end);
  turn_.allow_borrowing(false);
  if (link.redis.has_new_script) [[unlikely]]
    receivers_.notify(&Receiver::on_replies_read, link);
}

bool LinkReader::may_be_broken_by_client(const Link& link) {
  if (!link.is_lent()) return false;
  if (link.sync.may_get_anything()) return true;
  const Session* session = clients_.find_live(link.owner);
  return session != nullptr && session->dump != nullptr && session->dump->is_raw;
}

void LinkReader::resume(Link& link) {
  if (!link.wants_reading || link.carry.empty()) return;
  read_replies(link, link.carry.data(), link.carry.data() + link.carry.size());
}

[[gnu::always_inline]] inline void LinkReader::on_reply(Link& link, ReplyPiece& piece) {
  if (!guard_.accepts(link, piece)) [[unlikely]]
    return guard_.close_out_of_step(link, "a reply with the wrong type, key or opaque");
  if (!piece.is_plain) [[unlikely]] {
    judge_errors(link, piece);
    if (*piece.bytes == '-' && intercept_error(link, piece)) return;
    if (piece.whole() && wire::may_replace_earlier_replies(piece.view()) &&
        link.pendings().size() > 1) {
      return closer_.give_up(link);  // nobody knows which requests the error stands for
    }
  }
  if (link.redis.follows_redirects || link.redis.awaits_acks || link.offers_replies) [[unlikely]] {
    if (link.offers_replies && receivers_.offer_reply(link, piece)) return;
    // An earlier request of the client may be held: it was redirected, or its ack round was lost.
    if (!held_.empty() && hold_if_overtaking(link, piece)) return;
    if (link.redis.awaits_acks && acks_.takes(link, piece)) return;
  }
  if (!piece.is_plain || link.pendings().front().kind != PendingKind::kClient) [[unlikely]]
    return delivery_.deliver(link, piece);
  // The common case of deliver(), without a call.
  delivery_.to_client(link, link.pendings().front(), piece);
  if (link.state() != LinkState::kClosed) delivery_.finish_request(link);
}

void LinkReader::read_replies(Link& link, const char* begin, const char* end) {
  link.framer.begin_bytes(begin, end);
  const uint64_t opening = link.opening();
  ReplyPiece piece;
  while (link.wants_reading) {
    const auto result =
        link.sync.in_flight.empty() ? link.next_piece(piece) : guard_.next_piece(link, piece);
    if (result == link::ReadResult::kMore) break;
    if (result == link::ReadResult::kBroken) {
      if (link.opening() != opening) return;  // the guard has closed the link, and it is reopened
      return closer_.drop(
          link, may_be_broken_by_client(link) ? LinkLoss::kUnwanted : LinkLoss::kProtocol);
    }
    if (link.state() == LinkState::kHandshake) [[unlikely]] {
      // The user may lack the right to read the mark or the fence.
      if (!link.awaits_mark() && !link.awaits_migration_fence()) count_handshake_error(link, piece);
      handshakes_.on_reply(link, piece);
    } else if (link.framer.piece_is_push() || link.pendings().empty()) [[unlikely]] {
      // A RESP3 push that no receiver wants is dropped: it cannot be mistaken for a reply.
      const bool is_trusted = !backends_.pool_of(link).plan->distrusts_backends();
      const bool is_push = link.framer.piece_is_push();
      if (!is_trusted || !(receivers_.offer_push(link, piece) || is_push))
        return guard_.close_out_of_step(link, "a reply that nobody waits for");
    } else {
      on_reply(link, piece);
    }
    if (link.opening() != opening || link.state() == LinkState::kClosed) [[unlikely]]
      return;
  }
  link.end_bytes(chunks_);
  if (link.framer.in_large_reply()) [[unlikely]]
    on_incomplete_reply(link);
}

void LinkReader::count_handshake_error(Link& link, const ReplyPiece& piece) {
  const auto code = piece.first ? link::code_of_reply(link.flavor(), piece.view()) : std::nullopt;
  // A handshake tries commands that an older server does not know.
  if (code && code != link::ErrorCode::kErr) backends_.of(link).counters.count_error(*code);
}

void LinkReader::judge_errors(Link& link, const ReplyPiece& piece) {
  if (!piece.first) return;
  if (link::may_be_error(link.flavor(), piece.view())) {
    const auto code = link::code_of_reply(link.flavor(), piece.view());
    if (code) script_errors_.judge(link, *code);
    note_failure(link);
    return look_for_kill(link, piece);
  }
  if (link.redis.has_new_script && HeldRequests::is_bound(link, link.pendings().front()) &&
      (piece.view() == "*-1\r\n" || piece.view() == "_\r\n")) {
    note_failure(link);
  }
  if (*piece.bytes != '*' || !piece.last || !link.speaks_resp()) return;
  // A replica of a quorum pool gives its own refusals as the whole reply.
  const bool is_quorum_link = backends_.pool_of(link).plan->is_quorum();
  if (!link.is_lent() && !link.redis.follows_redirects && !is_quorum_link) return;
  // judge() may add a request to the link, which moves the others.
  const auto pending = [&]() -> link::Pending& { return link.pendings().front(); };
  const bool runs_script = pending().runs_script;
  bool has_refusal = false;
  for (const link::ErrorCode code : link::inner_errors(piece.view())) {
    if (is_quorum_link) {
      backends_.of(link).counters.count_error(is_about_server(code) ? link::ErrorCode::kOther
                                                                    : code);
      continue;
    }
    note_failure(link);
    pending().runs_script = runs_script;
    script_errors_.judge(link, code);
    has_refusal = has_refusal || (!pending().runs_script && is_about_server(code));
  }
  pending().runs_script = runs_script && !has_refusal;
  if (runs_script) look_for_kill(link, piece);
  if (has_refusal) recovery_.look_for_readonly(link, piece.view());
}

void LinkReader::note_failure(const Link& link) {
  if (link.redis.has_new_script) receivers_.notify(&Receiver::on_request_failed, link);
}

void LinkReader::look_for_kill(const Link& link, const ReplyPiece& piece) {
  if (redis::tells_of_kill(piece.view())) receivers_.notify(&Receiver::on_script_killed, link);
}

bool LinkReader::intercept_error(Link& link, const ReplyPiece& piece) {
  if (Requests::is_refused_select(link.pendings().front(), piece.view())) {
    closer_.give_up(link);
    return true;
  }
  const bool may_retry = link.redis.follows_redirects || link.redis.is_interrupted ||
                         primaries_.is_in_shard(backends_.of(link));
  if (may_retry && dialects_.of(link.flavor()).redirect(link, piece)) return true;
  if (piece.whole() && !link.pendings().front().runs_script)
    recovery_.look_for_readonly(link, piece.view());
  return false;
}

bool LinkReader::hold_if_overtaking(Link& link, const ReplyPiece& piece) {
  // An ack round can be lost between two pieces of a reply.
  if (!piece.first && !link.redis.awaits_acks) return false;
  const auto later = held_.find_overtaking(link);
  if (!later) return false;
  const Pending pending = link.pendings().front();
  const bool is_shard_read = !pending.is_write && primaries_.is_in_shard(backends_.of(link));
  if (is_shard_read && HeldRequests::is_bound(link, pending)) return false;
  if (is_shard_read && piece.first && link.front_begin() >= link.redis.whole_from) {
    link.pendings().front().kind = PendingKind::kDiscard;
    held_.hold_for_primary(link, pending, link.front_begin());
    return false;
  }
  if (is_shard_read || pending.is_write || !piece.whole() ||
      link.kind() == link::LinkKind::kPinned) {
    held_.end_overtaken(*later);
    return false;
  }
  HeldRequest read = held_.copy_front(link, piece.view());
  delivery_.finish_request(link);
  held_.hold(later->session, std::move(read));
  return true;
}

void LinkReader::on_incomplete_reply(Link& link) {
  link.times.progress = turn_.now();
  if (link.pendings().empty() || link.pendings().front().kind != PendingKind::kDiscard) return;
  // The reply may have no end.
  if (backends_.pool_of(link).plan->distrusts_backends())
    return closer_.drop(link, LinkLoss::kProtocol);
  // New requests get a new link, so that they do not wait behind a large reply that is dropped.
  Backend& backend = backends_.of(link);
  if (!link.is_lent() && link.takes_requests() &&
      backend.retiring_count() < limits::kRetiringLinks) {
    backend.retire(link);
  }
}

}  // namespace quorate::relay
