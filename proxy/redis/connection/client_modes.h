// ClientModes: CLIENT NO-TOUCH and CLIENT IMPORT-SOURCE. A mode is a bit of the session's
// link::Selection, and the relay switches each backend connection for the session's requests.
//
// The replies to those switches are dropped. So a backend is asked once before a mode is turned on,
// and the client gets its refusal: the proxy's user may lack the right, for example.
#pragma once

#include <string_view>

#include "backends/link/selection.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/pool_server.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class ClientModes final : public FailingQuestionReceiver {
 public:
  ClientModes(Core& relay, FailedQuestions& failed, OwnReplies& replies, PoolServer& server)
      : FailingQuestionReceiver(relay, failed), replies_(replies), server_(server) {}

  /// Returns nothing if the command may run: it turns no mode on, or a backend has accepted the
  /// mode. Otherwise the command waits, or is refused.
  Stop confirm(const Command& command);
  /// Turns the mode `bit` on or off. REQUIRES: confirm() has let the command pass.
  DispatchResult set(const Command& command, link::Selection bit);

 private:
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;

  OwnReplies& replies_;
  PoolServer& server_;
};

}  // namespace quorate::redis
