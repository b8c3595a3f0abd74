// ShardPops: the blocking pops and XREADGROUP under consistency "all".
//
// A pop that blocks on a server takes its element at an unknown time, so no failover could settle
// it. Here the command waits in the proxy (pop_queues.h), and takes nothing meanwhile. A *try* is
// its non-blocking form, such as LPOP: an ordinary write on a main link, of shape kPop.
//
//   check the keys --> try those with elements, in order --> sleep <--> try the key that woke it
//
// A try that finds nothing is over at once. Any other reply waits for the replicas, and a failover
// may send that try again. So the command ends only when its reply slot is filled.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/blocking/blocking_rounds.h"
#include "proxy/redis/blocking/pop_queues.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/key_waiters.h"
#include "proxy/redis/data/databases.h"

namespace quorate::redis {

class ShardPops {
 public:
  ShardPops(Core& relay, KeyWaiters& waiters, BlockingRounds& rounds, Databases& databases);

  /// Returns false if the command must block on its server. That server also reports invalid
  /// arguments. REQUIRES: the command has keys.
  bool takes(const Command& command) const;
  DispatchResult block(const Command& command);
  /// Sends the next try of session.blocked, lets it sleep, or ends it.
  void next(Session& session);

  /// Returns true if the try has found nothing, so that the command goes on.
  bool on_reply(Session& session, std::string_view reply);
  /// See Dialect::reply_of_pop().
  std::string_view reply_of(const Session& session, std::string_view piece);

 private:
  void add_to_queues(Session& session);
  /// Returns false if the try must wait. A try that can never be sent ends the command.
  bool send_try(Session& session, size_t key);
  /// Returns the backend of the try's keys, or nullptr if a migration has separated them.
  link::Backend* backend_of(Session& session, Arguments words);
  void end(Session& session, std::string_view reply);

  Core& relay_;
  KeyWaiters& waiters_;
  BlockingRounds& rounds_;
  Databases& databases_;
  PopQueues queues_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
