#include "proxy/redis/migration/interrupter.h"

#include <chrono>
#include <utility>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/common/client_ids.h"
#include "proxy/redis/migration/rerouter.h"

namespace quorate::redis {

namespace {

constexpr uint32_t kMoveAttempts = 10;
constexpr base::Duration kBetweenAttempts = std::chrono::milliseconds(100);
/// A link is dead if the error of an unblocked command takes longer.
constexpr base::Duration kWaitForError = std::chrono::seconds(1);
constexpr base::Duration kBetweenMoves = std::chrono::seconds(1);
/// A blocked link and its server keep the PINGs behind the command.
constexpr size_t kMaxPingBytes = 4 * limits::kKiB;

uint32_t number_of_link(const link::Link& link) { return static_cast<uint32_t>(link.opening()); }

/// Returns true if a client waits for none of the requests before the blocked one.
bool has_only_blocked_command(const link::Link& pin) {
  for (uint32_t i = 0; i + 1 < pin.pendings().size(); ++i) {
    if (pin.pendings()[i].kind != link::PendingKind::kDiscard) return false;
  }
  return pin.is_blocked();
}

/// Returns the bytes of the blocked command, or "" if the link has not kept them.
std::string blocked_command_of(const link::Link& pin) {
  const uint32_t count = pin.pendings().size();
  const link::Pending& blocked = pin.pendings()[count - 1];
  uint32_t marker = 0;
  const uint64_t begin =
      pin.sync.skip(count > 1 ? pin.pendings()[count - 2].end : pin.front_begin(), marker);
  if (blocked.is_upload || begin < pin.requests().kept() || begin >= blocked.end) return {};
  std::string bytes(static_cast<size_t>(blocked.end - begin), '\0');
  pin.requests().copy_out(begin, bytes.size(), bytes.data());
  return bytes;
}

}  // namespace

void Interrupter::interrupt(Session& session) {
  if (Interruption* interruption = add(*session.pin)) attempt(*interruption);
}

bool Interrupter::move(Session& session, bool is_suspect) {
  link::Link& pin = *session.pin;
  if (pin.state() != link::LinkState::kReady || !has_only_blocked_command(pin)) return false;
  Interruption* interruption = add(pin);
  if (interruption == nullptr) return false;
  if (std::exchange(session.holds_pin, false)) relay_.dialects.of(session).on_pin_lost(session);
  pin.retire();
  interruption->is_move = true;
  // A module's command may ignore CLIENT UNBLOCK.
  interruption->is_suspect = is_suspect && wire::find_command(interruption->words[0]) != nullptr;
  attempt(*interruption);
  return true;
}

Interrupter::Interruption* Interrupter::add(link::Link& pin) {
  const std::string bytes = blocked_command_of(pin);
  wire::Request framed;
  if (!frame_again(bytes, framed)) return nullptr;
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
  link::Link* link = relay_.links.for_question(relay_.backends.of(*interruption.pin));
  link != nullptr ? begin_on(*link, interruption) : try_later(interruption, kBetweenAttempts);
}

void Interrupter::begin_on(link::Link& link, Interruption& interruption) {
  const link::Link& pin = *interruption.pin;
  switch (check_id(pin, link)) {
    case IdCheck::kValid: break;
    case IdCheck::kNeedsRunId: return ask(link, pin, kAskForRunId);
    case IdCheck::kOtherProcess: interruption.state = State::kNotBlocked; [[fallthrough]];
    case IdCheck::kUnknown: return end_attempts(interruption);
  }
  interruption.open_questions = 0;
  const std::vector<std::string>& words = interruption.words;
  for (const size_t id : interruption.ids) {
    if (words[id] != "$") continue;
    const std::string& key = words[id - interruption.ids.size()];
    ask(link, pin, wire::encode_command({"XINFO", "STREAM", key}), id);
    ++interruption.open_questions;
  }
  if (interruption.open_questions == 0) ask_to_unblock(link, pin);
}

void Interrupter::end_attempts(Interruption& interruption) {
  interruption.attempts = kMoveAttempts;
  try_later(interruption, kBetweenAttempts);
}

void Interrupter::try_later(Interruption& interruption, base::Duration delay) {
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
  return (session.pin != nullptr && move(session, false)) || has_steps;
}

void Interrupter::ask(link::Link& link, const link::Link& pin, std::string_view request,
                      size_t word) {
  if (word != 0) relay_.requests.select_database(link, link::database_of(pin.redis.database));
  const auto checked = relay::SyncScope::if_shared_by_users(relay_.sync_markers, link);
  relay_.requests.send(link, request, *this,
                       {.slot = number_of_link(pin),
                        .detail = link.redis.database,
                        .arrival = relay_.turn.now(),
                        .opcode = static_cast<uint16_t>(word)});
}

void Interrupter::ask_to_unblock(link::Link& link, const link::Link& pin) {
  if (pin.partly_delivered() || pin.is_gated) return;  // the command has its reply
  ask(link, pin,
      wire::encode_command({"CLIENT", "UNBLOCK", std::to_string(pin.redis.client_id), "ERROR"}));
}

/// The next question takes the same link, because a new one may reach another process.
void Interrupter::on_reply(link::Link& link, link::Pending& question,
                           const link::ReplyPiece& piece) {
  const auto found = by_link_.find(question.slot);
  if (found == by_link_.end() || !piece.first) return;  // the pinned link may be closed
  Interruption& interruption = found->second;
  const link::Link& pin = *interruption.pin;
  question.kind = link::PendingKind::kDiscard;  // the ID is in the first piece
  if (question.opcode != 0) {
    const auto id = last_id_in(piece.view());
    // The command stays, so that it misses no entry.
    if (!id && interruption.is_move) return end_attempts(interruption);
    interruption.words[question.opcode] = id.value_or("$");
    if (--interruption.open_questions == 0) ask_to_unblock(link, pin);
  } else if (piece.view() == ":1\r\n") {
    interruption.state = State::kWasBlocked;
    try_later(interruption, kWaitForError);
  } else if (piece.view() == ":0\r\n") {  // the question may have overtaken the blocking command
    interruption.state = State::kNotBlocked;
    // A link to a former address closes after its last reply.
    const bool hurries = !interruption.is_move || (pin.redis.is_at_former_address &&
                                                   ++interruption.attempts < kMoveAttempts);
    hurries ? ask_to_unblock(link, pin) : try_later(interruption, kBetweenAttempts);
  } else if (learn_run_id(link, piece.view())) {
    begin_on(link, interruption);
  } else {
    end_attempts(interruption);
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
  } else if (!interruption.is_move || relay_.backends.is_outdated(pin)) {
    // A rollout waits for each link with an older fence, and the command may block for ever.
    relay_.closer.give_up(pin);
  } else if (interruption.state == State::kStays) {
    pin.become_ready();
  } else if (pin.redis.is_at_former_address ||
             (interruption.is_suspect && interruption.state == State::kNotBlocked)) {
    relay_.closer.give_up(pin);
  } else {
    // A NAT may answer this with a reset. The link closes before a server's reply is read.
    if (pin.requests().end() - pin.pendings().back().end < kMaxPingBytes)
      relay_.requests.append(pin, wire::encode_command({wire::own_spelling("PING")}));
    interruption.state = State::kStays;
    try_later(interruption, kBetweenMoves);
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
  if (session == nullptr || !blocked.is_blocking) return false;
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
