#include "proxy/redis/blocking/blocking_steps.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "backends/redis/handshake.h"
#include "backends/redis/redirection.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using session::BlockedCommand;

namespace {

/// The timeout of a poll, in seconds. The pop would block if the server refused MULTI.
constexpr std::string_view kPollTimeout = "0.100";
/// Enough for MOVED, TRYAGAIN and ASK in a row.
constexpr uint8_t kMaxPollRedirections = 3;

/// Returns false unless `reply` is the count of WAIT or the two counts of WAITAOF. Lowers `least`
/// to these counts.
bool keep_lowest(std::string_view reply, std::vector<int64_t>& least) {
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  if (least.size() > 1 && !(cursor.read(element) && element.is_array())) return false;
  for (int64_t& lowest : least) {
    if (!cursor.read(element) || element.type != ':') return false;
    lowest = std::min(lowest, base::parse_integer<int64_t>(element.text).value_or(0));
  }
  return true;
}

/// Appends the blocked command with only the keys of its poll.
void append_part(const BlockedCommand& blocked, std::string& out) {
  std::vector<std::string_view> words = {blocked.words.front()};
  const bool counts_keys = blocked.first_option > 1 + blocked.keys.size();  // BLMPOP 0 2 a b LEFT
  const std::string count = std::to_string(blocked.polled_end - blocked.next);
  if (counts_keys) words.insert(words.end(), {kPollTimeout, count});
  for (size_t i = blocked.next; i < blocked.polled_end; ++i) words.push_back(blocked.keys[i]);
  for (size_t i = blocked.first_option; i < blocked.words.size(); ++i)
    words.push_back(counts_keys ? std::string_view(blocked.words[i]) : kPollTimeout);
  wire::append_command(out, words);
}

}  // namespace

void BlockingSteps::next_of_wait(Session& session) {
  const BlockedCommand& blocked = *session.blocked;
  if (session.pin != nullptr) return;  // a step is not answered yet
  if (blocked.is_cut_short()) return rounds_.end_unblocked(session);
  if (blocked.unblock == BlockedCommand::Unblock::kTimeout) return end_waiting(session);
  for (; blocked.next < blocked.backends.size(); ++session.blocked->next) {
    link::Backend& backend =
        relay_.primaries.primary_of(relay_.backends[blocked.backends[blocked.next]]);
    // A migration has waited for the replicas of the new owners before it removes a node.
    if (backend.removed() && relay_.backends.migration_of(backend).fence != 0) continue;
    if (pin(session, backend)) send_wait(session);
    return;
  }
  end_waiting(session);
}

bool BlockingSteps::pin(Session& session, link::Backend& backend) {
  const auto [result, wait] = relay_.links.pin(session, backend, 1);
  if (wait == Wait::kPrimary ||
      (result == PinResult::kUnavailable && relay_.primaries.waits_after_failure(backend))) {
    relay_.primaries.schedule_soon(session);
    return false;
  }
  if (result != PinResult::kPinned && result != PinResult::kWait) refuse(session, backend, result);
  return result == PinResult::kPinned;
}

void BlockingSteps::refuse(Session& session, const link::Backend& backend, PinResult result) {
  text_.clear();
  if (session.tracking != nullptr && !session.tracking->refusal.empty()) {
    wire::append_error(text_, std::exchange(session.tracking->refusal, {}));
  } else if (result == PinResult::kAllLent) {
    wire::append_error(text_, relay::Links::all_lent_error(backend));
  } else {
    session.closing = session.blocked->is_silent = true;  // as in Output::close_blocked()
    append_no_reply(text_, backend, RequestEnd::kNotExecuted);
  }
  rounds_.end(session, text_);
}

RoundPart BlockingSteps::on_reply(Session& session, const link::Pending& pending,
                                  const link::ReplyPiece& piece) {
  constexpr std::string_view kOneReply = "*1\r\n";
  BlockedCommand& blocked = *session.blocked;
  const std::string_view reply = piece.view();
  switch (static_cast<Step>(pending.opcode)) {
    case kSelected: {
      if (!reply.starts_with('+')) return {.is_reply = true};
      const uint16_t database = link::database_of(session.database);
      session.pin->redis.database = link::with_database(session.pin->redis.database, database);
      relay_.backends.of(*session.pin).databases.add(database);
      break;
    }
    case kQueued:
      if (reply.starts_with('-')) blocked.refusal = reply;
      return {.is_reply = !reply.starts_with('-') && !reply.starts_with('+') && !is_nothing(reply)};
    case kExecuted:
      if (reply.starts_with('-')) {
        const std::string refusal = std::exchange(blocked.refusal, {});
        if (follow(session, refusal.empty() ? reply : refusal)) break;
        if (refusal.empty()) return {.is_reply = true};
        rounds_.end(session, refusal);
        return {};
      }
      // As on a server, the client stays blocked if another client stores a value of another type.
      // That key or an empty key comes first in the poll, and the later keys may have elements.
      if (blocked.rounds > 0 && reply.starts_with("*1\r\n-WRONGTYPE")) {
        ++blocked.next;
        break;
      }
      if (reply.starts_with(kOneReply) && !is_nothing(reply.substr(kOneReply.size()))) {
        return {.is_reply = true, .without = kOneReply.size()};
      }
      blocked.next = blocked.polled_end;
      break;
    case kReplicas:
      if (is_from_former_primary(session, reply)) break;  // the next step asks the new primary
      if (!keep_lowest(reply, blocked.least)) return {.is_reply = true};
      ++blocked.next;
      break;
  }
  relay_.clients.schedule(session);
  return {};
}

void BlockingSteps::send_poll(Session& session) {
  BlockedCommand& blocked = *session.blocked;
  const BlockedCommand::Redirect* redirect = blocked.redirect_of_next();
  link::Backend& backend =
      redirect != nullptr
          ? relay_.backends[redirect->backend]
          : relay_.backends.for_key(relay_.pools[session.pool], blocked.keys[blocked.next]);
  if (!pin(session, backend)) return;
  if (!backend.databases.contains(session.database)) return try_database(session);
  relay_.requests.select_database(*session.pin, session.database);
  // A migrating slot serves several keys at once only if they are all on one node.
  blocked.polled_end =
      redirect != nullptr ? blocked.next + 1 : search_.end_of_run(session, blocked.next);
  if (redirect != nullptr && redirect->is_asking) forwarder_.send_quietly(session, "ASKING");
  forwarder_.send_quietly(session, wire::own_spelling("MULTI"));
  text_.clear();
  append_part(blocked, text_);
  rounds_.send(session, text_, {.is_write = true, .opcode = kQueued, .detail = session.database});
  trim_scratch(text_);
  const std::string exec = wire::encode_command({wire::own_spelling("EXEC")});
  rounds_.send(session, exec, {.is_write = true, .opcode = kExecuted, .detail = session.database});
}

bool BlockingSteps::follow(Session& session, std::string_view error) {
  using Kind = Redirection::Kind;
  BlockedCommand& blocked = *session.blocked;
  const bool lacks_replica = error.starts_with("-NOREPLICAS ") &&
                             relay_.backends.pool_of(*session.pin).plan->has_shard_replicas();
  if (lacks_replica || is_from_former_primary(session, error)) {
    ++blocked.next;  // the next round tries the key again
    return true;
  }
  const Redirection to = redirection_of(error);
  const bool is_torn = error.starts_with("-TRYAGAIN");
  const bool is_redirected = is_torn || to.kind == Kind::kMoved || to.kind == Kind::kAsk;
  if (!is_redirected || !relay_.pools[session.pool].plan->follows_servers) return false;
  const link::Backend* target =
      is_torn ? &relay_.backends.of(*session.pin) : named_backend(relay_, *session.pin, to);
  const BlockedCommand::Redirect* earlier = blocked.redirect_of_next();
  const uint8_t redirections = earlier != nullptr ? earlier->redirections : 0;
  if (target == nullptr || redirections == kMaxPollRedirections) {
    ++blocked.next;  // the nodes or the plan need time, and the next round tries the key again
    return true;
  }
  blocked.redirect = {.key = blocked.next,
                      .backend = target->number(),
                      .is_asking = to.kind == Kind::kAsk,
                      .redirections = static_cast<uint8_t>(redirections + 1)};
  return true;
}

bool BlockingSteps::is_from_former_primary(const Session& session, std::string_view reply) const {
  return reply.starts_with('-') && redirection_of(reply).kind == Redirection::Kind::kPrimary &&
         relay_.primaries.has_failover_target(relay_.backends.of(*session.pin));
}

void BlockingSteps::try_database(Session& session) {
  text_.clear();
  append_select(text_, link::database_of(session.database));
  link::Selection& selected = session.pin->redis.database;
  selected = link::with_database(selected, link::kOpenDatabase);
  rounds_.send(session, text_, {.opcode = kSelected, .detail = session.database});
}

void BlockingSteps::send_wait(Session& session) {
  relay_.requests.select_database(*session.pin, session.database);
  relay_.clients.count_blocked(session, true);
  const BlockedCommand& blocked = *session.blocked;
  std::string left = "0";
  base::Instant until = base::kNever;
  if (blocked.deadline != base::kNever) {
    const auto rest = std::chrono::ceil<Milliseconds>(blocked.deadline - relay_.turn.now());
    left = std::to_string(std::max<int64_t>(rest.count(), 1));
    until = std::max(blocked.deadline, relay_.turn.now()) + kServerLateness;
  }
  marks_.send(session);
  std::vector<std::string_view> words(blocked.words.begin(), blocked.words.end());
  words.back() = left;
  text_.clear();
  wire::append_command(text_, words);
  rounds_.send_blocking(session, text_, {.opcode = kReplicas, .detail = session.database}, until);
}

void BlockingSteps::end_waiting(Session& session) {
  const BlockedCommand& blocked = *session.blocked;
  text_.clear();
  // After CLIENT UNBLOCK, nothing is known about the backends that were not asked.
  const bool is_known = blocked.next != 0 && blocked.next == blocked.backends.size();
  if (blocked.least.size() > 1) wire::append_array(text_, blocked.least.size());
  for (const int64_t count : blocked.least) wire::append_integer(text_, is_known ? count : 0);
  rounds_.end(session, text_);
}

}  // namespace quorate::redis
