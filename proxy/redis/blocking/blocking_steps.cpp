#include "proxy/redis/blocking/blocking_steps.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/blocking/blocking_words.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using session::BlockedCommand;

namespace {

constexpr Milliseconds kShortestSlice{100};
constexpr Milliseconds kLongestSlice{1000};
constexpr Milliseconds kSlicePerClient{1};

/// Returns true if the pop got no element.
bool is_nothing(std::string_view reply) {
  return reply == "*-1\r\n" || reply == "_\r\n" || reply == "$-1\r\n";
}

/// Returns the duration in seconds, as the timeout of BLPOP.
std::string seconds_text(Milliseconds duration) {
  const std::string milliseconds = std::to_string(duration.count() % 1000);
  return std::to_string(duration.count() / 1000) + "." + std::string(3 - milliseconds.size(), '0') +
         milliseconds;
}

}  // namespace

void BlockingSteps::next(Session& session) {
  BlockedCommand& blocked = *session.blocked;
  if (session.pin != nullptr) return;  // a step is not answered yet
  const bool all_asked = blocked.next == blocked.runs.size();
  if (all_asked && session.has_left) {
    session.closing = true;
    return rounds_.end(session, {});
  }
  const bool is_late = relay_.turn.now() >= blocked.deadline && (all_asked || blocked.turn > 0);
  if (blocked.unblock == BlockedCommand::Unblock::kError) {
    return rounds_.end(session, rounds_.unblocked_error());
  }
  if (blocked.unblock == BlockedCommand::Unblock::kTimeout || (!blocked.is_wait && is_late) ||
      (blocked.is_wait && all_asked)) {
    return end_waiting(session);
  }
  const auto& run = blocked.runs[all_asked ? blocked.turn % blocked.runs.size() : blocked.next];
  link::Backend& backend = relay_.backends[run.backend];
  const auto result = relay_.links.pin(session, backend, 1).result;
  if (result == PinResult::kWait) return;
  if (result != PinResult::kPinned) {
    text_.clear();
    if (session.tracking != nullptr && !session.tracking->refusal.empty()) {
      wire::append_error(text_, std::exchange(session.tracking->refusal, {}));
    } else if (result == PinResult::kAllLent) {
      wire::append_error(text_, relay::Links::all_lent_error(backend));
    } else {
      if (relay_.clients.hang_up(session)) return;
      append_no_reply(text_, backend, RequestEnd::kNotExecuted);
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

RoundPart BlockingSteps::on_reply(Session& session, const link::Pending& pending,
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

void BlockingSteps::send_poll(Session& session, const BlockedCommand::Run& run) {
  forwarder_.send_quietly(session, "MULTI");
  // The timeout is short, because the pop would block if the server refused MULTI.
  text_.clear();
  append_part(*session.blocked, run.keys, seconds_text(kShortestSlice), text_);
  rounds_.send(session, text_, {.is_write = true, .opcode = kQueued, .detail = session.database});
  text_.clear();
  wire::append_command(text_, {"EXEC"});
  rounds_.send(session, text_, {.is_write = true, .opcode = kExecuted, .detail = session.database});
}

void BlockingSteps::send_slice(Session& session, uint32_t group) {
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

void BlockingSteps::send_wait(Session& session) {
  relay_.clients.count_blocked(session, true);
  const BlockedCommand& blocked = *session.blocked;
  std::string left = "0";
  base::Instant until = base::kNever;
  if (blocked.deadline != base::kNever) {
    const auto rest = std::chrono::ceil<Milliseconds>(blocked.deadline - relay_.turn.now());
    left = std::to_string(std::max<int64_t>(rest.count(), 1));
    until = std::max(blocked.deadline, relay_.turn.now()) + kServerLateness;
  }
  forwarder_.send_quietly(session, "PING");
  text_.clear();
  wire::append_command(text_, {blocked.words[0], blocked.words[1], left});
  rounds_.send_blocking(session, text_, {.opcode = kReplicas, .detail = session.database}, until);
}

void BlockingSteps::append_part(const BlockedCommand& blocked, const std::vector<uint32_t>& keys,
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

void BlockingSteps::end_waiting(Session& session) {
  const BlockedCommand& blocked = *session.blocked;
  if (!blocked.is_wait) return rounds_.end(session, is_resp3(session) ? "_\r\n" : "*-1\r\n");
  text_.clear();
  wire::append_integer(text_, blocked.least == INT64_MAX ? 0 : blocked.least);
  rounds_.end(session, text_);
}

}  // namespace quorate::redis
