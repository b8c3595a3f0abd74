#include "proxy/redis/dialect.h"

#include <utility>

#include "backends/redis/handshake.h"
#include "backends/redis/identity.h"
#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/known_forms.h"
#include "backends/wire/resp_write.h"
#include "backends/wire/route_class.h"
#include "consensus/base/release.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/quorum/quorum_links.h"

namespace quorate::redis {

using wire::CommandFlag;

RedisDialect::RedisDialect(Core& relay)
    : relay_(relay),
      shared_(
          relay, [this](auto&&... result) { blocking_.quorum_tries.on_reply(result...); },
          [this](auto... answer) { blocking_.key_checks.on_answer(answer...); }) {}

[[gnu::always_inline]] inline bool RedisDialect::forward_at_once(Session& session,
                                                                 const wire::CommandSpec& spec,
                                                                 std::string_view raw) {
  const wire::RedisCommand id = spec.id;
  const uint8_t key = wire::lone_key_of(id);
  const wire::CommandForm form = wire::form_of(id, request_.arguments);
  // A key that begins with '~' may be a shard's own. An empty key is followed by its line end.
  if (key != 0 && form.is_known && *request_.arguments[key].data() != '~') [[likely]] {
    link::Backend& backend =
        relay_.backends.for_only_key(relay_.pools[session.pool], request_.arguments[key]);
    link::Link* link = backend.plain_link(session.flavor, session.id.place, raw);
    if (link != nullptr && link->takes_commands() && link->redis.database == session.database)
        [[likely]] {
      if (id == wire::RedisCommand::kGet) [[likely]] {
        session.last_read_key = fingerprint_of_key(request_.arguments[1]);
      } else if (!needs_nothing(id, request_.arguments)) {
        shared_.workload.record_lone_key(session, spec, request_.arguments);
      }
      session.last_command = static_cast<uint16_t>(id);
      if (link->redis.awaits_acks) [[unlikely]]
        before_command(relay_, *link, {session, spec, request_.arguments, raw});
      relay_.requests.forward(session, *link, raw.data(), raw.size(),
                              {.is_write = !spec.flags.has(CommandFlag::kReadonly),
                               .detail = session.database,
                               .wrong_types = form.wrong_types});
      return true;
    }
  }
  return false;
}

[[gnu::always_inline]] inline DispatchResult RedisDialect::dispatch(Session& session,
                                                                    std::string_view raw) {
  const auto lookup = wire::look_up_command(request_.arguments);
  const bool is_ordinary = lookup.error == wire::CommandError::kNone &&
                           !session.needs_slow_path() && !relay_.pauses.any() &&
                           raw.size() <= limits::kReadBytes;
  if (is_ordinary && forward_at_once(session, *lookup.spec, raw)) [[likely]]
    return kDone;
  return dispatch_slow_path(session, lookup, raw);
}

[[gnu::noinline]] Stop RedisDialect::dispatch_with_near_cache(Session& session,
                                                              const wire::CommandLookup& lookup,
                                                              std::string_view raw) {
  if (!filters_.near_cache.is_only_filter(session) || lookup.error != wire::CommandError::kNone ||
      relay_.pauses.any() || raw.size() > limits::kReadBytes) {
    return std::nullopt;
  }
  const Command command{session, *lookup.spec, request_.arguments, raw};
  const bool is_read = command.spec.flags.has(CommandFlag::kReadonly);
  const bool is_listed_read =
      is_read && command.arguments.size() > 1 &&
      relay_.pools[session.pool].plan->policies.is_in_near_cache_list(command.arguments[1]);
  if (is_listed_read) {
    if (const Stop stop = filters_.near_cache.answer(command)) return stop;
  }
  const uint32_t slot = session.slots.next();
  if (!forward_at_once(session, command.spec, raw)) return std::nullopt;
  if (is_listed_read) filters_.near_cache.on_passed(command);
  if (!is_read) filters_.write_filter.on_sent(command, slot);
  return kDone;
}

[[gnu::always_inline]] inline void RedisDialect::drop_answers(const Session& session) {
  shared_.failed.end_command(session);
  data_.end_command(session);
  connection_.end_command(session);
  blocking_.last_ids.end_command(session);
}

relay::Consumed RedisDialect::step(Session& session, const char* begin, const char* end) {
  static constexpr wire::RequestLimits kUnauthenticated{.count = limits::kUnauthenticatedCount,
                                                        .bulk = limits::kUnauthenticatedBulk,
                                                        .authenticated = false};
  const wire::RequestLimits& limits =
      session.authenticated ? relay_.pools[session.pool].request_limits : kUnauthenticated;
  switch (wire::frame_request(begin, end, limits, request_)) {
    case wire::RequestStatus::kComplete:
      if (request_.is_inline) [[unlikely]]
        return {dispatch_inline(session), request_.size};
      return {dispatch(session, {begin, request_.size}), request_.size};
    case wire::RequestStatus::kNothing: return request_.size;
    case wire::RequestStatus::kIncomplete: return 0;
    case wire::RequestStatus::kLarge:
      // Wait for the command's name, unless the name is too long for any command.
      if (request_.arguments.empty() &&
          static_cast<size_t>(end - begin) <= limits::kLearnedNameBytes) {
        return 0;
      }
      return {begin_large(session, begin, end), request_.size};
    case wire::RequestStatus::kError: refuse_framing(session, request_.error); break;
  }
  return static_cast<size_t>(end - begin);
}

[[gnu::noinline]] DispatchResult RedisDialect::begin_large(Session& session, const char* begin,
                                                           const char* end) {
  return relay_.tracer.trace(session, {begin, end}, [&] {
    return large_.begin(session, request_, {begin, request_.size}, {begin + request_.size, end});
  });
}

relay::Dialect::LargePart RedisDialect::feed_large(Session& session, const char* begin,
                                                   const char* end) {
  auto& scanner = std::get<wire::RequestScanner>(session.large->scanner);
  const int64_t left = scanner.arguments_left();
  const auto progress = scanner.feed(begin, end);
  session.large->arguments += static_cast<size_t>(left - scanner.arguments_left());
  LargePart part{.consumed = progress.consumed,
                 .passed_on = progress.consumed,
                 .done = progress.done,
                 .broken = !progress.error.empty()};
  if (part.broken) {
    text_.assign("-ERR Protocol error: ").append(progress.error).append("\r\n");
    part.error = text_;
  }
  return part;
}

DispatchResult RedisDialect::step_held(Session& session) {
  if (!session.large->complete) return large_.stream_held(session);
  auto large = std::move(session.large);  // a finished command must not stay in the session
  Stop progress = large_.try_to_split(session, *large);
  if (!progress) {
    request_.arguments.reserve(large->arguments);
    const bool is_whole = frame_again(large->held, request_);
    ASSERT(is_whole);
    progress = dispatch(session, large->held);
    base::release(request_.arguments);
  }
  if (!progress->is_done()) session.large = std::move(large);
  return *progress;
}

void RedisDialect::refuse_held(Session& session, link::ClientLimit limit) {
  redis::abort_transaction(session);
  drop_answers(session);
  static_cast<void>(shared_.replies.refuse(
      session, limit == link::ClientLimit::kMaxMemory
                   ? kNoMemoryForCommand
                   : "ERR command is larger than max_split, and has to be held or split"));
}

std::string_view RedisDialect::closing_error(link::ClientLimit limit) const {
  return limit == link::ClientLimit::kMaxMemory
             ? "-OOM the proxy is near its max_memory, and closes the clients that hold most\r\n"
             : "-ERR the command was not complete within unfinished_timeout\r\n";
}

void RedisDialect::next_step(Session& session) {
  if (session.has_topics_left()) return connection_.pubsub.next_step(session);
  if (session.blocked->is_wait) return blocking_.steps.next_of_wait(session);
  blocking_.pops.next(session);
}

void RedisDialect::forget(Session& session) {
  drop_answers(session);
  data_.scripts.forget(session);
  if (session.subscriber != nullptr) shared_.subscriptions.forget(session);
}

bool RedisDialect::repeat(Session& session, link::Link& link, const link::Pending& pending,
                          std::string_view reply) {
  if (pending.shape == relay::kLeasedGet)
    return filters_.lease_waits.take_reply(session, link, reply);
  if (pending.shape == relay::kPop) return blocking_.shard_tries.on_reply(session, reply);
  if (pending.is_blocking) return blocking_.unblocker.replace_reply(session, pending, reply);
  if (InvalidationQueue::hides_own_writes(session))
    shared_.invalidation_queue.note_write(session, link, reply);
  if (reply.starts_with('*')) return retries_.on_executed(session, link, reply);
  return data_.scripts.retry(session, link, pending, reply);
}

link::Greeting RedisDialect::greeting(const link::Link& link,
                                      const link::Credentials& credentials) {
  if (link.is_for_busy_server()) {
    return redis::greeting(link.flavor(),
                           {.user = credentials.user, .password = credentials.password});
  }
  if (is_quorum_link(relay_, link)) return replica_greeting(credentials, acceptor::kScripts);
  link::Greeting result = redis::greeting(link.flavor(), credentials);
  const PoolPlan& pool = *relay_.backends.pool_of(link).plan;
  if (pool.has_shard_replicas() && link.kind() == link::LinkKind::kMain &&
      !relay_.backends.plan_of(link.backend()).is_busy_late.has_value())
    ask_for_busy_threshold(result);
  // The near cache outlives a user's new link only if that link reaches the same process.
  const bool is_compared = pool.has_near_cache() && relay_.backends.of(link).separates_users();
  if (pool.has_shard_replicas() || is_compared || link.kind() == link::LinkKind::kPinned)
    ask_for_run_id(result);
  return result;
}

link::GreetingVerdict RedisDialect::judge_greeting(const link::Link& link, std::string_view reply) {
  if (!is_quorum_link(relay_, link)) {
    const relay::BackendPlan& server = relay_.backends.plan_of(link.backend());
    if (server.mark_check.refuses_replica && is_hello_of_replica(reply)) {
      return {.refusal =
                  "the shard's primary is somebody's replica, so a resync would delete what "
                  "clients write there"};
    }
    if (relay_.backends.pool_of(link).plan->has_shard_replicas())
      return judge_greeting_reply(link.flavor(), reply, server.run_id);
    // A pinned link also works without the run_id that it asks for last: see common/client_ids.h.
    const bool is_info =
        link.kind() == link::LinkKind::kPinned && link.greeting_replies_left() == 1;
    if (is_info && reply.starts_with('-')) return {};
    return judge_greeting_reply(link.flavor(), reply, "");
  }
  return shared_.quorum_driver.pools().judge_greeting(relay_.backends.plan_of(link.backend()), link,
                                                      reply);
}

OrWait<Pick> RedisDialect::pick_tracked(Session& session, link::Backend& backend,
                                        link::Link*& link) {
  return shared_.invalidations.pick(session, backend, link);
}

std::optional<std::string> RedisDialect::first_key_of(std::string_view request) const {
  wire::Request framed;
  if (!frame_again(request, framed)) return std::nullopt;
  const auto spec = data_.learned.recall(framed.arguments);
  if (!spec) return std::nullopt;
  const wire::KeyWalk keys(*spec, framed.arguments);
  if (keys.empty()) return std::nullopt;
  return std::string(framed.arguments[keys.front()]);
}

bool RedisDialect::has_only_async_keys(const relay::PoolPlan& plan, std::string_view request) {
  if (!frame_again(request, forwarded_)) return false;
  const auto spec = data_.learned.recall(forwarded_.arguments);
  return spec && is_exempt_from_acks(plan, *spec, forwarded_.arguments);
}

bool RedisDialect::needs_copies(const relay::PoolPlan& plan, std::string_view request) {
  return request_needs_copies(plan, request);
}

[[gnu::noinline]] DispatchResult RedisDialect::dispatch_slow_path(Session& session,
                                                                  const wire::CommandLookup& lookup,
                                                                  std::string_view raw) {
  if (session.has_policies) {
    if (const Stop stop = dispatch_with_near_cache(session, lookup, raw)) return *stop;
  }
  if (connection_.sentinel.is_needed()) [[unlikely]] {
    if (const Stop stop = connection_.sentinel.run(session, lookup, request_.arguments))
      return *stop;
  }
  const DispatchResult progress = relay_.tracer.trace(session, raw, [&] {
    return lookup.error == wire::CommandError::kNone
               ? dispatcher_.dispatch({session, *lookup.spec, request_.arguments, raw})
               : dispatcher_.dispatch_unlisted(session, lookup, request_.arguments, raw);
  });
  if (!progress.is_done()) return progress;
  drop_answers(session);
  if (session.tracking != nullptr) [[unlikely]]
    connection_.tracking.end_tracked_command(session, lookup.spec);
  return kDone;
}

[[gnu::noinline]] DispatchResult RedisDialect::dispatch_inline(Session& session) {
  encoded_.clear();
  wire::append_command(encoded_, request_.arguments);
  const size_t inline_size = request_.size;
  const auto status =
      wire::frame_request(encoded_.data(), encoded_.data() + encoded_.size(), {}, request_);
  ASSERT(status == wire::RequestStatus::kComplete);
  const DispatchResult progress = dispatch(session, encoded_);
  request_.size = inline_size;
  return progress;
}

void RedisDialect::refuse_framing(Session& session, std::string_view error) {
  text_.assign("-ERR Protocol error: ").append(error).append("\r\n");
  relay_.output.reply_own_error(session, text_);
  session.closing = true;
}

}  // namespace quorate::redis
