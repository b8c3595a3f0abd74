// GuardedScripts: the filter for the scripts of users with restricted rights, and for those that a
// prefix rule sends to another pool. No backend runs such a script unchanged.
//
//   EVAL script     is sent with its guard in front (backends/redis/script_guard.h)
//   EVALSHA name    becomes that EVAL, with the script from the ScriptCache
//   SCRIPT EXISTS   is answered from that cache, because only cached scripts can be guarded
//   FCALL           is refused, because all users share a function's code; so are FUNCTION LOAD
//                   and FUNCTION RESTORE
#pragma once

#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/scripts.h"
#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

class GuardedScripts final : public Filter {
 public:
  GuardedScripts(Core& relay, OwnReplies& replies, Scripts& scripts)
      : relay_(relay), replies_(replies), scripts_(scripts) {}

  bool is_needed(const PoolPlan& pool) const override {
    return pool.users != nullptr || pool.routes_keys;
  }
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  DispatchResult eval_guarded(const Command& command, std::string_view script, const Next& next);

  Core& relay_;
  OwnReplies& replies_;
  Scripts& scripts_;
};

}  // namespace quorate::redis
