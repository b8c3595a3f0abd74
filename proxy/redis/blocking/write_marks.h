// WriteMarks: makes WAIT and WAITAOF on a pinned link cover the client's earlier writes.
//
// A server waits for the replication offset of the asking connection, but the client's writes used
// other links. They are already answered, so a *mark* in front of WAIT moves the pinned link to the
// server's current offset. Up to Redis 7.0 any command does that, and the mark is PING. Newer
// servers move the offset only with a command that they replicate. The mark is then FUNCTION
// RESTORE of no functions: it changes nothing, needs no key, and works in a Redis Cluster too.
#pragma once

#include "proxy/redis/blocking/blocking_rounds.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class WriteMarks final : public Receiver {
 public:
  WriteMarks(Core& relay, BlockingRounds& rounds)
      : Receiver(relay.receivers), relay_(relay), rounds_(rounds) {}

  /// Sends a mark on the session's pinned link. The caller sends WAIT next. If the server refuses
  /// the mark, WAIT ends with that error, because its count would be too high.
  void send(Session& session);
  /// Returns true if every command on `backend` is a mark.
  static bool is_implied(const link::Backend& backend);

  void on_reply(link::Link& link, link::Pending& mark, const link::ReplyPiece& piece) override;

 private:
  Core& relay_;
  BlockingRounds& rounds_;
};

}  // namespace quorate::redis
