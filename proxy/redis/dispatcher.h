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
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/client_commands.h"
#include "proxy/redis/connection/pubsub.h"
#include "proxy/redis/connection/quorate_command.h"
#include "proxy/redis/connection/transactions.h"
#include "proxy/redis/connection/users.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/data/learned_commands.h"
#include "proxy/redis/data/paused_writes.h"
#include "proxy/redis/data/replica_reads.h"
#include "proxy/redis/filters/filter.h"
#include "proxy/redis/quorum/quorum_router.h"
#include "proxy/redis/router.h"

namespace quorate::redis {

class Dispatcher {
 public:
  Dispatcher(Core& relay, OwnReplies& replies, Databases& databases, Forwarder& forwarder,
             Users& users, PausedWrites& paused_writes, LearnedCommands& learned,
             ReplicaReads& replica_reads, PubSub& pubsub, ClientCommands& client,
             QuorateCommand& quorate, Transactions& transactions, Router& router,
             QuorumRouter& quorum_router, const FilterChain& listener_filters,
             const FilterChain& pool_filters)
      : relay_(relay),
        replies_(replies),
        databases_(databases),
        forwarder_(forwarder),
        users_(users),
        paused_writes_(paused_writes),
        learned_(learned),
        replica_reads_(replica_reads),
        pubsub_(pubsub),
        client_(client),
        quorate_(quorate),
        transactions_(transactions),
        router_(router),
        quorum_router_(quorum_router),
        listener_filters_(listener_filters),
        pool_filters_(pool_filters) {}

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
  /// Returns nothing if the rules of the session's user allow the command. Otherwise refuses the
  /// command.
  Stop check_user(const Command& command);
  DispatchResult dispatch_of_canary(const Command& command);
  DispatchResult dispatch_in_pool(const Command& command);
  /// `command.raw` may be a script that a filter has put in the place of the command.
  [[gnu::always_inline]] inline DispatchResult route(const Command& command);

  Core& relay_;
  OwnReplies& replies_;
  Databases& databases_;
  Forwarder& forwarder_;
  Users& users_;
  PausedWrites& paused_writes_;
  LearnedCommands& learned_;
  ReplicaReads& replica_reads_;
  PubSub& pubsub_;
  ClientCommands& client_;
  QuorateCommand& quorate_;
  Transactions& transactions_;
  Router& router_;
  QuorumRouter& quorum_router_;
  const FilterChain& listener_filters_;
  const FilterChain& pool_filters_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
