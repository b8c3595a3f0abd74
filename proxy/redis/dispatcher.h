// Dispatcher: the checks of every command that misses the fast path of RedisDialect, in their
// order:
//
//   name and arity --> login --> subscriber mode --> ACL --> the listener's filters
//     --> CLIENT PAUSE --> the serving pool's filters --> QuorumRouter, or:
//     --> replica read or open transaction --> Router
//
// The listener's filters choose the pool that serves the command. See filters/filter.h.
//
// If the built-in table refuses the name or the arity, LearnedCommands asks the backends. A command
// that they accept passes the same checks.
#pragma once

#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/parts/connection_families.h"
#include "proxy/redis/parts/filters.h"
#include "proxy/redis/quorum/quorum_router.h"
#include "proxy/redis/router.h"

namespace quorate::redis {

struct DispatcherDependencies {
  Core& relay_;
  SharedParts& shared_;
  DataFamilies& data_;
  ConnectionFamilies& connection_;
  const Filters& filters_;
  Router& router_;
  QuorumRouter& quorum_router_;
};

class Dispatcher : DispatcherDependencies {
 public:
  explicit Dispatcher(const DispatcherDependencies& dependencies)
      : DispatcherDependencies(dependencies) {}

  /// Dispatches a known command with the right arity.
  DispatchResult dispatch(const Command& command);
  /// Dispatches a command whose lookup in the built-in table has failed.
  DispatchResult dispatch_unlisted(Session& session, wire::CommandLookup lookup,
                                   Arguments arguments, std::string_view raw);

 private:
  /// Returns nothing unless the name is QUORATE or begins a line of HTTP. No server is asked.
  Stop dispatch_own_name(Session& session, Arguments arguments, std::string_view raw);
  DispatchResult dispatch_learned(Session& session, const wire::CommandLookup& lookup,
                                  Arguments arguments, std::string_view raw);
  /// Returns nothing if the quorum pool serves this learned call. Otherwise returns the end of
  /// the error.
  std::optional<std::string_view> why_newer_is_refused(const PoolPlan& pool,
                                                       const wire::CommandSpec& spec,
                                                       size_t words) const;
  /// Returns nothing unless the command is "QUORATE DRILL secret". That makes the connection the
  /// drill's own, which needs no password. A wrong secret closes the connection.
  Stop log_in_to_drill(Session& session, Arguments arguments);
  DispatchResult dispatch_of_canary(const Command& command);
  DispatchResult dispatch_in_pool(const Command& command);
  /// `command.raw` may be a script that a filter has put in the place of the command.
  [[gnu::always_inline]] inline DispatchResult route(const Command& command);
};

}  // namespace quorate::redis
