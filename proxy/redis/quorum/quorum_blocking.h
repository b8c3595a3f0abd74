// QuorumBlocking: BLPOP and similar pops, and XREAD and XREADGROUP with BLOCK, in a quorum pool. No
// server blocks. A round tries the keys one after another, each as one operation, and skips the
// keys that KeySearch has found missing. Between rounds the command sleeps in KeyWaiters, until a
// key has data or the client's timeout is over.
//
//   try a: nothing ─► try b: nothing ─► sleep ─► try a …
//
// Only one try is in flight, so the command never pops two elements. No round starts after the
// client has left. Unlike a server, the proxies do not serve the longest-waiting client first. A
// read of several streams returns only the first stream that has entries. The ID "$" is resolved
// once, before the first try.
//
// BLMOVE between two keys is a transaction, which locks both. So its try first reads the length of
// the source, and moves only if there is an element.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "backends/redis/quorum/quorum_command.h"
#include "proxy/redis/blocking/blocking_rounds.h"
#include "proxy/redis/blocking/key_search.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/key_waiters.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/quorum_driver.h"

namespace quorate::redis {

struct QuorumBlockingDependencies {
  Core& relay_;
  KeyWaiters& waiters_;
  QuorumDriver& quorum_driver_;
  BlockingRounds& rounds_;
  KeySearch& search_;
  OwnReplies& replies_;
};

class QuorumBlocking : QuorumBlockingDependencies {
 public:
  explicit QuorumBlocking(const QuorumBlockingDependencies& dependencies)
      : QuorumBlockingDependencies(dependencies) {}

  DispatchResult block(const Command& command);
  /// Starts the next try of session.blocked if it is due, or ends the command.
  void try_to_pop(Session& session);
  /// Takes the reply to a try.
  void on_tried(Session& session, bool got_nothing, std::string_view reply);

 private:
  /// Replaces "$" by the stream's last ID. Without an ID, `reply` ends the command.
  void read_from(Session& session, std::optional<std::string_view> id, std::string_view reply);
  /// Returns false if the client is still there. Otherwise ends the command and closes the session.
  bool end_if_left(Session& session);

  QuorumCommand quorum_command_;  // reused for each command
};

}  // namespace quorate::redis
