// Unblocker: ends a blocking command early: for CLIENT UNBLOCK, at shutdown, or when its client has
// ended its input. A command that blocks on a server is ended there, by CLIENT UNBLOCK on another
// link.
#pragma once

#include <string_view>

#include "proxy/redis/blocking/blocking_rounds.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class Unblocker final : public QuestionReceiver {
 public:
  Unblocker(Core& relay, BlockingRounds& rounds) : QuestionReceiver(relay), rounds_(rounds) {}

  /// Asks for the run_id before a command blocks, if a busy server has refused it in the handshake.
  void prepare(link::Link& pin);
  /// Ends the session's blocking command as CLIENT UNBLOCK does. REQUIRES: Wait::kBlocked.
  void unblock(Session& session, bool with_error);
  /// Ends the blocking command with an error that names the shutdown. REQUIRES: Wait::kBlocked.
  void unblock_for_shutdown(Session& session);
  /// Handles a client that has ended its input. An element may already be on its way, so the first
  /// round is finished, or the server is asked to unblock. If the command gets nothing, the session
  /// is closed and its later commands are dropped. REQUIRES: Wait::kBlocked.
  void stop_waiting(Session& session);
  /// Returns true if `reply` is the server's error for the proxy's own CLIENT UNBLOCK. A client
  /// that has left is then closed, and any other client gets the shutdown error.
  bool replace_reply(Session& session, const link::Pending& pending, std::string_view reply);

 private:
  /// Returns false if no link can name the pinned link: see common/client_ids.h.
  bool ask_to_unblock(Session& session, bool with_error);
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;
  void on_no_answer(Session& session, link::Backend& backend,
                    const link::Pending& question) override;

  BlockingRounds& rounds_;
};

}  // namespace quorate::redis
