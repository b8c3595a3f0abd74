// ShardTries: the tries of Pops under consistency "all".
//
// A pop that blocks on a server takes its element at an unknown time, so no failover could settle
// it. A try is its non-blocking form, such as LPOP: an ordinary write on a main link, of shape
// kPop.
//
// A try that finds nothing is over at once. Any other reply waits for the replicas, and a failover
// may send that try again. So the command ends only when its reply slot is filled.
#pragma once

#include <string>
#include <string_view>

#include "proxy/redis/blocking/pop_queues.h"
#include "proxy/redis/common/command.h"

namespace quorate::redis {

inline bool moves_element(wire::RedisCommand id) {
  return id == wire::RedisCommand::kBlmove || id == wire::RedisCommand::kBrpoplpush;
}

class ShardTries {
 public:
  ShardTries(Core& relay, PopQueues& queues) : relay_(relay), queues_(queues) {}

  /// Returns false if the try must wait. A try that can never be sent ends the command.
  bool send(Session& session, size_t key);
  /// Returns true if the try has found nothing, so that the command goes on.
  bool on_reply(Session& session, std::string_view reply);
  /// See Dialect::reply_of_pop().
  std::string_view reply_of(const Session& session, std::string_view piece);

 private:
  /// Returns the backend of the try's keys, or nullptr if a migration has separated them.
  link::Backend* backend_of(Session& session, Arguments words);

  Core& relay_;
  PopQueues& queues_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
