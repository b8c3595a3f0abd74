#include "proxy/redis/blocking/unblocker.h"

#include <string>

#include "backends/wire/resp_write.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/common/client_ids.h"
#include "proxy/redis/common/command.h"

namespace quorate::redis {

using session::BlockedCommand;
using wire::RedisCommand;

namespace {

/// Returns true if the reply to the blocking command has arrived, or has begun to reach the client.
bool is_replying(const link::Link& pin) {
  return (pin.partly_delivered() || pin.is_gated) && pin.pendings().size() == 1;
}

/// Returns the reply slot of the session's blocking command.
uint32_t slot_of_waiting(const Session& session) {
  return session.blocked != nullptr ? session.slots.head() : session.pin->pendings().back().slot;
}

}  // namespace

void Unblocker::prepare(link::Link& pin) {
  if (pin.redis.run_id.empty() && pin.redis.client_id != 0 &&
      pin.state() == link::LinkState::kReady && pin.pendings().empty()) {
    ask_in_background(pin, kAskForRunId);
  }
}

void Unblocker::unblock(Session& session, bool with_error) {
  if (session.blocked != nullptr) {
    session.blocked->unblock =
        with_error ? BlockedCommand::Unblock::kError : BlockedCommand::Unblock::kTimeout;
    if (session.pin == nullptr || session.blocked->spec != nullptr)
      return relay_.clients.schedule(session);
  }
  link::Link* pin = session.pin;
  if (pin == nullptr || pin->pendings().empty() || is_replying(*pin)) return;
  // If the blocking command has not been sent yet, the server has nothing to unblock.
  const auto command = static_cast<RedisCommand>(session.last_command);
  const bool closes = with_error && BlockingRounds::is_shut_down(session);
  const std::string_view reply = with_error ? kUnblocked : nothing_of(command, is_resp3(session));
  if (rounds_.end_unsent(session, closes ? "" : reply)) {
    session.closing = session.closing || closes;
    return;
  }
  // A polling step is answered soon, and the command ends then.
  if (!pin->pendings().back().is_blocking) return;
  // Otherwise only closing the link ends the command. The client then gets an "outcome unknown"
  // error.
  if (!ask_to_unblock(session, with_error)) relay_.lent.lose_pin(session);
}

void Unblocker::unblock_for_shutdown(Session& session) {
  if (session.pin != nullptr && !session.pin->pendings().empty()) {
    link::Pending& last = session.pin->pendings().back();
    if (last.is_blocking && last.shape == relay::kAsIs) {
      last.shape = relay::kRepeat;  // for replace_reply()
    }
  }
  unblock(session, true);
}

void Unblocker::stop_waiting(Session& session) {
  if (session.blocked != nullptr) {
    const BlockedCommand& blocked = *session.blocked;
    const bool is_popping = blocked.rounds == 0 || blocked.is_asked;
    if (blocked.is_wait || !is_popping) relay_.clients.kill(session);
    return;
  }
  link::Link* pin = session.pin;
  if (pin == nullptr || pin->pendings().empty() || pin->pendings().back().shape == relay::kSilent) {
    return relay_.clients.kill(session);
  }
  if (is_replying(*pin)) return;
  pin->pendings().back().shape = relay::kRepeat;  // replace_reply() sees the reply
  const bool is_open =
      pin->state() == link::LinkState::kReady || pin->state() == link::LinkState::kRetiring;
  if (!is_open) return;  // the end of the handshake calls this function again
  if (!ask_to_unblock(session, true)) relay_.clients.kill(session);
}

bool Unblocker::replace_reply(Session& session, const link::Pending& pending,
                              std::string_view reply) {
  if (reply != kUnblocked) return false;
  session.closing = true;
  relay_.output.answer_slot(session.id, pending.slot, session.has_left ? "" : reply, true);
  return true;
}

bool Unblocker::ask_to_unblock(Session& session, bool with_error) {
  link::Link& pin = *session.pin;
  link::Link* link = relay_.links.for_question(relay_.backends.of(pin));
  const IdCheck check = link != nullptr ? check_id(pin, *link) : IdCheck::kUnknown;
  if (check != IdCheck::kValid && check != IdCheck::kNeedsRunId) return false;
  // A late CLIENT UNBLOCK must not hit the link's next user.
  if (!session.holds_pin && session.tracking == nullptr) pin.retire();
  const std::string question = wire::encode_command(
      {"CLIENT", "UNBLOCK", std::to_string(pin.redis.client_id), with_error ? "ERROR" : "TIMEOUT"});
  ask(session, *link, check == IdCheck::kValid ? std::string_view(question) : kAskForRunId,
      slot_of_waiting(session), with_error ? 1 : 0);
  return true;
}

void Unblocker::on_answer(Session* session, link::Link& link, const link::Pending& question,
                          std::string_view answer) {
  // CLIENT UNBLOCK has its own link, so it can overtake the blocking command.
  const bool was_early = answer == ":0\r\n" || learn_run_id(link, answer);
  // A server that does not tell its run_id is not asked before each command.
  if (link.is_lent() && !was_early && !answer.starts_with("-BUSY ")) link.redis.client_id = 0;
  if (session == nullptr) return;
  const bool is_blocked =
      session->wait == Wait::kBlocked && session->slots.is_open(question.detail);
  if (!is_blocked || answer == ":1\r\n") return;
  if (session->has_left) {
    was_early ? stop_waiting(*session) : relay_.clients.kill(*session);
  } else if (was_early) {
    unblock(*session, question.opcode != 0);
  }
}

void Unblocker::on_no_answer(Session& session, link::Backend&, const link::Pending&) {
  if (session.has_left && session.wait == Wait::kBlocked) relay_.clients.kill(session);
}

}  // namespace quorate::redis
