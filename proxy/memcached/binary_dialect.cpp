#include "proxy/memcached/binary_dialect.h"

#include <algorithm>
#include <memory>

#include "backends/wire/memcached/memcached_login.h"
#include "consensus/base/text.h"
#include "proxy/memcached/binary_request.h"
#include "proxy/memcached/broadcast.h"
#include "proxy/memcached/stats_sum.h"
#include "proxy/relay/clients/command_audit.h"

namespace quorate::memcached {

using wire::BinaryOpcode;
using wire::BinaryStatusCode;

// --- framing ---

relay::Consumed BinaryDialect::step(Session& session, const char* begin, const char* end) {
  const wire::MemcachedLimits limits{
      .value = static_cast<int64_t>(relay_.pools[session.pool].plan->limits.max_value)};
  switch (wire::frame_binary_request(begin, end, limits, request_)) {
    case wire::MemcachedStatus::kComplete:
      if (request_.loud > BinaryOpcode::kSet && request_.loud != BinaryOpcode::kGetK)
        record_needs(session);
      if (needs_filters(session) && session.authenticated) [[unlikely]] {
        const size_t size = request_.size;
        return {dispatch_slow_path(session, begin), size};
      }
      return {dispatch(session, begin), request_.size};
    case wire::MemcachedStatus::kIncomplete: return 0;
    case wire::MemcachedStatus::kLarge: {
      const size_t size = request_.size;
      return {relay_.tracer.trace(session, {begin, request_.size},
                                  [&] { return begin_large(session, begin); }),
              size};
    }
    case wire::MemcachedStatus::kAnswered: break;
  }
  return reject(session);
}

size_t BinaryDialect::reject(Session& session) {
  if (request_.answer != BinaryStatusCode::kOk) reply_error(session, request_.answer);
  if (request_.swallow > 0) {
    session.large = std::make_unique<LargeInput>(session::CountedBytes{request_.swallow},
                                                 LargeInput::Sink::kNowhere);
  }
  if (request_.closes) session.closing = true;
  return request_.size;
}

DispatchResult BinaryDialect::begin_large(Session& session, const char* frame) {
  const session::CountedBytes value{request_.value_size};
  if (!session.authenticated) [[unlikely]] {
    session.large = std::make_unique<LargeInput>(value, LargeInput::Sink::kNowhere);
    reply_error(session, BinaryStatusCode::kAuthError);
    session.closing = true;
    return kDone;
  }
  return begin_value(session, frame, value,
                     names_item(request_) && relay_.values.find(session, request_.key));
}

DispatchResult BinaryDialect::begin_upload(Session& session) {
  const session::CountedBytes value{request_.value_size};
  link::Backend& backend = relay_.backends.for_client_key(session, request_.key);
  link::Link* link = nullptr;
  const auto use = relay::use_for_large(static_cast<size_t>(request_.value_size));
  const auto pick = relay_.links.pick(session, backend, use, link);
  if (pick.result == relay::Pick::kWait) return pick.wait;
  if (pick.result == relay::Pick::kUnavailable) return refuse(session, backend);
  session.large = std::make_unique<LargeInput>(value, LargeInput::Sink::kLink);
  text_.clear();
  wire::append_loud(request_, text_);
  relay_.uploads.begin(session, *link, text_, traits());
  if (link->is_lent() && replicas_.wants(false)) replicas_.on_request(*link, request_);
  return kDone;
}

void BinaryDialect::frame_again(std::string_view request) {
  const wire::MemcachedLimits limits{.value = INT32_MAX};
  wire::frame_binary_request(request.data(), request.data() + request.size(), limits, request_);
}

relay::Dialect::LargePart BinaryDialect::feed_large(Session& session, const char* begin,
                                                    const char* end) {
  auto& bytes = std::get<session::CountedBytes>(session.large->scanner);
  const int64_t part = std::min<int64_t>(bytes.left, end - begin);
  bytes.left -= part;
  return {.consumed = static_cast<size_t>(part),
          .passed_on = static_cast<size_t>(part),
          .done = bytes.left == 0};
}

// --- dispatch ---

DispatchResult BinaryDialect::filter(Session& session, const char* frame,
                                     std::optional<link::ClientLimit> exceeded) {
  return codec_.run(session, request_, frame, exceeded, [&](const char* changed) {
    return check_deletes(session, [&] { return dispatch(session, changed); });
  });
}

[[gnu::always_inline]] inline DispatchResult BinaryDialect::dispatch(Session& session,
                                                                     const char* frame) {
  if (!session.authenticated && refuse_anonymous(session)) [[unlikely]]
    return kDone;
  relay::PoolRuntime& pool = relay_.pools[session.pool];
  switch (request_.loud) {
    case BinaryOpcode::kNoop: reply(session, BinaryStatusCode::kOk); return kDone;
    case BinaryOpcode::kQuit:
      if (!request_.quiet) reply(session, BinaryStatusCode::kOk);
      session.closing = true;
      return kDone;
    case BinaryOpcode::kVersion: return to_one(session, relay_.backends.any(pool, session), frame);
    case BinaryOpcode::kStat:
    case BinaryOpcode::kFlush: return to_all(session, frame);
    case BinaryOpcode::kSaslList:
    case BinaryOpcode::kSaslAuth:
    case BinaryOpcode::kSaslStep: return log_in(session, frame);
    case BinaryOpcode::kVerbosity:
      reply_error(session, BinaryStatusCode::kUnknownCommand);
      return kDone;
    default: return to_one(session, relay_.backends.for_client_key(session, request_.key), frame);
  }
}

DispatchResult BinaryDialect::to_one(Session& session, link::Backend& backend, const char* frame) {
  link::Link* link = nullptr;
  const auto pick = relay_.links.pick_for(session, backend, {frame, request_.size}, link);
  if (pick.result == relay::Pick::kWait) return pick.wait;
  if (pick.result == relay::Pick::kUnavailable) return refuse(session, backend);
  const std::string_view bytes = forwarded_form(frame);
  const relay::SyncScope checked(relay_.sync_markers, *link, has_odd_topic(request_));
  relay_.requests.forward(session, *link, bytes.data(), bytes.size(), traits());
  if (replicas_.wants(request_.loud == BinaryOpcode::kGet || request_.loud == BinaryOpcode::kGetK))
      [[unlikely]]
    replicas_.on_request(*link, request_);
  return kDone;
}

[[gnu::noinline]] DispatchResult BinaryDialect::to_all(Session& session, const char* frame) {
  const relay::CommandAudit audit(relay_, session);
  const auto& nodes = relay_.pools[session.pool].plan->nodes;
  const DispatchResult progress =
      nodes.size() == 1 ? to_one(session, relay_.backends[nodes.front()], frame)
                        : relay_.tracer.trace(session, {frame, request_.size},
                                              [&] { return to_several(session, frame); });
  if (progress.is_done() && request_.loud == BinaryOpcode::kFlush) audit.record("flush_all");
  return progress;
}

DispatchResult BinaryDialect::to_several(Session& session, const char* frame) {
  const std::string_view bytes = forwarded_form(frame);
  const relay::JoinKind kind = request_.loud == BinaryOpcode::kStat ? relay::JoinKind::kBinaryStats
                                                                    : relay::JoinKind::kBinaryFirst;
  Broadcast broadcast(relay_, !only_reads(request_.loud));
  const auto pick = broadcast.pick(session);
  if (pick.result == relay::Pick::kWait) return pick.wait;
  if (pick.result == relay::Pick::kUnavailable) return refuse(session, broadcast.first());
  relay::Join& join = broadcast.send(session, bytes, kind, has_odd_topic(request_), false);
  join.opcode = static_cast<uint16_t>(request_.opcode);
  join.opaque = request_.opaque;
  join.memory.keys = request_.key;
  broadcast.notify_replicas(replicas_, request_);
  return kDone;
}

std::string_view BinaryDialect::forwarded_form(const char* frame) {
  const bool has_key = !request_.key.empty() && request_.loud != BinaryOpcode::kStat;
  if (request_.as_is && !has_key) return {frame, request_.size};
  text_.clear();
  wire::append_loud(request_, text_);
  if (has_key) wire::set_opaque(text_.data(), ++last_opaque_);
  text_.append(frame + request_.value_offset, request_.size - request_.value_offset);
  return text_;
}

relay::RequestTraits BinaryDialect::traits() const {
  return {.is_write = !only_reads(request_.loud),
          .shape = kReopcode,
          .opcode = static_cast<uint16_t>(request_.opcode),
          .detail = request_.opaque};
}

// --- logins ---

bool BinaryDialect::refuse_anonymous(Session& session) {
  switch (request_.loud) {
    case BinaryOpcode::kSaslList:
    case BinaryOpcode::kSaslAuth:
    case BinaryOpcode::kSaslStep:
    case BinaryOpcode::kVersion: return false;
    default: break;
  }
  reply_error(session, BinaryStatusCode::kAuthError);
  session.closing = true;
  return true;
}

DispatchResult BinaryDialect::log_in(Session& session, const char* frame) {
  constexpr size_t kLongestMechanism = 32;
  const auto& users = relay_.pools[session.pool].plan->users;
  const auto fail = [&](BinaryStatusCode status) {
    reply_error(session, status);
    return kDone;
  };
  if (users == nullptr) return fail(BinaryStatusCode::kUnknownCommand);
  if (request_.loud == BinaryOpcode::kSaslList) {
    reply(session, BinaryStatusCode::kOk, "PLAIN");
    return kDone;
  }
  if (request_.key.size() > kLongestMechanism) return fail(BinaryStatusCode::kInvalid);
  const auto login = wire::read_sasl_plain(
      {frame + request_.value_offset, static_cast<size_t>(request_.value_size)});
  const bool is_plain =
      request_.loud == BinaryOpcode::kSaslAuth && base::equal_ignoring_case(request_.key, "PLAIN");
  const wire::AclUser* user = login && is_plain ? users->find(login->user) : nullptr;
  const std::string_view name = login ? login->user : std::string_view();
  const std::string_view password = login ? login->password : std::string_view();
  switch (const auto checked = authenticate(session, user, name, password); checked.result) {
    case Login::kWait: return checked.wait;
    case Login::kTooManyFailures: return fail(BinaryStatusCode::kTemporary);
    case Login::kWrong: return fail(BinaryStatusCode::kAuthError);
    case Login::kAccepted: break;
  }
  reply(session, BinaryStatusCode::kOk, "Authenticated");
  return kDone;
}

// --- replies ---

void BinaryDialect::reply(Session& session, BinaryStatusCode status, std::string_view value) {
  text_.clear();
  wire::append_binary_reply(request_.opcode, request_.opaque, status, value, text_);
  relay_.output.reply(session, text_);
}

DispatchResult BinaryDialect::refuse(Session& session, const link::Backend& backend) {
  text_.clear();
  wire::append_binary_unavailable(request_.opcode, request_.opaque, backend.label(), text_);
  relay_.output.reply_own_error(session, text_);
  return kDone;
}

bool BinaryDialect::shape(const link::Pending& pending, char* bytes, size_t) {
  const auto opcode = static_cast<BinaryOpcode>(pending.opcode);
  if (wire::hides_reply(opcode, wire::read_binary_reply_header(bytes).status)) return false;
  wire::set_reply_opcode(bytes, opcode);
  wire::set_opaque(bytes, pending.detail);
  return true;
}

void BinaryDialect::append_end(std::string& out, const link::Backend& backend,
                               const link::Pending& pending, relay::RequestEnd end) {
  const auto opcode = static_cast<BinaryOpcode>(pending.opcode);
  if (end == relay::RequestEnd::kUnknown) {
    wire::append_binary_indeterminate(opcode, pending.detail, backend.label(), out);
  } else {
    wire::append_binary_unavailable(opcode, pending.detail, backend.label(), out);
  }
}

void BinaryDialect::render_join(const Session&, const relay::Join& join, base::ByteChain& out) {
  text_.clear();
  const auto opcode = static_cast<BinaryOpcode>(join.opcode);
  const auto replies = replies_of(join);
  const auto error = std::ranges::find_if(replies, [](std::string_view reply) {
    return wire::read_binary_reply_header(reply.data()).status != BinaryStatusCode::kOk;
  });
  const relay::Fragment* failed = join.first_without_reply();
  if (failed != nullptr && (replies.empty() || failed->end == relay::FragmentEnd::kUnknown)) {
    append_end(text_, relay_.backends[failed->backend],
               {.detail = join.opaque, .opcode = join.opcode}, failed->request_end());
  } else if (join.is_too_large()) {
    wire::append_binary_reply(opcode, join.opaque, BinaryStatusCode::kInternal,
                              join.lacks_memory ? "no room for the reply within max_memory"
                                                : "reply is larger than max_split",
                              text_);
  } else if (error != replies.end()) {
    text_ = *error;
    wire::set_reply_opcode(text_.data(), opcode);
  } else if (join.kind == relay::JoinKind::kBinaryStats) {
    append_binary_stats(join.memory.keys, join.opaque, replies, text_);
  } else if (failed != nullptr) {
    wire::append_binary_in_part(opcode, join.opaque, relay_.backends[failed->backend].label(),
                                text_);
  } else if (!wire::hides_reply(opcode, BinaryStatusCode::kOk)) {
    text_ = replies.front();
  }
  out.append(relay_.chunks, text_);
}

}  // namespace quorate::memcached
