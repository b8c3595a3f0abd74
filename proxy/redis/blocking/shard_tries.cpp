#include "proxy/redis/blocking/shard_tries.h"

#include <vector>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using session::BlockedCommand;
using wire::RedisCommand;

link::Backend* ShardTries::backend_of(Session& session, Arguments words) {
  bool crosses = false;
  link::Backend* backend =
      backend_of_keys(relay_, {session, *wire::find_command(words.front()), words, {}}, crosses);
  return crosses ? nullptr : backend;
}

bool ShardTries::send(Session& session, size_t key) {
  BlockedCommand& blocked = *session.blocked;
  const RedisCommand id = blocked.spec->id;
  // Pops::next() is about to end such a command.
  if (blocked.unblock != BlockedCommand::Unblock::kNo || (session.has_left && blocked.rounds > 0))
    return true;
  std::vector<std::string_view> words(blocked.words.begin(), blocked.words.end());
  if (!blocked.reads_streams) words = for_key(id, words, blocked.keys[key]);
  words = without_waiting(id, words);

  link::Backend* backend = backend_of(session, words);
  link::Link* link = nullptr;
  const relay::SendDecision decision =
      backend != nullptr ? relay_.primaries.admit_write(*backend)
                         : relay::SendDecision{.refusal = std::string(kCrossSlot)};
  if (decision.passes() ? relay_.links.pick_main(session, *backend, link) == Pick::kWait
                        : decision.refusal.empty()) {
    return false;
  }
  blocked.is_asked = true;
  blocked.next = key;
  const link::Pending pending{.owner = session.id,
                              .slot = blocked.slot,
                              .detail = session.database,
                              .arrival = relay_.turn.now(),
                              .kind = link::PendingKind::kClient,
                              .shape = relay::kPop,
                              .is_write = true};
  text_.clear();
  if (!decision.passes()) {
    wire::append_error(text_, decision.refusal);
    relay_.output.answer(session, blocked.slot, text_);
  } else if (link == nullptr) {
    relay_.closer.end_request(*backend, pending, RequestEnd::kNotExecuted);
  } else {
    wire::append_command(text_, words);
    relay_.requests.select_database(*link, session.database);
    relay_.requests.before_command(*link, true);
    relay_.requests.append(*link, text_);
    relay_.requests.expect(*link, pending);
    ++backend->counters.requests;
    backend->counters.request_bytes += text_.size();
    queues_.on_try_sent(session, key);
  }
  return true;
}

bool ShardTries::on_reply(Session& session, std::string_view reply) {
  BlockedCommand& blocked = *session.blocked;
  // As on a server, the client stays blocked while a script runs, or its key has another type.
  const bool is_foreign =
      reply.starts_with("-WRONGTYPE") && !blocked.reads_streams && !moves_element(blocked.spec->id);
  const bool goes_on = is_nothing(reply) || reply == "*0\r\n" ||
                       (blocked.rounds > 0 && (is_foreign || reply.starts_with("-BUSY ")));
  if (queues_.contains(session)) queues_.on_try_answered(session, blocked.next, !goes_on);
  if (!goes_on) {
    queues_.remove(session);  // the next sleeper need not wait for the replicas' acks
    return false;
  }
  blocked.is_asked = false;
  ++blocked.next;
  relay_.clients.schedule(session);
  return true;
}

std::string_view ShardTries::reply_of(const Session& session, std::string_view piece) {
  constexpr std::string_view kMemberAndScore = "*2\r\n";
  const BlockedCommand& blocked = *session.blocked;
  if (!names_its_key(blocked.spec->id) || piece.starts_with('-')) return piece;
  const bool has_score = piece.starts_with(kMemberAndScore);
  text_.clear();
  wire::append_array(text_, has_score ? 3 : 2);
  wire::append_bulk(text_, blocked.keys[blocked.next]);
  return text_.append(piece.substr(has_score ? kMemberAndScore.size() : 0));
}

}  // namespace quorate::redis
