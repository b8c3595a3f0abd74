// VersionedScripts: EVAL, EVALSHA and SCRIPT in a versioned pool. A script makes one new version of
// its key. Scripts are kept on the process's shelf, so EVALSHA needs no backend that has the
// script.
#pragma once

#include <string>

#include "backends/redis/quorum/replicated_command.h"
#include "proxy/redis/busy/script_gate.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/scripts.h"
#include "proxy/redis/quorum/replication.h"
#include "proxy/redis/quorum/versioned_commands.h"

namespace quorate::redis {

class VersionedScripts {
 public:
  VersionedScripts(Core& relay, Replication& replication, OwnReplies& replies, Scripts& scripts,
                   VersionedCommands& versioned, ScriptGate& gate)
      : relay_(relay),
        replication_(replication),
        replies_(replies),
        scripts_(scripts),
        versioned_(versioned),
        gate_(gate) {}

  /// Returns nothing if the command is not a script command of this class. Otherwise runs the
  /// command.
  Stop intercept(const Command& command);

 private:
  Progress eval(const Command& command);

  Core& relay_;
  Replication& replication_;
  OwnReplies& replies_;
  Scripts& scripts_;
  VersionedCommands& versioned_;
  ScriptGate& gate_;
  ReplicatedCommand replicated_;  // reused for each command
  std::string text_;              // scratch buffer
};

}  // namespace quorate::redis
