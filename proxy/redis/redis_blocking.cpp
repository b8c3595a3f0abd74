// Commands that wait on the server: BLPOP and its kin, XREAD BLOCK, WAIT.
//
// With all keys on one backend the command goes there as it is, on a connection of the session's
// own for as long as it waits, and the backend does everything: the time-out is its, and CLIENT
// UNBLOCK is passed on to it. The session parses nothing meanwhile, but is read from, so that its
// end is noticed; it then waits no longer, and nothing is popped for nobody.
//
// With keys on several backends a pop goes in rounds, one step at a time, so that never two
// elements can be popped:
//
//   every run of keys that are on one backend is asked, in the order of the keys, without waiting:
//   MULTI, BLPOP, EXEC (inside MULTI it does not wait, and its reply keeps its shape)
//   then one backend, each in turn, is waited on for a slice of time: BLPOP with all of its keys
//   and so on, until something is popped, the client's time is up, or a backend is lost
//
// So an element is found within a slice wherever it is pushed, and an earlier key wins over a later
// one as far as a round can tell; clients that wait for the same key are served in no certain
// order. A slice grows with the number of clients that wait, so that their rounds stay a bounded
// load.
//
// WAIT counts replicas that have everything its connection wrote. The client's writes travelled on
// shared connections and are answered by now; after a PING the pinned connection stands where its
// server stands, which includes them. With several backends they are asked one after the other,
// with the time that is left, and the one with fewest replicas counts: any of them may hold a
// write.
#include <algorithm>

#include "backends/redis/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/blocking_words.h"
#include "proxy/redis/redis_dialect.h"

namespace quorate::relay {

using session::BlockedCommand;
using wire::CommandSpec;
using wire::RedisCommand;

namespace {

using Milliseconds = std::chrono::milliseconds;

constexpr Milliseconds kShortestSlice{100};
constexpr Milliseconds kLongestSlice{1000};
constexpr Milliseconds kSlicePerClient{1};
// A server looks at its clients' time-outs when its timer ticks: ten times a second by default.
constexpr Milliseconds kServerLateness{1000};

bool pops_from_any(RedisCommand command) {
  switch (command) {
    case RedisCommand::kBlpop:
    case RedisCommand::kBrpop:
    case RedisCommand::kBzpopmin:
    case RedisCommand::kBzpopmax:
    case RedisCommand::kBlmpop:
    case RedisCommand::kBzmpop: return true;
    default: return false;
  }
}

/// Nobody was popped.
bool is_nothing(std::string_view reply) {
  return reply == "*-1\r\n" || reply == "_\r\n" || reply == "$-1\r\n";
}

/// As BLPOP takes it: seconds.
std::string seconds_text(Milliseconds duration) {
  const std::string milliseconds = std::to_string(duration.count() % 1000);
  return std::to_string(duration.count() / 1000) + "." + std::string(3 - milliseconds.size(), '0') +
         milliseconds;
}

/// It does not wait any more: its reply is on its way to the client.
bool is_telling(const link::Link& pin) {
  return pin.partly_delivered() && pin.pendings().size() == 1;
}

/// Where the reply goes of the command that its connection waits with.
uint32_t slot_of_waiting(const Session& session) {
  return session.blocked != nullptr ? session.slots.head() : session.pin->pendings().back().slot;
}

}  // namespace

bool RedisDialect::refuse_pin(Session& session, const link::Backend& backend, PinResult result) {
  if (result == PinResult::kAllLent) {
    return refuse(session, Links::all_lent_error(backend));
  }
  return refuse_pick(session, backend);
}

// A backend without the session's database would run the command in another one: ask before.
// False: the session waits for the answer, or was refused.
bool RedisDialect::has_database(Session& session, link::Backend& backend) {
  if (backend.knows_database(session.database)) return true;
  const auto inquiry = inquiries_.find(session.client_id);
  const bool was_refused = inquiry != inquiries_.end() && !inquiry->second.refusal.empty();
  link::Link* link = was_refused ? nullptr : relay_.links.for_question(backend);
  if (link == nullptr) {
    refuse_pick(session, backend);
  } else {
    ask_database(session, *link, session.database);
  }
  return false;
}

bool RedisDialect::block(Session& session, const CommandSpec& spec, std::string_view raw) {
  if (session.input_ended && !session.reads_on()) {
    session.closing = true;
    return true;
  }
  const wire::KeyWalk keys(spec, request_.arguments);
  // Without a key, or with arguments that name none: whichever server it is, it will say so.
  if (keys.empty()) return block_on_one(session, spec, any_to_wait_on(session), raw);
  bool crosses = false;
  link::Backend& backend = *backend_of_keys(session, spec, crosses);
  const bool elsewhere = session.pin != nullptr && session.pin->backend() != backend.number();
  if (elsewhere && !session.holds_pin) {  // what is in flight there comes first
    session.wait = Wait::kAnswered;
    return false;
  }
  if (!crosses && !elsewhere) return block_on_one(session, spec, backend, raw);
  if (!pops_from_any(spec.id) || session.holds_pin) return refuse(session, kCrossSlot);
  return block_on_several(session, spec, raw);
}

// A WATCH keeps its connection, and a session has no second one.
link::Backend& RedisDialect::any_to_wait_on(const Session& session) {
  if (session.holds_pin) return relay_.backends[session.pin->backend()];
  return relay_.backends.any(relay_.pools[session.pool], session);
}

base::Instant RedisDialect::blocking_deadline(std::string_view request) const {
  wire::Request framed;
  if (!frame_again(request, framed)) return base::kNever;
  const auto lookup = wire::look_up_command(framed.arguments);
  if (lookup.error != wire::CommandError::kNone) return base::kNever;
  // What the server refuses it answers at once.
  const auto timeout = timeout_of(lookup.spec->id, framed.arguments);
  if (timeout == Milliseconds::zero()) return base::kNever;
  return relay_.turn.now() + timeout.value_or(Milliseconds::zero()) + kServerLateness;
}

bool RedisDialect::block_on_one(Session& session, const CommandSpec& spec, link::Backend& backend,
                                std::string_view raw) {
  if (!backend.available()) return refuse_pick(session, backend);
  if (!has_database(session, backend)) return session.wait == Wait::kNone;
  const auto result = relay_.links.pin(session, backend);
  if (result == PinResult::kWait) return false;
  if (result != PinResult::kPinned) return refuse_pin(session, backend, result);
  relay_.requests.select_database(*session.pin, session.database);
  invalidations_.say_caching(session, *session.pin);
  if (spec.id == RedisCommand::kWait) say_quietly(session, "PING");
  const base::Instant until = blocking_deadline(raw);
  const bool is_write =
      !spec.flags.has(wire::CommandFlag::kReadonly) && spec.id != RedisCommand::kWait;
  if (!form_of(spec).is_known) session.pin->fences.ran_unknown = true;
  relay_.requests.forward_blocking(session, raw, {.is_write = is_write, .detail = session.database},
                                   until);
  if (session.has_left) stop_waiting(session);
  return true;
}

bool RedisDialect::block_on_several(Session& session, const CommandSpec& spec,
                                    std::string_view raw) {
  PoolRuntime& pool = relay_.pools[session.pool];
  const wire::KeyWalk keys(spec, request_.arguments);
  const auto timeout = timeout_of(spec.id, request_.arguments);
  if (!timeout) {  // it will be refused before it looks at a key
    return block_on_one(session, spec, any_to_wait_on(session), raw);
  }
  if (const auto error = redis::error_of_pop(spec.id, request_.arguments)) {
    return refuse(session, *error);
  }
  if (session.slots.in_flight() != 0) {
    session.wait = Wait::kAnswered;
    return false;
  }
  auto blocked = std::make_unique<BlockedCommand>();
  for (const auto key : keys) {
    link::Backend& backend = relay_.backends.for_key(pool, request_.arguments[key.index]);
    if (!has_database(session, backend)) return session.wait == Wait::kNone;
    const uint32_t group = pool.plan->group_of(request_.arguments[key.index], backend.number());
    if (blocked->runs.empty() || blocked->runs.back().group != group) {
      blocked->runs.push_back({.backend = backend.number(), .group = group, .keys = {}});
    }
    blocked->runs.back().keys.push_back(key.index);
  }
  blocked->words.assign(request_.arguments.begin(), request_.arguments.end());
  blocked->deadline =
      *timeout == Milliseconds::zero() ? base::kNever : relay_.turn.now() + *timeout;
  session.blocked = std::move(blocked);
  rounds_.begin(session, true);
  next_step(session);
  return true;
}

bool RedisDialect::wait_for_replicas(Session& session, const CommandSpec& spec,
                                     std::string_view raw) {
  PoolRuntime& pool = relay_.pools[session.pool];
  const bool on_one = pool.plan->members.size() == 1;
  if (session.input_ended && (!on_one || !session.reads_on())) {
    session.closing = true;
    return true;
  }
  const auto timeout = timeout_of(spec.id, request_.arguments);
  const bool is_valid = timeout && base::parse_integer<int64_t>(request_.arguments[1]);
  if (session.slots.in_flight() != 0) {
    session.wait = Wait::kAnswered;
    return false;
  }
  if (on_one || !is_valid) {
    return block_on_one(session, spec, any_to_wait_on(session), raw);
  }
  if (session.pin != nullptr) return refuse(session, kCrossSlot);
  auto blocked = std::make_unique<BlockedCommand>();
  const auto& without_slots = pool.plan->without_slots;  // and, maybe, without replicas
  for (const cluster::BackendId member : pool.plan->members) {
    if (std::ranges::find(without_slots, member) != without_slots.end()) continue;
    blocked->runs.push_back({.backend = member, .group = member, .keys = {}});
  }
  blocked->words.assign(request_.arguments.begin(), request_.arguments.end());
  blocked->is_wait = true;
  blocked->deadline =
      *timeout == Milliseconds::zero() ? base::kNever : relay_.turn.now() + *timeout;
  session.blocked = std::move(blocked);
  rounds_.begin(session, false);
  next_step(session);
  return true;
}

// --- rounds ---

void RedisDialect::next_step(Session& session) {
  BlockedCommand& blocked = *session.blocked;
  if (!blocked.pops.empty()) return try_to_pop(session);
  if (session.pin != nullptr) return;  // a step is not answered yet
  const bool all_asked = blocked.next == blocked.runs.size();
  if (all_asked && session.has_left) {
    session.closing = true;
    return rounds_.end(session, {});
  }
  const bool is_late = relay_.turn.now() >= blocked.deadline && (all_asked || blocked.turn > 0);
  if (blocked.unblock == BlockedCommand::Unblock::kError) {
    return rounds_.end(session, kUnblocked);
  }
  if (blocked.unblock == BlockedCommand::Unblock::kTimeout || (!blocked.is_wait && is_late) ||
      (blocked.is_wait && all_asked)) {
    return end_waiting(session);
  }
  const auto& run = blocked.runs[all_asked ? blocked.turn % blocked.runs.size() : blocked.next];
  link::Backend& backend = relay_.backends[run.backend];
  const auto result = relay_.links.pin(session, backend, 1);
  if (result == PinResult::kWait) return;
  if (result != PinResult::kPinned) {
    text_.clear();
    if (session.tracking != nullptr && !session.tracking->refusal.empty()) {
      wire::append_error(text_, std::exchange(session.tracking->refusal, {}));
    } else if (result == PinResult::kAllLent) {
      wire::append_error(text_, Links::all_lent_error(backend));
    } else {
      if (relay_.clients.hang_up(session)) return;
      append_end(text_, backend, {}, RequestEnd::kNotExecuted);
    }
    return rounds_.end(session, text_);
  }
  relay_.requests.select_database(*session.pin, session.database);
  if (blocked.is_wait) {
    send_wait(session);
  } else if (all_asked) {
    send_slice(session, run.group);
  } else {
    send_poll(session, run);
  }
}

void RedisDialect::send_poll(Session& session, const BlockedCommand::Run& run) {
  say_quietly(session, "MULTI");
  // (If MULTI were refused the command would wait, hence for a short time only.)
  text_.clear();
  append_part(*session.blocked, run.keys, seconds_text(kShortestSlice), text_);
  rounds_.send(session, text_, {.is_write = true, .opcode = kQueued, .detail = session.database});
  text_.clear();
  wire::append_command(text_, {"EXEC"});
  rounds_.send(session, text_, {.is_write = true, .opcode = kExecuted, .detail = session.database});
}

void RedisDialect::send_slice(Session& session, uint32_t group) {
  relay_.clients.count_blocked(session, true);
  const BlockedCommand& blocked = *session.blocked;
  const auto waiting = static_cast<int64_t>(relay_.pools[session.pool].counters.blocked);
  Milliseconds slice = std::clamp(kSlicePerClient * waiting, kShortestSlice, kLongestSlice);
  if (blocked.deadline != base::kNever) {
    slice = std::min(slice, std::chrono::ceil<Milliseconds>(blocked.deadline - relay_.turn.now()));
  }
  std::vector<uint32_t> keys;
  for (const auto& run : blocked.runs) {
    if (run.group == group) keys.insert(keys.end(), run.keys.begin(), run.keys.end());
  }
  text_.clear();
  append_part(blocked, keys, seconds_text(slice), text_);
  rounds_.send_blocking(session, text_,
                        {.is_write = true, .opcode = kWaited, .detail = session.database},
                        relay_.turn.now() + slice + kServerLateness);
}

void RedisDialect::send_wait(Session& session) {
  relay_.clients.count_blocked(session, true);
  const BlockedCommand& blocked = *session.blocked;
  std::string left = "0";
  base::Instant until = base::kNever;
  if (blocked.deadline != base::kNever) {
    const auto rest = std::chrono::ceil<Milliseconds>(blocked.deadline - relay_.turn.now());
    left = std::to_string(std::max<int64_t>(rest.count(), 1));
    until = std::max(blocked.deadline, relay_.turn.now()) + kServerLateness;
  }
  say_quietly(session, "PING");
  text_.clear();
  wire::append_command(text_, {blocked.words[0], blocked.words[1], left});
  rounds_.send_blocking(session, text_, {.opcode = kReplicas, .detail = session.database}, until);
}

/// The command with `keys` for its keys and `timeout` for its time-out.
void RedisDialect::append_part(const BlockedCommand& blocked, const std::vector<uint32_t>& keys,
                               std::string_view timeout, std::string& out) {
  std::vector<std::string_view> words = {blocked.words.front()};
  const bool counts_keys = blocked.runs.front().keys.front() == 3;  // BLMPOP 0 2 a b LEFT
  const std::string count = std::to_string(keys.size());
  if (counts_keys) words.insert(words.end(), {timeout, count});
  for (const uint32_t key : keys) words.push_back(blocked.words[key]);
  if (counts_keys) {
    const size_t behind_keys = 3 + base::parse_integer<size_t>(blocked.words[2]).value_or(0);
    for (size_t i = behind_keys; i < blocked.words.size(); ++i) words.push_back(blocked.words[i]);
  } else {
    words.push_back(timeout);
  }
  wire::append_command(out, words);
}

void RedisDialect::end_waiting(Session& session) {
  const BlockedCommand& blocked = *session.blocked;
  if (!blocked.is_wait) return rounds_.end(session, is_resp3(session) ? "_\r\n" : "*-1\r\n");
  text_.clear();
  wire::append_integer(text_, blocked.least == INT64_MAX ? 0 : blocked.least);
  rounds_.end(session, text_);
}

RoundPart RedisDialect::on_round(Session& session, const link::Pending& pending,
                                 const link::ReplyPiece& piece) {
  constexpr std::string_view kOneReply = "*1\r\n";
  BlockedCommand& blocked = *session.blocked;
  const std::string_view reply = piece.view();
  switch (static_cast<Step>(pending.opcode)) {
    case kQueued:
      if (reply.starts_with('-')) blocked.refusal = reply;
      return {.is_reply = !reply.starts_with('-') && !reply.starts_with('+') && !is_nothing(reply)};
    case kExecuted:
      if (reply.starts_with('-') && !blocked.refusal.empty()) {
        const std::string refusal = std::move(blocked.refusal);
        rounds_.end(session, refusal);
        return {};
      }
      if (reply.starts_with('-')) return {.is_reply = true};
      if (reply.starts_with(kOneReply) && !is_nothing(reply.substr(kOneReply.size()))) {
        return {.is_reply = true, .without = kOneReply.size()};
      }
      ++blocked.next;
      break;
    case kWaited:
      if (!is_nothing(reply)) return {.is_reply = true};
      blocked.next = 0;
      ++blocked.turn;
      break;
    case kReplicas: {
      const auto count = base::parse_integer<int64_t>(reply.substr(1, reply.find("\r\n") - 1));
      if (!reply.starts_with(':') || !count) return {.is_reply = true};
      blocked.least = std::min(blocked.least, *count);
      ++blocked.next;
      break;
    }
  }
  relay_.clients.schedule(session);
  return {};
}

// --- CLIENT UNBLOCK ---

void RedisDialect::unblock(Session& session, bool with_error) {
  if (session.blocked != nullptr) {
    session.blocked->unblock =
        with_error ? BlockedCommand::Unblock::kError : BlockedCommand::Unblock::kTimeout;
    if (!session.blocked->pops.empty()) return relay_.clients.schedule(session);
  }
  link::Link* pin = session.pin;
  if (pin == nullptr || pin->pendings().empty() || is_telling(*pin)) return;
  // The connection may still be made: nobody is asked who has not been told to wait.
  const auto command = static_cast<RedisCommand>(session.last_command);
  if (rounds_.end_unsent(session, with_error ? kUnblocked : nothing_of(command, is_resp3(session))))
    return;
  // A step that does not wait is answered soon; that is when it ends.
  if (!pin->pendings().back().is_blocking) return;
  link::Link* link = relay_.links.for_question(relay_.backends[pin->backend()]);
  // A server that does not say who we are, or cannot be asked: then only the connection's end
  // helps, and the client is told that the outcome is unknown.
  if (link == nullptr || pin->client_id() == 0) return relay_.lent.lose_pin(session);
  ask_to_unblock(session, *link, with_error);
}

void RedisDialect::ask_to_unblock(Session& session, link::Link& link, bool with_error) {
  link::Link& pin = *session.pin;
  // It may come late: it is not to hit who would have the connection next.
  if (!session.holds_pin && session.tracking == nullptr) pin.retire();
  text_.clear();
  wire::append_command(text_, {"CLIENT", "UNBLOCK", std::to_string(pin.client_id()),
                               with_error ? "ERROR" : "TIMEOUT"});
  ask(session, link, text_, slot_of_waiting(session),
      with_error ? kUnblockingWithError : kUnblocking);
}

// --- a client that ends while it is blocked ---
//
// Perhaps what it waits for is there, and the reply on its way: the first round is finished, and a
// command that went to a server as it is, is ended there by CLIENT UNBLOCK. Only if it got nothing
// is the session closed, with what came behind it.

void RedisDialect::stop_waiting(Session& session) {
  if (session.blocked != nullptr) {
    const BlockedCommand& blocked = *session.blocked;
    const bool is_in_first_round = blocked.turn == 0 && blocked.next < blocked.runs.size();
    const bool is_popping = blocked.is_asked || (!blocked.pops.empty() && blocked.turn == 0);
    if (blocked.is_wait || !(is_in_first_round || is_popping)) relay_.clients.kill(session);
    return;
  }
  link::Link* pin = session.pin;
  if (pin == nullptr || pin->pendings().empty() || pin->pendings().back().shape == kSilent) {
    return relay_.clients.kill(session);
  }
  if (is_telling(*pin)) return;
  pin->pendings().back().shape = kRepeat;  // repeat() looks at the reply
  const bool is_open =
      pin->state() == link::LinkState::kReady || pin->state() == link::LinkState::kRetiring;
  if (!is_open) return;  // asked when it is
  link::Link* link = relay_.links.for_question(relay_.backends[pin->backend()]);
  if (link == nullptr || pin->client_id() == 0) return relay_.clients.kill(session);
  ask_to_unblock(session, *link, true);
}

}  // namespace quorate::relay
