// Monitors: MONITOR. The client gets its own connection to every backend of the pool, and receives
// their lines in order of arrival. The lines show the commands of all clients and scripts on the
// servers, so their addresses are those of server connections. Most of the proxies' own requests
// are filtered out. A command that a proxy answers itself reaches no server and is not shown.
//
// A lost connection would leave a gap, so the client gets an error and is closed. A backend that is
// added or comes back joins the output. A client that does not read is closed, like a slow
// subscriber.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "backends/link/backend.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/session/session.h"

namespace quorate::redis {

class Monitors final : public QuestionReceiver {
 public:
  Monitors(Core& relay, OwnReplies& replies) : QuestionReceiver(relay), replies_(replies) {}

  /// Runs MONITOR. Replies once all available backends have confirmed.
  DispatchResult begin(Session& session);
  /// Ends monitoring after RESET, or when the session closes.
  void end(Session& session);
  /// Returns true if the lines of all commands before the first call have arrived. Otherwise the
  /// session must wait with Wait::kQuestion.
  bool has_received_all(Session& session);

  /// Takes the lines that arrive on the links of monitors.
  bool on_push(link::Link& link, const link::ReplyPiece& piece) override;
  void on_link_lost(Session& session, const link::Link& link) override;
  void on_backend_ready(link::Backend&, const link::Link&) override { revive(); }
  void on_plan() override { revive(); }
  void on_time() override { revive(); }
  void on_session_end(Session& session) override { end(session); }

 private:
  using Feed = session::Monitor::Feed;

  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;
  /// Connects every monitor to the backends that it lacks.
  void revive();
  static Feed* feed_of(Session& session, const link::Backend& backend);
  Wait listen_to_all(Session& session);

  OwnReplies& replies_;
  std::vector<base::SlabId> sessions_;
  std::string refusal_;
};

}  // namespace quorate::redis
