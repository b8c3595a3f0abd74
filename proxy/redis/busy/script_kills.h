// ScriptKills: SCRIPT KILL and FUNCTION KILL. The command goes at once to every server that can
// have a script of this client: replicas, spares, ejected servers, and those of the pools that
// rules name.
//
// The first +OK or -UNKILLABLE is the client's reply, so a silent server delays neither. Any other
// reply waits for all servers.
#pragma once

#include "proxy/redis/busy/urgent_requests.h"
#include "proxy/redis/common/command.h"

namespace quorate::redis {

inline bool kills_script(wire::RedisCommand id) {
  return id == wire::RedisCommand::kScriptKill || id == wire::RedisCommand::kFunctionKill;
}

class ScriptKills {
 public:
  ScriptKills(Core& relay, UrgentRequests& urgent) : relay_(relay), urgent_(urgent) {}

  DispatchResult send(const Command& command);

 private:
  struct Kill;

  void on_result(Kill& kill, const link::Backend& backend, const UrgentRequests::Result& result);

  Core& relay_;
  UrgentRequests& urgent_;
};

}  // namespace quorate::redis
