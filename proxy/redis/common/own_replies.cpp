#include "proxy/redis/common/own_replies.h"

#include <utility>

#include "backends/wire/command_error.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

DispatchResult OwnReplies::send(Session& session, std::string_view reply) {
  relay_.output.reply(session, reply);
  return kDone;
}

DispatchResult OwnReplies::send_scratch(Session& session, std::string& reply) {
  relay_.output.reply(session, reply);
  trim_scratch(reply);
  return kDone;
}

DispatchResult OwnReplies::ok(Session& session) { return send(session, kOkReply); }

DispatchResult OwnReplies::refuse(Session& session, std::string_view error) {
  text_.clear();
  wire::append_error(text_, error);
  relay_.output.reply_own_error(session, text_);
  trim_scratch(text_);
  return kDone;
}

DispatchResult OwnReplies::refuse_and_abort(Session& session, std::string_view error) {
  abort_transaction(session);
  return refuse(session, error);
}

DispatchResult OwnReplies::refuse_admin_command(const Command& command) {
  relay_.meter.expect_refusal(link::RefusalReason::kAdminCommand);
  return refuse_and_abort(command.session, no_permission(command.spec));
}

DispatchResult OwnReplies::refuse_call(Session& session, const wire::CommandLookup& lookup,
                                       Arguments arguments) {
  text_.clear();
  wire::append_command_error(text_, lookup, arguments);
  relay_.output.reply_own_error(session, text_);
  return kDone;
}

DispatchResult OwnReplies::refuse_form(const Command& command, std::string_view container) {
  return refuse(command.session,
                std::string("ERR unknown subcommand or wrong number of arguments for '")
                    .append(command.arguments[1])
                    .append("'. Try ")
                    .append(container)
                    .append(" HELP."));
}

DispatchResult OwnReplies::refuse_unavailable(Session& session, const link::Backend& backend,
                                              bool blocks) {
  if (session.tracking != nullptr && !session.tracking->refusal.empty()) {
    return refuse(session, std::exchange(session.tracking->refusal, {}));
  }
  if (session.side_deadline == relay_.turn.now() && backend.available()) {
    return refuse(session,
                  "ERR all side_connections to backend " + backend.label() + " are in use");
  }
  if ((!failed_.has(session) || failed_.is_lost(session)) &&
      relay_.primaries.waits_after_failure(backend)) {
    failed_.end_command(session);
    return Wait::kPrimary;
  }
  auto failure = failed_.take(session);
  if ((!failure || failure->is_lost) &&
      (blocks || relay_.pools[session.listener_pool].plan->closes_if_unavailable())) {
    session.closing = true;
    relay_.meter.on_refused_silently(session);
    return kDone;
  }
  if (failure) {
    text_ = std::move(failure->reply);
  } else {
    text_.clear();
    append_no_reply(text_, backend, RequestEnd::kNotExecuted);
  }
  relay_.output.reply_own_error(session, text_);
  return kDone;
}

DispatchResult OwnReplies::refuse_for_pool(Session& session, std::string_view error) {
  if (!error.empty()) return refuse(session, error);
  return refuse_unavailable(session,
                            relay_.backends[relay_.pools[session.pool].plan->nodes.front()]);
}

Stop OwnReplies::check(Session& session, const link::Backend& backend, OrWait<PinResult> pin) {
  switch (pin.result) {
    case PinResult::kWait: return pin.wait;
    case PinResult::kUnavailable: return refuse_unavailable(session, backend);
    case PinResult::kAllLent: return refuse(session, relay::Links::all_lent_error(backend));
    case PinResult::kPinned: break;
  }
  return std::nullopt;
}

Stop OwnReplies::check_copies(Session& session, const link::Backend& backend,
                              std::string_view prefix) {
  const relay::SendDecision decision = relay_.primaries.admit_write(backend);
  if (decision.passes()) return std::nullopt;
  if (decision.refusal.empty()) return Wait::kPrimary;
  return refuse(session, std::string(prefix) + decision.refusal);
}

}  // namespace quorate::redis
