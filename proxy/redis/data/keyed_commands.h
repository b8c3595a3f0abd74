// KeyedCommands: the commands whose keys must all belong to one backend, such as RENAME and EVAL.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/data/scripts.h"

namespace quorate::redis {

class KeyedCommands final : public FailingQuestionReceiver {
 public:
  KeyedCommands(Core& relay, FailedQuestions& failed, OwnReplies& replies, Forwarder& forwarder,
                Scripts& scripts)
      : FailingQuestionReceiver(relay, failed),
        replies_(replies),
        forwarder_(forwarder),
        scripts_(scripts) {}

  /// Sends the command to the backend of its keys, or refuses the command with -CROSSSLOT.
  DispatchResult send(const Command& command);

  void end_command(const Session& session) { keys_.erase(session); }

 private:
  /// Sends a command whose keys only a server can find. The command waits for COMMAND GETKEYS.
  DispatchResult send_by_getkeys(const Command& command);
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;

  OwnReplies& replies_;
  Forwarder& forwarder_;
  Scripts& scripts_;
  PerCommand<std::vector<std::string>> keys_;  // the answer to COMMAND GETKEYS
};

}  // namespace quorate::redis
