// QuorumScripts: EVAL, EVALSHA and SCRIPT in a quorum pool. A script makes one new version of its
// key. Scripts are kept in the process's ScriptCache, so EVALSHA needs no backend that has the
// script.
#pragma once

#include <string>

#include "backends/redis/quorum/quorum_command.h"
#include "proxy/redis/busy/script_gate.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/scripts.h"
#include "proxy/redis/quorum/quorum_data_commands.h"
#include "proxy/redis/quorum/quorum_driver.h"

namespace quorate::redis {

struct QuorumScriptsDependencies {
  Core& relay_;
  QuorumDriver& quorum_driver_;
  OwnReplies& replies_;
  Scripts& scripts_;
  QuorumDataCommands& quorum_commands_;
  ScriptGate& gate_;
};

class QuorumScripts final : QuorumScriptsDependencies, private session::ReplyHandler {
 public:
  explicit QuorumScripts(const QuorumScriptsDependencies& dependencies)
      : QuorumScriptsDependencies(dependencies) {}

  /// Returns nothing if the command is not a script command of this class. Otherwise runs the
  /// command.
  Stop intercept(const Command& command);

 private:
  DispatchResult eval(const Command& command);
  /// REQUIRES: the call has `keys` keys, and has passed the gate.
  DispatchResult submit(const Command& command, std::string_view source, size_t keys);

  // The hook for the reply to a new script. The note is KnownScript::hash, a blank, and the user.
  std::string_view on_reply(Session&, std::string_view note, std::string_view reply) override;
  bool needs_reply(std::string_view, std::string_view) override { return false; }
  std::string_view on_too_large(Session&, std::string_view, link::ClientLimit) override {
    return "-ERR the script was executed, but the proxy has no room for its reply\r\n";
  }

  QuorumCommand quorum_command_;  // reused for each command
  std::string text_;              // scratch buffer
};

}  // namespace quorate::redis
