#include "proxy/redis/blocking/shard_pops.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using session::BlockedCommand;
using wire::RedisCommand;

namespace {

bool moves_element(RedisCommand id) {
  return id == RedisCommand::kBlmove || id == RedisCommand::kBrpoplpush;
}

}  // namespace

ShardPops::ShardPops(Core& relay, KeyWaiters& waiters, BlockingRounds& rounds, Databases& databases)
    : relay_(relay),
      waiters_(waiters),
      rounds_(rounds),
      databases_(databases),
      queues_(relay, std::bind_front(&ShardPops::send_try, this)) {}

bool ShardPops::takes(const Command& command) const {
  const Session& session = command.session;
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  const RedisCommand id = command.spec.id;
  const Arguments arguments = command.arguments;
  if (!pool.may_hold_replies() || is_exempt_from_acks(pool, command) ||
      id == RedisCommand::kXread || !waits(id, arguments) || session.replies_off ||
      session.skip_next_reply) {
    return false;
  }
  const bool is_small = arguments.size() <= limits::kBlockingArguments &&
                        command.raw.size() <= limits::kReadBytes &&
                        queues_.has_room(arguments.size());
  return is_small && command.form().is_known && timeout_of(id, arguments) &&
         !error_of_pop(id, arguments) && !error_of_streams(id, arguments);
}

DispatchResult ShardPops::block(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  auto blocked = std::make_unique<BlockedCommand>();
  for (const auto key : wire::KeyWalk(command.spec, arguments)) {
    link::Backend& backend =
        relay_.backends.for_key(relay_.pools[session.pool], arguments[key.index]);
    if (const Stop stop = databases_.require(session, backend)) return *stop;
    blocked->keys.emplace_back(arguments[key.index]);
    if (moves_element(command.spec.id)) break;  // the command does not wait for its destination
  }
  blocked->spec = &command.spec;
  blocked->words.assign(arguments.begin(), arguments.end());
  blocked->ticket = relay_.facts.pop_order.take_ticket();
  blocked->reads_streams = command.spec.id == RedisCommand::kXreadgroup;
  const Milliseconds timeout = timeout_of(command.spec.id, arguments).value_or(Milliseconds());
  rounds_.begin(session, std::move(blocked), timeout, true);
  next(session);
  return kDone;
}

void ShardPops::add_to_queues(Session& session) {
  const BlockedCommand& blocked = *session.blocked;
  if (!blocked.reads_streams) {
    const bool is_list = blocked.spec->categories.has(wire::AclCategory::kList);
    return queues_.add(session, is_list ? PopQueues::Type::kList : PopQueues::Type::kSortedSet, {});
  }
  const auto option =
      std::find_if(blocked.words.begin(), blocked.words.end() - 2,
                   [](const std::string& word) { return wire::is_option(word, "GROUP"); });
  queues_.add(session, PopQueues::Type::kStream, option[1]);
}

void ShardPops::next(Session& session) {
  BlockedCommand& blocked = *session.blocked;
  if (!session.slots.is_open(blocked.slot)) {
    queues_.remove(session);
    waiters_.remove(session);
    session.blocked.reset();
    return relay_.pools.restore_pool(session);
  }
  if (blocked.is_asked) return;
  if (blocked.is_cut_short()) {
    queues_.remove(session);
    return rounds_.end_unblocked(session);
  }
  if (blocked.unblock == BlockedCommand::Unblock::kTimeout ||
      (blocked.rounds > 0 && relay_.turn.now() >= blocked.deadline)) {
    return end(session, nothing_of(blocked.spec->id, is_resp3(session)));
  }
  if (!queues_.contains(session)) add_to_queues(session);
  if (!queues_.is_checked(session)) return;
  if (queues_.lacks_answer(session)) {
    queues_.remove(session);
    return relay_.primaries.schedule_soon(session);
  }
  for (; blocked.rounds == 0 && blocked.next < blocked.keys.size(); ++blocked.next) {
    // XREADGROUP creates its consumer, and may read old entries. So it always has a first try.
    if (blocked.reads_streams ? blocked.next != 0 : !queues_.is_worth_a_try(session, blocked.next))
      continue;
    if (!send_try(session, blocked.next)) relay_.primaries.schedule_soon(session);
    return;
  }
  if (session.has_left) {
    session.closing = true;
    return end(session, {});
  }
  ++blocked.rounds;
  relay_.clients.count_blocked(session, true);
  waiters_.sleep_until(session, blocked.deadline);
  queues_.sleep(session);
}

link::Backend* ShardPops::backend_of(Session& session, Arguments words) {
  bool crosses = false;
  link::Backend* backend =
      backend_of_keys(relay_, {session, *wire::find_command(words.front()), words, {}}, crosses);
  return crosses ? nullptr : backend;
}

bool ShardPops::send_try(Session& session, size_t key) {
  BlockedCommand& blocked = *session.blocked;
  const RedisCommand id = blocked.spec->id;
  // next() is about to end such a command.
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

bool ShardPops::on_reply(Session& session, std::string_view reply) {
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

std::string_view ShardPops::reply_of(const Session& session, std::string_view piece) {
  constexpr std::string_view kMemberAndScore = "*2\r\n";
  const BlockedCommand& blocked = *session.blocked;
  if (!names_its_key(blocked.spec->id) || piece.starts_with('-')) return piece;
  const bool has_score = piece.starts_with(kMemberAndScore);
  text_.clear();
  wire::append_array(text_, has_score ? 3 : 2);
  wire::append_bulk(text_, blocked.keys[blocked.next]);
  return text_.append(piece.substr(has_score ? kMemberAndScore.size() : 0));
}

void ShardPops::end(Session& session, std::string_view reply) {
  queues_.remove(session);
  rounds_.end(session, reply);
}

}  // namespace quorate::redis
