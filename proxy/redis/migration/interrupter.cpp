#include "proxy/redis/migration/interrupter.h"

#include <chrono>
#include <utility>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/migration/rerouter.h"

namespace quorate::redis {

namespace {

constexpr uint32_t kMoveAttempts = 10;
constexpr base::Duration kBetweenAttempts = std::chrono::milliseconds(100);
/// A link is dead if the error of an unblocked command takes longer.
constexpr base::Duration kWaitForError = std::chrono::seconds(1);

uint32_t number_of_link(const link::Link& link) { return static_cast<uint32_t>(link.opening()); }

}  // namespace

void Interrupter::interrupt(Session& session) {
  if (Interruption* interruption = add(*session.pin)) attempt(*interruption);
}

void Interrupter::move(Session& session, bool is_suspect) {
  link::Link& pin = *session.pin;
  Interruption* interruption = add(pin);
  if (interruption == nullptr) return;
  pin.retire();  // a late CLIENT UNBLOCK must not hit the link's next user
  interruption->is_move = true;
  // A module's command may ignore CLIENT UNBLOCK.
  interruption->is_suspect = is_suspect && wire::find_command(interruption->words[0]) != nullptr;
  attempt(*interruption);
}

Interrupter::Interruption* Interrupter::add(link::Link& pin) {
  std::string room;
  wire::Request framed;
  if (!frame_again(pin.front_request(relay_.chunks, room), framed)) return nullptr;
  pin.redis.is_interrupted = true;
  Interruption& interruption = by_link_[number_of_link(pin)];
  interruption = {.pin = &pin, .words = {framed.arguments.begin(), framed.arguments.end()}};
  const wire::CommandSpec* spec = wire::find_command(framed.name());
  if (spec != nullptr && spec->id == wire::RedisCommand::kXread) {
    const wire::KeyWalk keys(*spec, framed.arguments);
    const size_t streams = keys.size();
    for (const wire::KeyPosition key : keys) {
      const size_t id = key.index + streams;
      if (id < interruption.words.size() && id <= UINT16_MAX) interruption.ids.push_back(id);
    }
  }
  return &interruption;
}

void Interrupter::attempt(Interruption& interruption) {
  ++interruption.attempts;
  interruption.due = base::kNever;
  interruption.open_questions = 0;
  const std::vector<std::string>& words = interruption.words;
  for (const size_t id : interruption.ids) {
    if (words[id] == "$" &&
        ask(*interruption.pin, {"XINFO", "STREAM", words[id - interruption.ids.size()]}, id)) {
      ++interruption.open_questions;
    }
  }
  if (interruption.open_questions == 0) ask_to_unblock(interruption);
}

void Interrupter::try_later(Interruption& interruption, base::Duration delay) {
  if (!interruption.is_move) return;
  interruption.due = relay_.turn.now() + delay;
  relay_.turn.wake_at(interruption.due);
}

bool Interrupter::take_back(Session& session) {
  using Unblock = session::BlockedCommand::Unblock;
  const bool has_steps = session.blocked != nullptr && session.blocked->unblock == Unblock::kNo;
  if (has_steps) {
    session.blocked->unblock = Unblock::kAgain;
    relay_.clients.schedule(session);
  }
  link::Link* pin = session.pin;
  if (pin == nullptr || pin->state() != link::LinkState::kReady || pin->pendings().size() != 1 ||
      !pin->pendings().back().is_blocking || !pin->sync.in_flight.empty()) {
    return has_steps;
  }
  if (std::exchange(session.holds_pin, false)) relay_.dialects.of(session).on_pin_lost(session);
  move(session, false);
  return true;
}

bool Interrupter::ask(const link::Link& pin, const std::vector<std::string_view>& words,
                      size_t word) {
  link::Link* link = relay_.links.for_question(relay_.backends.of(pin));
  if (link == nullptr) return false;
  if (word != 0) relay_.requests.select_database(*link, link::database_of(pin.redis.database));
  std::string bytes;
  wire::append_command(bytes, words);
  const auto checked = relay::SyncScope::if_shared_by_users(relay_.sync_markers, *link);
  relay_.requests.send(*link, bytes, *this,
                       {.slot = number_of_link(pin),
                        .detail = link->redis.database,
                        .arrival = relay_.turn.now(),
                        .opcode = static_cast<uint16_t>(word)});
  return true;
}

void Interrupter::ask_to_unblock(Interruption& interruption) {
  const link::Link& pin = *interruption.pin;
  // If the server cannot be asked, the runner kills the connection.
  if (pin.partly_delivered() || pin.is_gated || pin.redis.client_id == 0) return;
  if (!ask(pin, {"CLIENT", "UNBLOCK", std::to_string(pin.redis.client_id), "ERROR"}, 0))
    try_later(interruption, kBetweenAttempts);
}

void Interrupter::on_reply(link::Link&, link::Pending& question, const link::ReplyPiece& piece) {
  const auto found = by_link_.find(question.slot);
  if (found == by_link_.end() || !piece.first) return;  // the pinned link may be closed
  Interruption& interruption = found->second;
  question.kind = link::PendingKind::kDiscard;  // the ID is in the first piece
  if (question.opcode != 0) {
    const auto id = last_id_in(piece.view());
    if (!id && interruption.is_move) return;  // the command stays, so that it misses no entry
    interruption.words[question.opcode] = id.value_or("$");
    if (--interruption.open_questions == 0) ask_to_unblock(interruption);
  } else if (piece.view() == ":1\r\n") {
    interruption.state = State::kWasBlocked;
    try_later(interruption, kWaitForError);
  } else if (piece.view() == ":0\r\n") {  // the question may have overtaken the blocking command
    interruption.state = State::kNotBlocked;
    interruption.is_move ? try_later(interruption, kBetweenAttempts) : ask_to_unblock(interruption);
  }
}

void Interrupter::on_no_reply(link::Backend&, const link::Pending& question, RequestEnd) {
  const auto found = by_link_.find(question.slot);
  if (found != by_link_.end()) try_later(found->second, kBetweenAttempts);
}

void Interrupter::on_time() {
  // A step may close its link, which removes the entry.
  for (auto next = by_link_.begin(); next != by_link_.end();) {
    const uint32_t number = next->first;
    if (next->second.due <= relay_.turn.now()) {
      go_on(next->second);
    } else if (next->second.due != base::kNever) {
      relay_.turn.wake_at(next->second.due);
    }
    next = by_link_.upper_bound(number);
  }
}

void Interrupter::go_on(Interruption& interruption) {
  link::Link& pin = *interruption.pin;
  interruption.due = base::kNever;
  if (pin.partly_delivered() || pin.is_gated) return;
  if (interruption.state == State::kWasBlocked) {
    // The link is dead, but the command has taken nothing.
    if (!dispatch_again(interruption)) relay_.closer.give_up(pin);
  } else if (interruption.attempts < kMoveAttempts) {
    attempt(interruption);
  } else if (interruption.is_suspect && interruption.state == State::kNotBlocked) {
    relay_.closer.give_up(pin);
  } else {
    // A NAT may answer this with a reset. The link closes before a server's reply is read.
    relay_.requests.append(pin, wire::encode_command({wire::own_spelling("PING")}));
  }
}

bool Interrupter::on_error(link::Link& link, const link::ReplyPiece& error) {
  const auto found = by_link_.find(number_of_link(link));
  return found != by_link_.end() && error.view() == kUnblocked && dispatch_again(found->second);
}

bool Interrupter::dispatch_again(Interruption& interruption) {
  link::Link& link = *interruption.pin;
  const link::Pending blocked = link.pendings().front();
  Session* session = relay_.clients.find_live(link.owner);
  if (session == nullptr) return false;
  // Unblocker has its own plans for a client that has left, and in a shutdown.
  if (blocked.kind == link::PendingKind::kDiscard || blocked.shape == relay::kRepeat) return false;
  const std::vector<std::string> words = std::move(interruption.words);
  link.pendings().front().kind = link::PendingKind::kDiscard;
  relay_.delivery.finish_request(link);
  if (blocked.kind == link::PendingKind::kReceiver) {
    relay_.clients.schedule(*session);  // BlockingSteps repeats the step
    return true;
  }
  const std::vector<std::string_view> arguments(words.begin(), words.end());
  base::ByteChain command;
  command.append(relay_.chunks, with_remaining_timeout(arguments, blocked, relay_.turn.now()));
  relay_.held.dispatch_again(*session, blocked, command);
  return true;
}

void Interrupter::on_link_closing(const link::Link& link, relay::LinkLoss) {
  if (link.redis.is_interrupted) by_link_.erase(number_of_link(link));
}

}  // namespace quorate::redis
