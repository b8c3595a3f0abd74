// BlockingSteps: the steps of a blocking command that involves several backends (session.blocked).
//
// The try of a pop (pops.h) is a *poll* of one key and its neighbours on the same backend, with
// MULTI, BLPOP, EXEC. Inside MULTI the pop does not block, and its reply keeps its shape.
//
// A poll that a node of a Redis Cluster redirects has popped nothing. Its first key is then polled
// alone on the named node.
//
// WAIT and WAITAOF ask the backends one after another, with the remaining time. The lowest count is
// the reply, because any backend may hold a write of the client.
#pragma once

#include <string>

#include "proxy/redis/blocking/blocking_rounds.h"
#include "proxy/redis/blocking/key_search.h"
#include "proxy/redis/blocking/write_marks.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/forwarder.h"

namespace quorate::redis {

struct BlockingStepsDependencies {
  Core& relay_;
  BlockingRounds& rounds_;
  KeySearch& search_;
  Forwarder& forwarder_;
  WriteMarks& marks_;
};

class BlockingSteps : BlockingStepsDependencies {
 public:
  explicit BlockingSteps(const BlockingStepsDependencies& dependencies)
      : BlockingStepsDependencies(dependencies) {}

  /// Sends the next step of WAIT or WAITAOF, or ends the command.
  void next_of_wait(Session& session);
  void send_poll(Session& session);
  /// Returns the meaning of a step's reply, and schedules the next step if the command continues.
  RoundPart on_reply(Session& session, const link::Pending& pending, const link::ReplyPiece& piece);

 private:
  /// The kind of a step, in Pending::opcode.
  enum Step : uint16_t { kSelected, kQueued, kExecuted, kReplicas };

  /// Returns true if session.pin leads to `backend`. Otherwise the command waits or has ended.
  bool pin(Session& session, link::Backend& backend);
  void refuse(Session& session, const link::Backend& backend, PinResult result);
  /// Returns false if the error of a poll is no redirection. Otherwise the round goes on.
  bool follow(Session& session, std::string_view error);
  /// Asks whether the backend has the session's database. While the command slept, the backend may
  /// have restarted, or a key may have got a new owner.
  void try_database(Session& session);
  /// Returns true if the server of the session's pinned link is no longer its shard's primary.
  bool is_from_former_primary(const Session& session, std::string_view reply) const;
  void send_wait(Session& session);
  /// Ends WAIT with its count.
  void end_waiting(Session& session);

  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
