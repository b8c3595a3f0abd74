#include "proxy/memcached/text_dialect.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "backends/wire/memcached/memcached_login.h"
#include "backends/wire/memcached/memcached_reply.h"
#include "consensus/base/release.h"
#include "consensus/base/text.h"
#include "proxy/memcached/broadcast.h"
#include "proxy/memcached/text_request.h"
#include "proxy/relay/clients/command_audit.h"

namespace quorate::memcached {

using wire::TextVerb;

// --- framing ---

relay::Consumed TextDialect::step(Session& session, const char* begin, const char* end) {
  if (!session.authenticated) [[unlikely]]
    return log_in(session, begin, end);
  // A bulk read may hold a whole line of keys. Their views need a reservation, as in feed_large().
  if (std::cmp_greater(end - begin, limits::kReadBytes) &&
      !std::string_view(begin, limits::kReadBytes).contains('\n')) [[unlikely]]
    end = begin + limits::kReadBytes;
  const wire::MemcachedLimits limits{
      .value = static_cast<int64_t>(relay_.pools[session.pool].plan->limits.max_value)};
  switch (wire::frame_text_request(begin, end, limits, request_)) {
    case wire::MemcachedStatus::kComplete:
      if (request_.verb > TextVerb::kSet && request_.verb != TextVerb::kMetaGet)
        record_needs(session);
      if (needs_filters(session)) [[unlikely]] {
        const size_t size = request_.size;
        return {dispatch_slow_path(session, begin), size};
      }
      return {dispatch(session, begin), request_.size};
    case wire::MemcachedStatus::kIncomplete: return 0;
    case wire::MemcachedStatus::kLarge:
      return {relay_.tracer.trace(session, {begin, request_.size},
                                  [&] { return begin_large(session, begin); }),
              request_.size};
    case wire::MemcachedStatus::kAnswered: break;
  }
  return reject(session, begin);
}

relay::Consumed TextDialect::log_in(Session& session, const char* begin, const char* end) {
  request_.verb = TextVerb::kUnknown;  // describe() must not find an earlier command
  const wire::TextLogin login = wire::read_text_login(begin, end);
  if (login.closes) session.closing = true;
  if (login.size == 0 || login.closes) return login.size;
  if (log_in_to_drill(session, {begin, login.size})) return login.size;
  if (!login.answer.empty()) {
    replies_.send(session, login.answer);
    return login.size;
  }
  const auto& users = relay_.pools[session.pool].plan->users;
  const wire::AclUser* user = users != nullptr ? users->find(login.user) : nullptr;
  switch (const auto checked = authenticate(session, user, login.user, login.password);
          checked.result) {
    case Login::kWait: return {checked.wait, 0};
    case Login::kAccepted: replies_.send(session, "STORED"); break;
    case Login::kWrong: replies_.send(session, "CLIENT_ERROR authentication failure"); break;
    case Login::kTooManyFailures:
      replies_.send(session, "SERVER_ERROR " + std::string(relay::Logins::kTooManyFailures));
      break;
  }
  return login.size;
}

bool TextDialect::log_in_to_drill(Session& session, std::string_view line) {
  constexpr std::string_view kLogin = "quorate drill ";
  if (!line.starts_with(kLogin)) return false;
  line.remove_prefix(kLogin.size());
  // A canary may come before the proxy has heard of its drill. That is no real client's error.
  session.is_canary = true;
  if (relay_.pools.plan().drill.accepts(line.substr(0, line.find_first_of("\r\n")))) {
    session.authenticated = true;
    session.pacing.open_first_window();  // a canary sends two commands, and its replies are small
    replies_.send(session, "OK");
  } else {
    session.closing = true;
    replies_.send(session, "CLIENT_ERROR " + std::string(relay::kWrongDrillSecret));
  }
  return true;
}

size_t TextDialect::reject(Session& session, const char* frame) {
  if (request_.verb == TextVerb::kUnknown && log_in_to_drill(session, {frame, request_.size})) {
    return request_.size;
  }
  if (base::equal_ignoring_case({frame, request_.size}, "QUORATE RAW\r\n")) {
    session.is_raw = true;
    replies_.send(session, "OK");
    return request_.size;
  }
  if (!request_.answer.empty()) {
    text_.assign(request_.answer).append("\r\n");
    relay_.output.reply_own_error(session, text_);
  }
  if (request_.swallows) {
    session.large = std::make_unique<LargeInput>(wire::TextDataScanner(request_.value_size),
                                                 LargeInput::Sink::kNowhere);
    session.large->echoes = request_.echoes;
  }
  if (request_.closes) session.closing = true;
  return request_.size;
}

DispatchResult TextDialect::begin_large(Session& session, const char* frame) {
  if (wire::is_retrieval(request_.verb)) {
    session.large =
        std::make_unique<LargeInput>(wire::TextKeyScanner(request_), LargeInput::Sink::kHold);
    wire::append_retrieval(request_, session.large->head);
    // The keys are copied to lines, to links and to the join. Each key has a view and a position.
    session.large->cost = {.per_byte = 4, .per_argument = 48};
    if (codec_.is_needed(session)) session.large->cost = {.per_byte = 6, .per_argument = 80};
    for (const std::string_view key : request_.keys) {
      session.large->held.append(key);
      session.large->key_sizes.push_back(static_cast<uint8_t>(key.size()));
    }
    return kDone;
  }
  const wire::TextDataScanner scanner(request_.value_size);
  link::Backend& backend = relay_.backends.for_client_key(session, request_.key());
  if (runs_value_as_commands(session, request_, backend)) {
    session.large = std::make_unique<LargeInput>(scanner, LargeInput::Sink::kNowhere);
    return replies_.finish(session, "ERROR");
  }
  const bool is_listed = static_cast<bool>(relay_.values.find(session, request_.key()));
  const DispatchResult progress = begin_value(session, frame, scanner, is_listed);
  if (is_listed && request_.noreply && session.large != nullptr &&
      session.large->sink == LargeInput::Sink::kHold)
    session.large->request.shape = relay::kSilent;
  return progress;
}

DispatchResult TextDialect::begin_upload(Session& session) {
  const wire::TextDataScanner scanner(request_.value_size);
  link::Backend& backend = relay_.backends.for_client_key(session, request_.key());
  link::Link* link = nullptr;
  const auto use = request_.has_foreign_flag
                       ? relay::Use::kLarge
                       : relay::use_for_large(static_cast<size_t>(request_.value_size));
  const auto pick = relay_.links.pick(session, backend, use, link);
  if (pick.result == relay::Pick::kWait) return pick.wait;
  if (pick.result == relay::Pick::kUnavailable) return refuse(session, backend);
  session.large = std::make_unique<LargeInput>(scanner, LargeInput::Sink::kLink);
  text_.clear();
  wire::append_canonical(request_, text_);
  relay_.uploads.begin(session, *link, text_, traits_of(request_));
  if (link->is_lent() && replicas_.wants(false)) replicas_.on_request(*link, request_);
  return kDone;
}

void TextDialect::frame_again(std::string_view request) {
  const wire::MemcachedLimits limits{.value = INT32_MAX};
  wire::frame_text_request(request.data(), request.data() + request.size(), limits, request_);
}

relay::Dialect::LargePart TextDialect::feed_large(Session& session, const char* begin,
                                                  const char* end) {
  LargeInput& large = *session.large;
  if (auto* data = std::get_if<wire::TextDataScanner>(&large.scanner)) {
    const auto progress = data->feed(begin, end);
    if (large.echoes) {
      for (auto lines = std::count(begin, begin + progress.consumed, '\n'); lines > 0; --lines) {
        replies_.send(session, "ERROR");
      }
    }
    const bool lost = progress.broken && large.sink != LargeInput::Sink::kNowhere;
    return {.consumed = progress.consumed,
            .passed_on = progress.value,
            .tail = progress.done ? "\r\n" : "",
            .done = progress.done,
            .broken = progress.broken,
            .error = lost ? "CLIENT_ERROR bad data chunk\r\n" : ""};
  }
  keys_.clear();
  // The views of a bulk read's keys could take eight times its size, before anything is reserved.
  const char* step_end =
      begin + std::min<size_t>(limits::kReadBytes, static_cast<size_t>(end - begin));
  const auto progress = std::get<wire::TextKeyScanner>(large.scanner).feed(begin, step_end, keys_);
  if (large.sink == LargeInput::Sink::kNowhere) {
    return {.consumed = progress.consumed, .done = progress.done};
  }
  for (const std::string_view key : keys_) {
    large.held.append(key);
    large.key_sizes.push_back(static_cast<uint8_t>(key.size()));
  }
  large.arguments = large.key_sizes.size();
  if (progress.done && !progress.answer.empty()) {
    replies_.send(session, progress.answer);
    large.sink = LargeInput::Sink::kNowhere;
  }
  return {.consumed = progress.consumed, .done = progress.done};
}

DispatchResult TextDialect::step_held(Session& session) {
  if (std::holds_alternative<wire::TextDataScanner>(session.large->scanner))
    return dispatch_value(session, "\r\n");
  keys_.clear();
  keys_.reserve(session.large->key_sizes.size());
  const char* key = session.large->held.data();
  for (const uint8_t size : session.large->key_sizes) {
    keys_.emplace_back(key, size);
    key += size;
  }
  const auto large = std::move(session.large);
  const auto send = [&](const char*) {
    return deletes_.run(
        session, keys_, Access::kRead,
        [&] { return multi_gets_.send(session, large->head, keys_); },
        [&](const link::Backend& backend) { return replies_.refuse(session, backend, false); });
  };
  const DispatchResult progress =
      codec_.is_needed(session) ? codec_.retrieve(session, keys_, send) : send(nullptr);
  base::release(keys_);
  if (!progress.is_done()) session.large = std::make_unique<LargeInput>(std::move(*large));
  return progress;
}

void TextDialect::refuse_held(Session& session, link::ClientLimit limit) {
  if (std::holds_alternative<wire::TextDataScanner>(session.large->scanner))
    return refuse_value(session, limit);
  replies_.send(
      session,
      limit == link::ClientLimit::kMaxMemory
          ? "SERVER_ERROR out of memory: the proxy has no room for this line within max_memory"
          : "SERVER_ERROR line is larger than max_split");
}

std::string_view TextDialect::closing_error(link::ClientLimit limit) const {
  return limit == link::ClientLimit::kMaxMemory
             ? "SERVER_ERROR out of memory: the proxy closes the clients that hold most\r\n"
             : "CLIENT_ERROR the command was not complete within unfinished_timeout\r\n";
}

// --- dispatch ---

DispatchResult TextDialect::filter(Session& session, const char* frame,
                                   std::optional<link::ClientLimit> exceeded) {
  return codec_.run(session, request_, frame, exceeded, [&](const char* changed) {
    // MetaCommands would send a large value on a main link.
    const bool is_large = request_.verb == TextVerb::kMetaSet && !request_.has_foreign_flag &&
                          request_.size > limits::kModerateCommandBytes;
    return check_deletes(session, [&] {
      return is_large ? to_owner(session, changed) : dispatch(session, changed);
    });
  });
}

[[gnu::always_inline]] inline DispatchResult TextDialect::dispatch(Session& session,
                                                                   const char* frame) {
  switch (request_.verb) {
    case TextVerb::kGet:
    case TextVerb::kGets:
    case TextVerb::kGat:
    case TextVerb::kGats:
      if (request_.keys.size() == 1) return to_owner(session, frame);
      text_.clear();
      wire::append_retrieval(request_, text_);
      return relay_.tracer.trace(session, {frame, request_.size},
                                 [&] { return multi_gets_.send(session, text_, request_.keys); });
    case TextVerb::kFlushAll: return flush_all(session, frame);
    case TextVerb::kCrawler:
    case TextVerb::kVerbosity:
    case TextVerb::kStats: return to_all(session, frame);
    case TextVerb::kDump: return dumps_.begin(session, request_);
    case TextVerb::kVersion: return to_any(session, frame);
    case TextVerb::kQuit: session.closing = true; return kDone;
    case TextVerb::kShutdown: return replies_.finish(session, wire::admin_refusal(request_));
    case TextVerb::kWatch: return refuse_admin_command(session, frame);
    case TextVerb::kRawDump:
      return may_operate(session) ? dumps_.begin(session, request_)
                                  : refuse_admin_command(session, frame);
    case TextVerb::kAdmin:
      if (may_operate(session)) return to_all(session, frame);
      return request_.noreply ? kDone : refuse_admin_command(session, frame);
    case TextVerb::kMetaGet:
    case TextVerb::kMetaSet:
    case TextVerb::kMetaDelete:
    case TextVerb::kMetaArithmetic: return meta_.send(session, request_, frame);
    case TextVerb::kMetaNoop: return replies_.finish(session, "MN");
    case TextVerb::kUnknown: return replies_.finish(session, "ERROR");
    default: return to_owner(session, frame);
  }
}

[[gnu::noinline]] DispatchResult TextDialect::refuse_admin_command(Session& session,
                                                                   const char* frame) {
  relay_.tracer.on_command(session, {frame, request_.size});
  relay_.meter.expect_refusal(request_.verb == TextVerb::kWatch
                                  ? link::RefusalReason::kUnsupported
                                  : link::RefusalReason::kAdminCommand);
  return replies_.finish(session, wire::admin_refusal(request_));
}

DispatchResult TextDialect::to_owner(Session& session, const char* frame) {
  return to_one(session, relay_.backends.for_client_key(session, request_.key()), frame);
}

DispatchResult TextDialect::to_any(Session& session, const char* frame) {
  return to_one(session, relay_.backends.any(relay_.pools[session.pool], session), frame);
}

[[gnu::noinline]] DispatchResult TextDialect::flush_all(Session& session, const char* frame) {
  if (session.is_canary) return to_all(session, frame);
  const relay::CommandAudit audit(relay_, session);
  const DispatchResult progress = to_all(session, frame);
  if (progress.is_done()) audit.record("flush_all");
  return progress;
}

DispatchResult TextDialect::to_all(Session& session, const char* frame) {
  if (session.is_canary) return replies_.finish(session, kOnlyKeysOfDrill);
  const bool has_one_backend = relay_.pools[session.pool].plan->nodes.size() == 1;
  if (has_one_backend && !TextBroadcasts::needs_sync(request_)) return to_any(session, frame);
  return relay_.tracer.trace(session, {frame, request_.size},
                             [&] { return broadcasts_.send(session, request_, frame); });
}

DispatchResult TextDialect::to_one(Session& session, link::Backend& backend, const char* frame) {
  link::Link* link = nullptr;
  const auto pick = relay_.links.pick_for(session, backend, {frame, request_.size}, link);
  if (pick.result == relay::Pick::kWait) return pick.wait;
  if (pick.result == relay::Pick::kUnavailable) return refuse(session, backend);
  const std::string_view bytes = forwarded_form(request_, frame, text_);
  relay_.requests.forward(session, *link, bytes.data(), bytes.size(), traits_of(request_));
  if (session.is_canary) [[unlikely]] {
    ++relay_.pools[session.pool].counters.canary_commands;
    ++backend.counters.own_requests;
  }
  if (replicas_.wants(request_.verb <= TextVerb::kGets)) [[unlikely]]
    replicas_.on_request(*link, request_);
  return kDone;
}

bool TextDialect::may_operate(const Session& session) {
  return relay_.pools[session.pool].plan->operator_commands;
}

// --- replies ---

bool TextDialect::shape(const link::Pending& pending, char* bytes, size_t size) {
  return !wire::hides_quiet_reply(static_cast<TextVerb>(pending.opcode),
                                  wire::classify_text_reply({bytes, size}));
}

void TextDialect::append_end(std::string& out, const link::Backend& backend, const link::Pending&,
                             relay::RequestEnd end) {
  switch (end) {
    case relay::RequestEnd::kNotExecuted:
      return wire::append_text_unavailable(backend.label(), out);
    case relay::RequestEnd::kTimedOut:
      out.append("SERVER_ERROR backend ").append(backend.label()).append(" timed out\r\n");
      return;
    case relay::RequestEnd::kUnknown: return wire::append_text_indeterminate(backend.label(), out);
  }
}

void TextDialect::render_join(const Session&, const relay::Join& join, base::ByteChain& out) {
  text_.clear();
  // A get needs the reply of every backend; a broadcast needs only one reply.
  const bool is_get = join.kind == relay::JoinKind::kTextValues;
  const relay::Fragment* failed = join.first_without_reply();
  if (failed != nullptr &&
      (is_get || replies_of(join).empty() || failed->end == relay::FragmentEnd::kUnknown)) {
    append_end(text_, relay_.backends[failed->backend], {}, failed->request_end());
  } else if (join.lacks_memory) {
    text_ = "SERVER_ERROR out of memory: the proxy has no room for the reply within max_memory\r\n";
  } else if (join.is_too_large()) {
    text_ = "SERVER_ERROR reply is larger than max_split\r\n";
  } else {
    const bool fits = is_get ? MultiGets::render(join, text_) : broadcasts_.render(join, text_);
    if (!fits) text_ = "SERVER_ERROR the backends' replies do not fit together\r\n";
  }
  out.append(relay_.chunks, text_);
  if (text_.capacity() > limits::kMiB) base::release(text_);
}

}  // namespace quorate::memcached
