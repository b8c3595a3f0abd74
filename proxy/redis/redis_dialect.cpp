#include "proxy/redis/redis_dialect.h"

#include <algorithm>
#include <array>

#include "backends/redis/handshake.h"
#include "backends/wire/command_error.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/saturating.h"
#include "consensus/base/text.h"
#include "proxy/redis/config_secrets.h"
#include "proxy/redis/versioned_links.h"

namespace quorate::relay {

using wire::CommandFlag;
using wire::CommandSpec;
using wire::RedisCommand;
using wire::RouteClass;

namespace {

std::string refusal_text(std::string_view before, std::string_view name, std::string_view behind) {
  return std::string(before).append(name).append(behind);
}

/// Whether something may have been changed if no answer comes. Commands about no key say neither
/// that they write nor that they only read.
bool may_write(const CommandSpec& spec) {
  if (spec.flags.has(CommandFlag::kReadonly) || spec.name.ends_with("|help")) return false;
  switch (spec.id) {
    case RedisCommand::kPing:
    case RedisCommand::kEcho:
    case RedisCommand::kTime:
    case RedisCommand::kLastsave:
    case RedisCommand::kInfo:
    case RedisCommand::kLolwut:
    case RedisCommand::kRole:
    case RedisCommand::kCommand:
    case RedisCommand::kCommandCount:
    case RedisCommand::kCommandDocs:
    case RedisCommand::kCommandGetkeys:
    case RedisCommand::kCommandInfo:
    case RedisCommand::kCommandList:
    case RedisCommand::kConfigGet:
    case RedisCommand::kScriptExists:
    case RedisCommand::kFunctionStats:
    case RedisCommand::kFunctionList:
    case RedisCommand::kFunctionDump: return false;
    default: return true;
  }
}

bool is_evalsha(RedisCommand command) {
  return command == RedisCommand::kEvalsha || command == RedisCommand::kEvalshaRo;
}

JoinKind join_kind(wire::ReplyJoin how) {
  switch (how) {
    case wire::ReplyJoin::kByPosition: return JoinKind::kElements;
    case wire::ReplyJoin::kSum: return JoinKind::kSum;
    case wire::ReplyJoin::kMinimum: return JoinKind::kMinimum;
    case wire::ReplyJoin::kEachMinimum: return JoinKind::kEachMinimum;
    case wire::ReplyJoin::kConcatenate: return JoinKind::kConcat;
    case wire::ReplyJoin::kFirstNonNil: return JoinKind::kFirstNonNil;
    case wire::ReplyJoin::kFirstSuccess: return JoinKind::kFirstSuccess;
    case wire::ReplyJoin::kNone:
    case wire::ReplyJoin::kAllOk:
    case wire::ReplyJoin::kSame: break;
  }
  return JoinKind::kFirst;
}

}  // namespace

RedisDialect::RedisDialect(Core& relay)
    : QuestionReceiver(relay),
      relay_(relay),
      replication_(relay, std::bind_front(&RedisDialect::on_tried, this)),
      rounds_(relay, std::bind_front(&RedisDialect::on_round, this)) {}

link::Greeting RedisDialect::greeting(const link::Link& link,
                                      const link::Credentials& credentials) {
  return is_versioned(relay_, link) ? Replication::greeting(credentials)
                                    : redis::greeting(link.flavor(), credentials);
}

link::GreetingVerdict RedisDialect::judge_greeting(const link::Link& link, std::string_view reply) {
  if (!is_versioned(relay_, link)) return redis::judge_greeting_reply(link.flavor(), reply);
  return replication_.judge_greeting(relay_.backends.plan_of(link.backend()), link, reply);
}

Pick RedisDialect::pick_tracked(Session& session, link::Backend& backend, link::Link*& link) {
  const auto verdict = invalidations_.pick(session, backend, link);
  if (verdict == Invalidations::Verdict::kReady) return Pick::kLink;
  return verdict == Invalidations::Verdict::kWait ? Pick::kWait : Pick::kUnavailable;
}

// --- to one backend ---

// pick_link(), and the link speaks of the session's database when it returns kLink.
Pick RedisDialect::pick_for_database(Session& session, link::Backend& backend, Use use,
                                     link::Link*& link) {
  const auto pick = relay_.links.pick(session, backend, use, link);
  if (pick != Pick::kLink) return pick;
  if (session.database != link->database()) [[unlikely]] {
    if (!backend.knows_database(session.database)) {
      // A backend without this database would run the command in another one: ask before.
      const auto inquiry = inquiries_.find(session.client_id);
      if (inquiry != inquiries_.end() && !inquiry->second.refusal.empty()) {
        return Pick::kUnavailable;
      }
      ask_database(session, *link, session.database);
      return Pick::kWait;
    }
    relay_.requests.select_database(*link, session.database);
  }
  if (session.has_lent) [[unlikely]]
    invalidations_.say_caching(session, *link);
  return pick;
}

bool RedisDialect::send_to(Session& session, const CommandSpec& spec, link::Backend& backend,
                           std::string_view raw, uint8_t shape) {
  const auto use = raw.size() > limits::kReadBytes ? Use::kLarge : Use::kAny;
  return send_for(session, spec, backend, use, raw, shape);
}

bool RedisDialect::send_for(Session& session, const CommandSpec& spec, link::Backend& backend,
                            Use use, std::string_view raw, uint8_t shape) {
  link::Link* link = nullptr;
  // Clients send these to a server that runs a long script, and such a server refuses SELECT.
  const bool needs_no_database =
      spec.id == RedisCommand::kPing || spec.id == RedisCommand::kFunctionStats;
  switch (needs_no_database ? relay_.links.pick(session, backend, use, link)
                            : pick_for_database(session, backend, use, link)) {
    case Pick::kWait: return false;
    case Pick::kUnavailable: return refuse_pick(session, backend);
    case Pick::kLink: break;
  }
  if (spec.id == RedisCommand::kConfigGet) {
    forward_config_get(session, *link, raw);
    return true;
  }
  const wire::CommandForm form = form_of(spec);
  const Fenced fenced(relay_.fences, *link, !form.is_known);
  relay_.requests.forward(session, *link, raw.data(), raw.size(),
                          {.is_write = may_write(spec),
                           .shape = shape,
                           .detail = session.database,
                           .wrong_types = form.wrong_types});
  return true;
}

// A join holds the reply until it is whole, so that every password in it can be masked.
void RedisDialect::forward_config_get(Session& session, link::Link& link, std::string_view raw) {
  Join& join = relay_.joins.open(session, JoinKind::kSettings, 1, false);
  relay_.requests.append(link, raw);
  relay_.joins.forward_fragment(session, link, join, 0, false);
}

// --- dispatch ---

// Most commands by far have one key, at a fixed place, and come from a client that has said nothing
// out of the ordinary: what those pass through is here, and all else is one look away.
[[gnu::always_inline]] inline bool RedisDialect::dispatch(Session& session, std::string_view raw) {
  const auto lookup = wire::look_up_command(request_.arguments);
  const bool is_ordinary = lookup.error == wire::CommandError::kNone && !session.any_detour() &&
                           !relay_.pauses.any() && raw.size() <= limits::kReadBytes;
  if (is_ordinary) [[likely]] {
    const CommandSpec& spec = *lookup.spec;
    const uint8_t key = wire::lone_key_of(spec.id);
    const wire::CommandForm form = form_of(spec);
    if (key != 0 && form.is_known) [[likely]] {
      link::Backend& backend =
          relay_.backends.for_only_key(relay_.pools[session.pool], request_.arguments[key]);
      link::Link* link = backend.plain_link(session.flavor, session.id.place);
      if (link != nullptr && link->has_room() && link->database() == session.database) [[likely]] {
        session.last_command = static_cast<uint16_t>(spec.id);
        relay_.requests.forward(session, *link, raw.data(), raw.size(),
                                {.is_write = !spec.flags.has(CommandFlag::kReadonly),
                                 .detail = session.database,
                                 .wrong_types = form.wrong_types});
        return true;
      }
    }
  }
  return dispatch_with_care(session, lookup, raw);
}

// What was asked for the sake of a command, and is answered when it needs no answer any more,
// counts for no other.
[[gnu::noinline]] bool RedisDialect::dispatch_with_care(Session& session,
                                                        const wire::CommandLookup& lookup,
                                                        std::string_view raw) {
  const bool done = dispatch_by_circumstances(session, lookup, raw);
  if (done && !inquiries_.empty()) inquiries_.erase(session.client_id);
  if (done && session.tracking != nullptr) [[unlikely]]
    end_tracked_command(session, lookup.spec);
  return done;
}

bool RedisDialect::dispatch_by_circumstances(Session& session, const wire::CommandLookup& lookup,
                                             std::string_view raw) {
  if (lookup.error != wire::CommandError::kNone) [[unlikely]] {
    if (session.authenticated && lookup.error == wire::CommandError::kUnknownCommand) {
      return dispatch_unknown(session, raw);
    }
    abort_transaction(session, lookup.spec);
    if (session.authenticated && lookup.error == wire::CommandError::kUnknownSubcommand &&
        lookup.spec->id == RedisCommand::kClient) {
      return client(session, RedisCommand::kUnknown);
    }
    text_.clear();
    wire::append_command_error(text_, lookup, request_.arguments);
    relay_.output.reply_own_error(session, text_);
    return true;
  }
  const CommandSpec& spec = *lookup.spec;
  if (session.restricted) [[unlikely]] {
    if (!session.authenticated && !spec.flags.has(CommandFlag::kNoAuth)) {
      return refuse(session, "NOAUTH Authentication required.");
    }
    if (session.in_subscriber_mode() && refuse_for_subscriber(session, spec)) return true;
    if (session.user != nullptr && refuse_by_user(session, spec)) return true;
  }
  if (session.user == nullptr && needs_named_user(session, spec)) [[unlikely]] {
    abort_transaction(session);
    return refuse(session, no_permission(spec));
  }
  if (needs_guard(session, spec)) return dispatch_guarded(session, spec, raw);
  return dispatch_permitted(session, spec, raw);
}

bool RedisDialect::dispatch_permitted(Session& session, const CommandSpec& spec,
                                      std::string_view raw) {
  if (session.versioned()) return dispatch_replicated(session, spec, raw);
  if (session.reads_replicas && reads_only(session, spec)) return to_replica(session, spec, raw);
  session.last_command = static_cast<uint16_t>(spec.id);
  if (relay_.pauses.holds_writes(session.pool) && is_held_up(session, spec)) [[unlikely]] {
    if (spec.id != RedisCommand::kFcall) {
      relay_.pauses.hold(session);
      return false;
    }
    if (waits_as_function(session)) return false;
  }
  if (refuse_database(session, spec)) return true;
  if (session.transaction != nullptr) [[unlikely]] {
    if (session.transaction->open) return transact(session, spec, raw);
  }
  const uint8_t key = wire::lone_key_of(spec.id);
  if (key == 0) return route(session, spec, raw);
  link::Backend& backend =
      relay_.backends.for_key(relay_.pools[session.pool], request_.arguments[key]);
  return send_to(session, spec, backend, raw, kAsIs);
}

// A line is sent on as an array, framed again, so that what follows sees one kind of command only.
[[gnu::noinline]] bool RedisDialect::dispatch_inline(Session& session) {
  encoded_.clear();
  wire::append_command(encoded_, request_.arguments);
  const size_t inline_size = request_.size;
  const auto status =
      wire::frame_request(encoded_.data(), encoded_.data() + encoded_.size(), {}, request_);
  ASSERT(status == wire::RequestStatus::kComplete);
  const bool done = dispatch(session, encoded_);
  request_.size = inline_size;
  return done;
}

// --- framing ---

size_t RedisDialect::step(Session& session, const char* begin, const char* end) {
  static constexpr wire::RequestLimits kUnauthenticated{.count = limits::kUnauthenticatedCount,
                                                        .bulk = limits::kUnauthenticatedBulk,
                                                        .authenticated = false};
  const wire::RequestLimits& limits =
      session.authenticated ? relay_.pools[session.pool].request_limits : kUnauthenticated;
  switch (wire::frame_request(begin, end, limits, request_)) {
    case wire::RequestStatus::kComplete:
      if (request_.is_inline) [[unlikely]]
        return dispatch_inline(session) ? request_.size : 0;
      return dispatch(session, {begin, request_.size}) ? request_.size : 0;
    case wire::RequestStatus::kNothing: return request_.size;
    case wire::RequestStatus::kIncomplete: return 0;
    case wire::RequestStatus::kLarge: return begin_large(session, begin, end);
    case wire::RequestStatus::kError: refuse_framing(session, request_.error); break;
  }
  return static_cast<size_t>(end - begin);
}

Dialect::LargePart RedisDialect::feed_large(Session& session, const char* begin, const char* end) {
  const auto progress = std::get<wire::RequestScanner>(session.large->scanner).feed(begin, end);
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

bool RedisDialect::step_held(Session& session) {
  auto large = std::move(session.large);  // a dispatched command leaves none behind
  const std::string& bytes = large->held;
  const wire::RequestLimits limits{.count = limits::kMultibulkCount,
                                   .bulk = static_cast<int64_t>(limits::kBulkBytes)};
  const auto status =
      wire::frame_request(bytes.data(), bytes.data() + bytes.size(), limits, request_);
  ASSERT(status == wire::RequestStatus::kComplete);
  if (dispatch(session, bytes)) return true;
  session.large = std::move(large);
  return false;
}

void RedisDialect::refuse_framing(Session& session, std::string_view error) {
  text_.assign("-ERR Protocol error: ").append(error).append("\r\n");
  relay_.output.reply_own_error(session, text_);
  session.closing = true;
}

void RedisDialect::refuse_held(Session& session) {
  abort_transaction(session);
  refuse(session, "ERR command is larger than max_split, and has to be held or split");
}

bool RedisDialect::refuse(Session& session, std::string_view error) {
  text_.clear();
  wire::append_error(text_, error);
  relay_.output.reply_own_error(session, text_);
  return true;
}

bool RedisDialect::refuse_arity(Session& session, const CommandSpec& spec) {
  text_.clear();
  wire::append_wrong_arity(text_, spec);
  relay_.output.reply_own_error(session, text_);
  return true;
}

bool RedisDialect::refuse_form(Session& session, std::string_view container) {
  return refuse(session, std::string("ERR unknown subcommand or wrong number of arguments for '")
                             .append(request_.arguments[1])
                             .append("'. Try ")
                             .append(container)
                             .append(" HELP."));
}

bool RedisDialect::refuse_pick(Session& session, const link::Backend& backend) {
  const auto inquiry = inquiries_.find(session.client_id);
  if (session.tracking != nullptr && !session.tracking->refusal.empty()) {
    return refuse(session, std::exchange(session.tracking->refusal, {}));
  }
  if (session.side_deadline == relay_.turn.now() && backend.available()) {
    return refuse(session,
                  "ERR all side_connections to backend " + backend.label() + " are in use");
  }
  if (inquiry != inquiries_.end() && !inquiry->second.refusal.empty()) {
    text_ = std::move(inquiry->second.refusal);
    const bool is_lost = inquiry->second.is_lost;
    inquiries_.erase(inquiry);
    if (is_lost && relay_.clients.hang_up(session, true)) return true;
  } else {
    if (relay_.clients.hang_up(session, true)) return true;
    text_.clear();
    append_end(text_, backend, {}, RequestEnd::kNotExecuted);
  }
  relay_.output.reply_own_error(session, text_);
  return true;
}

void RedisDialect::append_end(std::string& out, const link::Backend& backend, const link::Pending&,
                              RequestEnd end) {
  switch (end) {
    case RequestEnd::kNotExecuted:
      out.append("-ERR backend ").append(backend.label()).append(" unavailable\r\n");
      return;
    case RequestEnd::kTimedOut:
      out.append("-ERR backend ").append(backend.label()).append(" timed out\r\n");
      return;
    case RequestEnd::kUnknown:
      out.append("-INDETERMINATE backend ").append(backend.label());
      out.append(": outcome unknown\r\n");
      return;
  }
}

// --- large commands ---

// A large command goes to its backend as it comes, if its first arguments tell which; otherwise it
// is held until it is complete.
size_t RedisDialect::begin_large(Session& session, const char* begin, const char* end) {
  const auto& arguments = request_.arguments;
  // Its name should be here; one that is this long is nobody's, and is not waited for.
  if (arguments.empty() && static_cast<size_t>(end - begin) <= limits::kLearnedNameBytes) return 0;
  const size_t count = static_cast<size_t>(request_.declared_count);
  const auto start = [&](session::LargeInput::Sink sink) -> session::LargeInput& {
    session.large = std::make_unique<session::LargeInput>(
        wire::RequestScanner(
            {.count = request_.declared_count - static_cast<int64_t>(arguments.size()),
             .bulk = session.authenticated
                         ? static_cast<int64_t>(relay_.pools[session.pool].plan->limits.max_value)
                         : limits::kUnauthenticatedBulk,
             .authenticated = session.authenticated}),
        sink);
    return *session.large;
  };
  const auto hold = [&] {
    start(session::LargeInput::Sink::kHold).held.assign(begin, request_.size);
    return request_.size;
  };
  const CommandSpec* spec = arguments.empty() ? nullptr : wire::find_command(request_.name());
  if (spec == nullptr || !may_stream(session, *spec)) return hold();
  // Where its slot is not, it has to be sent a second time.
  if (relay_.pools[session.pool].plan->by_slot) return hold();
  // They may name another database.
  if (spec->id == RedisCommand::kCopy || spec->id == RedisCommand::kMove) return hold();
  // What is queued, or has to wait, is decided upon when it is whole.
  const bool queues = session.transaction != nullptr && session.transaction->open;
  const bool is_told = session.tracking != nullptr && session.tracking->caching;
  if (queues || is_told || relay_.pauses.holds_writes(session.pool)) return hold();
  if (!spec->accepts_count(count)) {
    refuse_arity(session, *spec);
    start(session::LargeInput::Sink::kNowhere);
    return request_.size;
  }
  PoolRuntime& pool = relay_.pools[session.pool];
  const auto to = wire::route_of(*spec, arguments).to;
  const bool by_one_key =
      to == RouteClass::kByKey && spec->single_key != 0 && spec->single_key < arguments.size();
  const bool any_key_will_do = pool.plan->members.size() == 1 &&
                               (to == RouteClass::kByKey || to == RouteClass::kSplitGet ||
                                to == RouteClass::kSplitSet || to == RouteClass::kSplitCount);
  if (!by_one_key && !any_key_will_do) return hold();

  link::Backend& backend = by_one_key ? relay_.backends.for_key(pool, arguments[spec->single_key])
                                      : relay_.backends[pool.plan->members.front()];
  link::Link* link = nullptr;
  switch (pick_for_database(session, backend, Use::kLarge, link)) {
    case Pick::kWait: return 0;
    case Pick::kUnavailable:
      refuse_pick(session, backend);
      start(session::LargeInput::Sink::kNowhere);
      return request_.size;
    case Pick::kLink: break;
  }
  start(session::LargeInput::Sink::kLink);
  relay_.uploads.begin(session, *link, {begin, request_.size},
                       {.is_write = may_write(*spec), .detail = session.database});
  return request_.size;
}

/// Whether the command at hand is one that a server's replicas may get. Of scripts that nobody
/// showed, and of functions (but see waits_as_function()), it is assumed.
bool RedisDialect::may_replicate(const Session& session, const CommandSpec& spec) const {
  const auto writes = [](std::string_view script) {
    const std::string_view first_line = script.substr(0, script.find('\n'));
    return !first_line.starts_with("#!") || first_line.find("no-writes") == std::string_view::npos;
  };
  switch (spec.id) {
    case RedisCommand::kEval: return writes(request_.arguments[1]);
    case RedisCommand::kEvalsha: {
      const std::string name = base::lower(request_.arguments[1]);
      const auto body = relay_.facts.scripts.find(session.pool, name);
      return body == nullptr || writes(*body);
    }
    case RedisCommand::kPfcount:
    case RedisCommand::kPublish:
    case RedisCommand::kSpublish:
    case RedisCommand::kFcall: return true;
    default: return spec.flags.has(CommandFlag::kWrite);
  }
}

/// By CLIENT PAUSE WRITE, as a server does: what its replicas would get.
bool RedisDialect::is_held_up(const Session& session, const CommandSpec& spec) const {
  if (spec.id != RedisCommand::kExec) return may_replicate(session, spec);
  return session.transaction != nullptr && session.transaction->writes;
}

bool RedisDialect::route(Session& session, const CommandSpec& spec, std::string_view raw) {
  const auto& arguments = request_.arguments;
  PoolRuntime& pool = relay_.pools[session.pool];
  const wire::Route route = wire::route_of(spec, arguments);
  switch (route.to) {
    case RouteClass::kByKey: return to_keys_backend(session, spec, raw);
    case RouteClass::kByChannel: return publish(session, spec, raw);
    case RouteClass::kSplitGet:
    case RouteClass::kSplitCount: return split(session, spec, route, 1, raw);
    case RouteClass::kSplitSet:
      if (arguments.size() % 2 == 0) return refuse_arity(session, spec);
      return split(session, spec, route, 2, raw);
    case RouteClass::kByCursor: return scan(session, spec, raw);
    case RouteClass::kAnyBackend: {
      link::Backend& any = relay_.backends.any(pool, session);
      // Asked what runs it must not wait behind that.
      if (spec.id == RedisCommand::kFunctionStats && lets_wait(session, any) &&
          relay_.links.keep_side_ready(session, any)) {
        return send_for(session, spec, any, Use::kLarge, raw, kAsIs);
      }
      return to_one(session, spec, any, raw);
    }
    case RouteClass::kLocal:
      // One list at a time: all workers write theirs before max_client_output can count it.
      if (spec.id == RedisCommand::kClientList && session.slots.in_flight() != 0) {
        session.wait = session::Wait::kAnswered;
        return false;
      }
      return answer_locally(session, spec, raw);
    case RouteClass::kAllBackends:
      if (!to_all(session, spec, route.join, raw)) return false;
      if (spec.container == RedisCommand::kScript) note_script_command(session, spec);
      if (spec.id == RedisCommand::kConfigResetstat) relay_.facts.reset_statistics();
      return true;
    case RouteClass::kConnectionBound: return to_own_connection(session, spec, raw);
    case RouteClass::kAdminDenied: return to_servers(session, spec, raw);
  }
  return true;
}

bool RedisDialect::to_own_connection(Session& session, const CommandSpec& spec,
                                     std::string_view raw) {
  using session::TopicKind;
  switch (spec.id) {
    case RedisCommand::kMulti:
    case RedisCommand::kExec:
    case RedisCommand::kDiscard:
    case RedisCommand::kWatch:
    case RedisCommand::kUnwatch: return transact(session, spec, raw);
    case RedisCommand::kSubscribe: return subscribe(session, TopicKind::kChannel);
    case RedisCommand::kPsubscribe: return subscribe(session, TopicKind::kPattern);
    case RedisCommand::kSsubscribe: return subscribe(session, TopicKind::kShard);
    case RedisCommand::kUnsubscribe: return unsubscribe(session, TopicKind::kChannel);
    case RedisCommand::kPunsubscribe: return unsubscribe(session, TopicKind::kPattern);
    case RedisCommand::kSunsubscribe: return unsubscribe(session, TopicKind::kShard);
    case RedisCommand::kWait: return wait_for_replicas(session, spec, raw);
    case RedisCommand::kClientTracking: return client_tracking(session);
    case RedisCommand::kClientCaching: return client_caching(session);
    case RedisCommand::kMonitor: return monitor(session, spec);
    default: break;
  }
  if (spec.flags.has(CommandFlag::kBlocking)) return block(session, spec, raw);
  return refuse(session, refusal_text("ERR '", spec.name,
                                      "' needs a backend connection of its own, which quorate "
                                      "does not lend for it"));
}

bool RedisDialect::to_keys_backend(Session& session, const CommandSpec& spec,
                                   std::string_view raw) {
  const auto& arguments = request_.arguments;
  PoolRuntime& pool = relay_.pools[session.pool];
  const wire::KeyWalk keys(spec, arguments);
  if (keys.error() == wire::KeyError::kAskServer) {
    return to_answered_keys_backend(session, spec, raw);
  }
  const bool is_script = spec.categories.has(wire::AclCategory::kScripting);
  // Without a key, or with arguments that name none: whichever server it is, it will say so. A
  // script without keys runs where all of them do: what it keeps for itself, it finds again.
  if (keys.empty()) {
    link::Backend& any = is_script ? first_backend(pool) : relay_.backends.any(pool, session);
    return is_script ? run_script(session, spec, any, raw) : to_one(session, spec, any, raw);
  }
  link::Backend& backend = relay_.backends.for_key(pool, arguments[keys.front()]);
  if (pool.plan->members.size() > 1) {
    for (const auto key : keys) {
      if (&relay_.backends.for_key(pool, arguments[key.index]) != &backend) {
        return refuse(session, kCrossSlot);
      }
    }
  }
  return is_script ? run_script(session, spec, backend, raw) : to_one(session, spec, backend, raw);
}

/// False: it is none that was forwarded whole.
bool RedisDialect::frame_again(std::string_view request, wire::Request& framed) {
  const wire::RequestLimits limits{.count = limits::kMultibulkCount,
                                   .bulk = static_cast<int64_t>(limits::kBulkBytes)};
  return wire::frame_request(request.data(), request.data() + request.size(), limits, framed) ==
             wire::RequestStatus::kComplete &&
         !framed.arguments.empty();
}

std::optional<std::string> RedisDialect::first_key_of(std::string_view request) const {
  wire::Request framed;
  if (!frame_again(request, framed)) return std::nullopt;
  const auto lookup = wire::look_up_command(framed.arguments);
  if (lookup.error != wire::CommandError::kNone) return std::nullopt;
  const wire::KeyWalk keys(*lookup.spec, framed.arguments);
  if (keys.empty()) return std::nullopt;
  return std::string(framed.arguments[keys.front()]);
}

link::Backend& RedisDialect::first_backend(PoolRuntime& pool) {
  for (const cluster::BackendId member : pool.plan->members) {
    if (relay_.backends[member].available()) return relay_.backends[member];
  }
  return relay_.backends[pool.plan->members.front()];
}

bool RedisDialect::run_script(Session& session, const CommandSpec& spec, link::Backend& backend,
                              std::string_view raw) {
  note_script_command(session, spec);
  switch (prepare_script(session, spec, backend)) {
    case Prepared::kReady: break;
    case Prepared::kWait: return false;
    case Prepared::kRefused: return true;
  }
  // PING and SCRIPT KILL will not get past it, and not connect either.
  if (relay_.pools[session.pool].plan->members.size() == 1)
    relay_.links.keep_side_ready(session, backend);
  return to_one(session, spec, backend, raw);
}

uint8_t RedisDialect::shape_of(RedisCommand command) {
  return is_evalsha(command) ? kRepeat : kAsIs;
}

bool RedisDialect::to_one(Session& session, const CommandSpec& spec, link::Backend& backend,
                          std::string_view raw) {
  return send_to(session, spec, backend, raw, shape_of(spec.id));
}

Pick RedisDialect::pick_shared(Session& session, link::Backend& backend, link::Link*& link) {
  return pick_for_database(session, backend, Use::kShared, link);
}

// To one backend, whose count of receivers is corrected by the clients it cannot see
// (subscriber_counts.h); not so inside MULTI or a script.
bool RedisDialect::publish(Session& session, const CommandSpec& spec, std::string_view raw) {
  const std::string_view channel = request_.arguments[1];
  link::Backend& backend = relay_.backends.for_key(relay_.pools[session.pool], channel);
  if (!relay_.facts.subscriber_counts.any_unseen()) return to_one(session, spec, backend, raw);
  link::Link* link = nullptr;
  const auto use = raw.size() > limits::kReadBytes ? Use::kLarge : Use::kShared;
  switch (pick_for_database(session, backend, use, link)) {
    case Pick::kWait: return false;
    case Pick::kUnavailable: return refuse_pick(session, backend);
    case Pick::kLink: break;
  }
  Join& join = relay_.joins.open(session, JoinKind::kReceivers, 1, false);
  join.is_write = true;
  join.opcode = static_cast<uint16_t>(spec.id);
  join.memory.keys = channel;
  relay_.requests.append(*link, raw);
  relay_.joins.forward_fragment(session, *link, join, 0, true, form_of(spec).wrong_types);
  return true;
}

bool RedisDialect::to_all(Session& session, const CommandSpec& spec, wire::ReplyJoin how,
                          std::string_view raw) {
  PoolRuntime& pool = relay_.pools[session.pool];
  const auto& members = pool.plan->members;
  parts_.clear();
  // What an ejected backend has is nobody's now; but it must not keep what is to be removed.
  std::set<cluster::BackendId> targets = pool.plan->holders;
  if (may_write(spec)) targets.insert(members.begin(), members.end());
  for (const cluster::BackendId target : targets) {
    parts_.push_back({.backend = relay_.backends.find(target), .link = nullptr, .keys = 0});
  }
  if (parts_.empty()) return refuse_pick(session, relay_.backends[members.front()]);
  const bool kills = spec.id == RedisCommand::kScriptKill || spec.id == RedisCommand::kFunctionKill;
  const link::Backend* urgent = kills ? choose_where_to_kill(session) : nullptr;
  for (size_t i = 0; i < parts_.size(); ++i) {
    const auto use = parts_[i].backend == urgent ? Use::kUrgent : Use::kShared;
    // A kill needs no database, and a server that runs a long script refuses SELECT.
    switch (kills ? relay_.links.pick(session, *parts_[i].backend, use, parts_[i].link)
                  : pick_for_database(session, *parts_[i].backend, use, parts_[i].link)) {
      case Pick::kWait: return false;
      case Pick::kUnavailable:
        if (!kills || parts_.size() == 1) return refuse_pick(session, *parts_[i].backend);
        parts_.erase(parts_.begin() + static_cast<std::ptrdiff_t>(i--));  // nothing to kill there
        break;
      case Pick::kLink: break;
    }
  }
  const wire::CommandForm form = form_of(spec);
  if (parts_.size() == 1) {
    const Fenced fenced(relay_.fences, *parts_[0].link, !form.is_known);
    relay_.requests.forward(
        session, *parts_[0].link, raw.data(), raw.size(),
        {.is_write = may_write(spec), .detail = session.database, .wrong_types = form.wrong_types});
    return true;
  }
  Join& join =
      relay_.joins.open(session, join_kind(how), static_cast<uint32_t>(parts_.size()), false);
  join.is_write = may_write(spec);
  if (spec.id == RedisCommand::kScriptExists) note_known_scripts(session, join);
  if (spec.id == RedisCommand::kRandomkey) {
    join.opaque = static_cast<uint32_t>(relay_.random.below(parts_.size()));
  }
  for (uint32_t i = 0; i < parts_.size(); ++i) {
    const Fenced fenced(relay_.fences, *parts_[i].link, !form.is_known);
    relay_.requests.append(*parts_[i].link, raw);
    relay_.joins.forward_fragment(session, *parts_[i].link, join, i, join.is_write,
                                  form.wrong_types);
  }
  return true;
}

/// What ends a script must not wait behind it: it goes where one runs, by all that is known here,
/// or to all that are there, and one that was ejected, maybe for that. Returned: whom it has to
/// reach past what keeps others away.
const link::Backend* RedisDialect::choose_where_to_kill(const Session& session) {
  const auto busy = std::ranges::find_if(
      parts_, [&](const Part& part) { return lets_wait(session, *part.backend); });
  if (busy != parts_.end()) {
    parts_ = {*busy};
    return parts_.front().backend;
  }
  const auto ejected =
      std::ranges::find_if(parts_, [](const Part& part) { return part.backend->merely_ejected(); });
  if (ejected == parts_.end()) return parts_.size() == 1 ? parts_.front().backend : nullptr;
  std::swap(*ejected, parts_.back());  // its connection is lent once all others are there
  return parts_.back().backend;
}

// MGET, MSET, DEL …: each backend gets one command with its own keys, in the order in which they
// came.
bool RedisDialect::split(Session& session, const CommandSpec& spec, wire::Route route,
                         uint32_t step, std::string_view raw) {
  const auto& arguments = request_.arguments;
  PoolRuntime& pool = relay_.pools[session.pool];
  const PoolPlan& plan = *pool.plan;
  if (plan.members.size() == 1 && !plan.by_slot) {
    return to_one(session, spec, relay_.backends[plan.members.front()], raw);
  }
  constexpr uint32_t kNone = UINT32_MAX;
  const size_t groups =
      plan.by_slot ? cluster::kRedisClusterSlots : relay_.pools.plan().backends.size();
  if (fragment_of_.size() < groups) fragment_of_.resize(groups, kNone);
  owners_.resize((arguments.size() - 1) / step);
  auto owner = owners_.begin();
  parts_.clear();
  for (size_t i = 1; i < arguments.size(); i += step) {
    link::Backend& backend = relay_.backends.for_key(pool, arguments[i]);
    const uint32_t group = plan.group_of(arguments[i], backend.number());
    uint32_t& fragment = fragment_of_[group];
    if (fragment == kNone) {
      fragment = static_cast<uint32_t>(parts_.size());
      parts_.push_back({.backend = &backend, .link = nullptr, .keys = 0, .group = group});
    }
    ++parts_[fragment].keys;
    *owner++ = fragment;
  }
  for (const Part& part : parts_) fragment_of_[part.group] = kNone;
  if (parts_.size() == 1) return to_one(session, spec, *parts_[0].backend, raw);

  for (Part& part : parts_) {
    switch (pick_for_database(session, *part.backend, Use::kShared, part.link)) {
      case Pick::kWait: return false;
      case Pick::kUnavailable: return refuse_pick(session, *part.backend);
      case Pick::kLink: break;
    }
  }

  // Arrays are canonical: what stands between two arguments' ends is an element, header and all.
  const auto end_of = [&](size_t i) { return arguments[i].data() + arguments[i].size() + 2; };
  const char* name = raw.data() + raw.find('$');
  const std::string_view name_element(name, static_cast<size_t>(end_of(0) - name));
  if (plan.by_slot) return send_by_slot(session, spec, route, step, name_element);
  for (const Part& part : parts_) {
    text_.clear();
    wire::append_array(text_, 1 + size_t{part.keys} * step);
    text_.append(name_element);
    relay_.requests.append(*part.link, text_);
  }
  for (size_t key = 0; key < owners_.size(); ++key) {
    // Neighbours that go the same way are copied as one.
    size_t last = key;
    while (last + 1 < owners_.size() && owners_[last + 1] == owners_[key]) ++last;
    const char* element = end_of(key * step);
    const char* behind = end_of((last + 1) * step);
    relay_.requests.append(*parts_[owners_[key]].link,
                           {element, static_cast<size_t>(behind - element)});
    key = last;
  }

  Join& join = relay_.joins.open(session, join_kind(route.join),
                                 static_cast<uint32_t>(parts_.size()), false);
  join.is_write = may_write(spec);
  if (join.kind == JoinKind::kElements) {
    join.memory.order.assign(owners_.begin(), owners_.end());
  }
  for (uint32_t i = 0; i < parts_.size(); ++i) {
    relay_.joins.forward_fragment(session, *parts_[i].link, join, i, join.is_write,
                                  form_of(spec).wrong_types);
  }
  return true;
}

// split(), where several parts may go to one node: each has to be whole before the next.
bool RedisDialect::send_by_slot(Session& session, const CommandSpec& spec, wire::Route route,
                                uint32_t step, std::string_view name_element) {
  const auto& arguments = request_.arguments;
  const auto end_of = [&](size_t i) { return arguments[i].data() + arguments[i].size() + 2; };
  std::vector<std::string> texts(parts_.size());
  for (size_t i = 0; i < parts_.size(); ++i) {
    wire::append_array(texts[i], 1 + size_t{parts_[i].keys} * step);
    texts[i].append(name_element);
  }
  for (size_t key = 0; key < owners_.size(); ++key) {
    const char* element = end_of(key * step);
    texts[owners_[key]].append(element, static_cast<size_t>(end_of((key + 1) * step) - element));
  }
  Join& join = relay_.joins.open(session, join_kind(route.join),
                                 static_cast<uint32_t>(parts_.size()), false);
  join.is_write = may_write(spec);
  if (join.kind == JoinKind::kElements) {
    join.memory.order.assign(owners_.begin(), owners_.end());
  }
  for (uint32_t i = 0; i < parts_.size(); ++i) {
    relay_.requests.append(*parts_[i].link, texts[i]);
    relay_.joins.forward_fragment(session, *parts_[i].link, join, i, join.is_write,
                                  form_of(spec).wrong_types);
  }
  return true;
}

// --- joined replies ---

void RedisDialect::render_join(const Session& session, const Join& join, base::ByteChain& out) {
  if (join.kind == JoinKind::kExec) return keep_exec(session, join);
  if (join.kind == JoinKind::kInfo) {
    text_.clear();
    render_info(session, join, text_);
    return out.append(relay_.chunks, text_);
  }
  if (join.kind == JoinKind::kValues || join.kind == JoinKind::kParts) {
    text_.clear();
    render_parts(session, join, text_);
    return out.append(relay_.chunks, text_);
  }
  size_t executed = 0;
  for (const Fragment& fragment : join.memory.fragments) {
    const bool answered = fragment.end == FragmentEnd::kAnswered;
    executed += answered && !fragment.reply.starts_with('-') ? 1 : 0;
  }
  const bool in_part = join.is_write && executed > 0 && join.kind != JoinKind::kFirstSuccess;
  const auto executed_in_part = [&](const Fragment& fragment, std::string_view why) {
    text_ = "INDETERMINATE executed in part: backend ";
    text_.append(relay_.backends[fragment.backend].label()).append(" ").append(why);
    std::string error;
    wire::append_error(error, text_);
    text_ = std::move(error);
  };
  text_.clear();
  if (const Fragment* failed = join.first_without_reply()) {
    if (in_part && failed->end != FragmentEnd::kUnknown) {
      executed_in_part(*failed, "unavailable");
    } else {
      append_end(text_, relay_.backends[failed->backend], {}, failed->request_end());
    }
  } else if (join.is_too_large()) {
    wire::append_error(text_,
                       "ERR reply is larger than max_split, and comes from several backends");
  } else if (const Fragment* error = join.first_error(); error != nullptr && in_part) {
    const std::string_view said = error->reply;
    executed_in_part(*error, "said: " + std::string(said.substr(1, said.find("\r\n") - 1)));
  }
  if (text_.empty() && join.kind == JoinKind::kReceivers) {
    const std::string_view reply = join.memory.fragments[0].reply;
    const auto counted = base::parse_integer<int64_t>(reply.substr(1, reply.find("\r\n") - 1));
    if (!reply.starts_with(':') || !counted) return out.append(relay_.chunks, reply);
    const bool is_shard = join.opcode == static_cast<uint16_t>(RedisCommand::kSpublish);
    const uint64_t unseen = relay_.facts.subscriber_counts.unseen_receivers(
        relay_.backends[join.memory.fragments[0].backend].pool(), join.memory.keys, is_shard);
    wire::append_integer(text_, base::saturating_add(*counted, static_cast<int64_t>(unseen)));
  }
  if (text_.empty() && join.kind == JoinKind::kSettings) {
    text_ = without_secrets(join.memory.fragments[0].reply);
  }
  if (text_.empty() && join.kind == JoinKind::kScan && !join.first_error())
    render_scan(join, text_);
  if (!text_.empty()) {
    out.append(relay_.chunks, text_);
  } else if (!join.render(relay_.chunks, out)) {
    wire::append_error(text_, "ERR the backends' replies do not fit together");
    out.append(relay_.chunks, text_);
  }
}

}  // namespace quorate::relay
