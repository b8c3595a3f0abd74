// ShardRetries: the errors with which a shard's server says that it is not primary, or cannot serve
// now. The request was not executed, so it is held for the shard's primary
// (relay/backends/held_requests.h).
//
//   READONLY, NOREPLICAS, MASTERDOWN, LOADING; UNBLOCKED for a blocking command
//   EXECABORT for one of these      The whole transaction is held. After WATCH, EXEC answers nil.
//   one of these from a script      A script can write and then return any error. So the script is
//                                   held only if its probe was refused
//                                   (relay/backends/script_errors.h).
//
// A transaction is one request: its bytes run from MULTI to EXEC, and belong to the Pending of
// EXEC. The replies before that have Pendings without bytes. So no part of it can be sent again
// alone.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class ShardRetries {
 public:
  explicit ShardRetries(Core& relay) : relay_(relay) {}

  /// Returns true if the link's oldest request is finished: it is held, or has got another reply.
  bool on_error(link::Link& link, const link::ReplyPiece& error);
  /// Returns true if `reply` shows that the scripts of a transaction ran on a replica, and the
  /// transaction is held.
  bool on_executed(Session& session, link::Link& link, std::string_view reply);
  /// Loads the scripts that `request` calls by name, because a replica has none, and sends their
  /// probe. Expects the replies that precede that of EXEC.
  void prepare(Session& session, link::Link& link, link::Pending& pending,
               std::string_view request);

 private:
  /// Returns false if the error must be delivered.
  bool hold(link::Link& link, std::string_view error);
  void load_script(Session& session, link::Link& link, std::string_view name);

  Core& relay_;
  // The scripts that the retries of one event have loaded on one connection.
  std::set<std::string> loaded_;
  uint64_t loaded_on_ = 0;
  base::Instant loaded_at_{};
};

}  // namespace quorate::redis
