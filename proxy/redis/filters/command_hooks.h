// The ways in which a filter adds a hook (session/reply_hooks.h) to the reply of a command. Inside
// MULTI, the real reply is an element of the reply of EXEC. So the filter's notes are collected,
// and ExecHooks adds them to that reply.
#pragma once

#include <string_view>

#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

/// Calls `send`, which dispatches one command. The hook stays only if the command has got a slot.
template <class Send>
DispatchResult send_with_hook(Session& session, session::ReplyHandler& handler,
                              std::string_view note, Send send) {
  const uint32_t slot = session.slots.next();
  session.own_hooks().add(slot, handler, note);
  const DispatchResult progress = send();
  if (session.slots.next() == slot) session.hooks->remove_last(slot);
  return progress;
}

/// Calls `send`, and appends `note` to the handler's note for EXEC if the command was queued.
/// REQUIRES: in_multi().
template <class Send>
DispatchResult queue_with_note(const Core& relay, OwnReplies& replies, Session& session,
                               session::ReplyHandler& handler, std::string_view note, Send send) {
  if (session.own_hooks().exec_note_of(handler).size() + note.size() >
      relay.pools[session.listener_pool].plan->limits.max_split) {
    return replies.refuse_and_abort(session, "ERR the transaction is larger than max_split");
  }
  const size_t queued = session.transaction->queue_length;
  const DispatchResult progress = send();
  if (in_multi(session) && session.transaction->queue_length > queued)
    session.hooks->exec_note_of(handler).append(note);
  return progress;
}

/// Returns the index of the next command in the servers' reply to EXEC. That reply lacks the
/// commands that the proxy answers.
uint32_t next_index_in(const session::Transaction& transaction);

class ExecHooks final : public Filter {
 public:
  explicit ExecHooks(const Core& relay) : relay_(relay) {}

  bool is_needed(const PoolPlan& pool) const override;
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  const Core& relay_;
};

}  // namespace quorate::redis
