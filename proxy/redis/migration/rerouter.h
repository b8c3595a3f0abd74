// Rerouter: finds the backend of commands that were routed before the pause of a migration, and
// that no server has executed. HeldRequests and Transactions call it.
//
//   all keys have one owner          the request goes there
//   MGET, MSET, DEL and the like     split again, also if the request is a fragment already
//   a blocking command               dispatched again, with the rest of its timeout
//   other keys of several owners     -CROSSSLOT, as for a new command
//   KEYS, FLUSHALL and the like      -TRYAGAIN, because their other parts may have used the
//                                    old ring
//   no keys                          the same backend, as long as it is on the ring
//   a script from the time of one    gets its placement guard first
//   backend
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/learned_commands.h"
#include "proxy/redis/filters/script_key_filter.h"

namespace quorate::redis {

class Rerouter {
 public:
  Rerouter(Core& relay, const LearnedCommands& learned, ScriptKeyFilter& script_keys)
      : relay_(relay), learned_(learned), script_keys_(script_keys) {}

  /// See Dialect::route_again(). `request` is one command, or a whole transaction.
  relay::NewRoute route(Session& session, const link::Pending& pending, std::string_view request,
                        link::Backend& former, bool is_outdated);
  /// Returns the error for EXEC, without its "-", if no backend can run the queued commands now.
  /// Gives their scripts the guards that they lack.
  std::optional<std::string> route_queued(Session& session);

 private:
  /// What the ring says about some commands.
  struct Owners {
    link::Backend* backend = nullptr;  ///< the owner of the first key
    bool crosses = false;
    bool needs_all_keys = false;  ///< a command lists or deletes all keys, or its keys are unknown
  };

  void add(Session& session, PoolRuntime& pool, std::string_view commands, Owners& owners) const;
  void guard_queued(Session& session);
  /// Returns no parts if the command cannot be split.
  std::vector<relay::NewRoute::Part> split(Session& session, PoolRuntime& pool,
                                           const link::Pending& pending, Arguments arguments);

  Core& relay_;
  const LearnedCommands& learned_;
  ScriptKeyFilter& script_keys_;
};

/// Returns the blocking command of `pending` with the time that is left of its timeout.
std::string with_remaining_timeout(Arguments arguments, const link::Pending& pending,
                                   base::Instant now);

}  // namespace quorate::redis
