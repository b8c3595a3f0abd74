// OwnReplies: the replies that the proxy sends in place of a backend: OK, and errors.
//
// A reply finishes its command, so the functions that return DispatchResult all return kDone.
#pragma once

#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class OwnReplies {
 public:
  OwnReplies(Core& relay, FailedQuestions& failed) : relay_(relay), failed_(failed) {}

  /// Sends `reply`, which is RESP.
  DispatchResult send(Session& session, std::string_view reply);
  /// Sends the reply in a scratch buffer, and then calls trim_scratch().
  DispatchResult send_scratch(Session& session, std::string& reply);
  DispatchResult ok(Session& session);

  /// Sends an error. `error` has no leading "-" and no line end.
  DispatchResult refuse(Session& session, std::string_view error);
  /// Refuses the command, and makes the EXEC of an open transaction fail.
  DispatchResult refuse_and_abort(Session& session, std::string_view error);
  /// Refuses a command that needs a user from `users`.
  DispatchResult refuse_admin_command(const Command& command);
  /// Refuses a call with the error of its lookup.
  DispatchResult refuse_call(Session& session, const wire::CommandLookup& lookup,
                             Arguments arguments);
  DispatchResult refuse_arity(Session& session, const wire::CommandSpec& spec) {
    return refuse_call(session, {&spec, wire::CommandError::kWrongArity}, {});
  }
  /// Refuses a subcommand of `container` that has the wrong arguments.
  DispatchResult refuse_form(const Command& command, std::string_view container);
  /// Refuses a command that got no link to `backend`, with the most specific reason. In a pool with
  /// PoolPlan::closes_if_unavailable(), a lost backend closes the client instead. So it does if the
  /// command `blocks`.
  DispatchResult refuse_unavailable(Session& session, const link::Backend& backend,
                                    bool blocks = false);
  /// Refuses a command that has asked all backends of the pool. `error` is empty if none of them
  /// was available.
  DispatchResult refuse_for_pool(Session& session, std::string_view error);

  /// Returns nothing if `pick` is a link. Otherwise the command waits, or is refused.
  Stop check(Session& session, const link::Backend& backend, OrWait<Pick> pick) {
    if (pick.result == Pick::kLink) [[likely]]
      return std::nullopt;
    return pick.result == Pick::kWait ? pick.wait : refuse_unavailable(session, backend);
  }
  /// Returns nothing if the session has its pinned link. Otherwise the command waits, or is
  /// refused.
  Stop check(Session& session, const link::Backend& backend, OrWait<PinResult> pin);
  /// Returns nothing if min_copies lets a write go to `backend`. Otherwise the write waits, or is
  /// refused with an error that begins with `prefix`.
  Stop check_copies(Session& session, const link::Backend& backend, std::string_view prefix = {});

 private:
  Core& relay_;
  FailedQuestions& failed_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
