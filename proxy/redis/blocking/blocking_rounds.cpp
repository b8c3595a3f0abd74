#include "proxy/redis/blocking/blocking_rounds.h"

#include <chrono>
#include <string>
#include <vector>

namespace quorate::redis {

void BlockingRounds::begin(Session& session, std::unique_ptr<session::BlockedCommand> blocked,
                           Milliseconds timeout, bool is_write) {
  blocked->deadline = timeout == Milliseconds::zero() ? base::kNever : relay_.turn.now() + timeout;
  session.blocked = std::move(blocked);
  session.blocked->slot = relay_.output.open_slot(session, session.blocked->is_silent);
  if (is_write) {
    session.last_write_slot = session.blocked->slot;
    session.has_written = true;
  }
  session.hold_later_commands(Wait::kBlocked);
}

void BlockingRounds::send(Session& session, std::string_view bytes, relay::RequestTraits traits) {
  relay_.requests.send(*session.pin, bytes, *this,
                       {.owner = session.id,
                        .slot = session.blocked->slot,
                        .detail = traits.detail,
                        .arrival = relay_.turn.now(),
                        .opcode = traits.opcode,
                        .is_write = traits.is_write});
}

void BlockingRounds::send_blocking(Session& session, std::string_view bytes,
                                   relay::RequestTraits traits, base::Instant until) {
  send(session, bytes, traits);
  session.pin->pendings().back().is_blocking = true;
  session.pin->pendings().back().arrival = until;
}

void BlockingRounds::end(Session& session, std::string_view reply) {
  const auto blocked = release(session);
  relay_.output.answer(session, blocked->slot, reply, blocked->is_silent);
}

bool BlockingRounds::end_if_left(Session& session) {
  if (!session.has_left) return false;
  session.closing = true;
  end(session, {});
  return true;
}

std::unique_ptr<session::BlockedCommand> BlockingRounds::release(Session& session) {
  queues_.remove(session);
  waiters_.remove(session);
  auto blocked = std::move(session.blocked);
  relay_.pools.restore_pool(session);
  return blocked;
}

void BlockingRounds::dispatch_again(Session& session) {
  const auto blocked = release(session);
  const std::vector<std::string_view> words(blocked->words.begin(), blocked->words.end());
  const wire::CommandSpec* spec = wire::find_command(words.front());  // WAITAOF has none
  const Milliseconds left =
      blocked->deadline == base::kNever
          ? Milliseconds::max()
          : std::chrono::ceil<Milliseconds>(blocked->deadline - relay_.turn.now());
  base::ByteChain command;
  command.append(
      relay_.chunks,
      with_timeout(spec != nullptr ? spec->id : wire::RedisCommand::kUnknown, words, left));
  relay_.held.dispatch_again(
      session, {.slot = blocked->slot, .shape = blocked->is_silent ? relay::kSilent : relay::kAsIs},
      command);
}

void BlockingRounds::end_unblocked(Session& session) {
  if (session.blocked->unblock == session::BlockedCommand::Unblock::kAgain)
    return dispatch_again(session);
  if (is_shut_down(session)) session.closing = session.blocked->is_silent = true;
  end(session, kUnblocked);
}

bool BlockingRounds::end_unsent(Session& session, std::string_view reply) {
  link::Link& link = *session.pin;
  const link::Pending waiting = link.pendings().back();
  if (waiting.end <= link.requests().sent()) return false;
  for (uint32_t i = 0; i < link.pendings().size(); ++i) {  // a step may be a whole transaction
    link::Pending& pending = link.pendings()[i];
    if (pending.slot == waiting.slot) pending.kind = link::PendingKind::kDiscard;
  }
  relay_.lent.lose_pin(session);
  if (session.dead) return true;  // an earlier request was lost too, and that closed the client
  if (receives(waiting)) {
    relay_.clients.schedule(session);
  } else {
    relay_.output.answer(session, waiting.slot, reply, waiting.shape == relay::kSilent);
  }
  return true;
}

void BlockingRounds::end_early(Session& session, std::string_view reply) {
  link::Link& link = *session.pin;
  const link::Pending waiting = link.pendings().back();
  if (waiting.kind == link::PendingKind::kDiscard) return;  // the command has timed out
  for (uint32_t i = 0; i < link.pendings().size(); ++i) {
    link.pendings()[i].kind = link::PendingKind::kDiscard;
  }
  relay_.lent.lose_pin(session);
  if (session.dead) return;
  if (receives(waiting)) return end(session, reply);
  relay_.output.answer_slot(session.id, waiting.slot, reply, waiting.shape == relay::kSilent);
}

void BlockingRounds::on_reply(link::Link& link, link::Pending& pending,
                              const link::ReplyPiece& piece) {
  Session* session = relay_.clients.find_live(pending.owner);
  if (session == nullptr || session->blocked == nullptr) {
    pending.kind = link::PendingKind::kDiscard;
    return;
  }
  const RoundPart part = judge_(*session, pending, piece);
  if (!part.is_reply) {
    if (!piece.last) pending.kind = link::PendingKind::kDiscard;
    return;
  }
  pending.kind = link::PendingKind::kClient;
  pending.shape = session->blocked->is_silent ? relay::kSilent : relay::kAsIs;
  release(*session);
  link::ReplyPiece shown = piece;
  shown.bytes += part.without;
  shown.size -= part.without;
  if (piece.view() == kUnblocked && is_shut_down(*session)) {
    session->closing = true;
    pending.shape = relay::kSilent;
  }
  relay_.delivery.to_client(link, pending, shown);
}

void BlockingRounds::on_no_reply(link::Backend& backend, const link::Pending& pending,
                                 RequestEnd outcome) {
  Session* session = relay_.clients.find_live(pending.owner);
  if (session == nullptr || session->blocked == nullptr) return;
  const bool is_outdated = session->pin != nullptr && relay_.backends.is_outdated(*session->pin);
  if (outcome == RequestEnd::kNotExecuted &&
      (is_outdated || relay_.primaries.has_failover_target(backend))) {
    return relay_.primaries.schedule_soon(*session);  // the step is repeated
  }
  ++relay_.pools[session->pool].counters.own_errors;
  session->closing = session->blocked->is_silent = true;  // as in Output::close_blocked()
  std::string error;
  relay_.dialects.of(*session).append_end(error, backend, pending, outcome);
  end(*session, error);
}

}  // namespace quorate::redis
