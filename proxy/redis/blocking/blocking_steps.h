// BlockingSteps: the steps of a blocking command that involves several backends (session.blocked).
//
// A pop runs one step at a time, so that it never pops two elements:
//
//   1. Poll each run of neighbouring keys on one backend, in the order of the keys, with MULTI,
//      BLPOP, EXEC. Inside MULTI the pop does not block, and its reply keeps its shape.
//   2. Block on one backend, with all its keys, for a time slice. The backends take turns.
//   3. Repeat until an element is popped, the client's timeout is over, or a backend is lost.
//
// So an element on any backend is found within a slice, and within a round an earlier key wins.
// Clients that wait for the same key are served in no fixed order. The slice grows with the number
// of blocked clients, which bounds the load.
//
// WAIT asks the backends one after another, with the remaining time. The lowest count is the reply,
// because any backend may hold a write of the client.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/blocking/rounds.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/forwarder.h"

namespace quorate::redis {

class BlockingSteps {
 public:
  BlockingSteps(Core& relay, Rounds& rounds, Forwarder& forwarder)
      : relay_(relay), rounds_(rounds), forwarder_(forwarder) {}

  /// Sends the next step of session.blocked, or ends the command.
  void next(Session& session);
  /// Returns the meaning of a step's reply, and schedules the next step if the command continues.
  RoundPart on_reply(Session& session, const link::Pending& pending, const link::ReplyPiece& piece);

 private:
  /// The kind of a step, in Pending::opcode.
  enum Step : uint16_t { kQueued, kExecuted, kWaited, kReplicas };

  void send_poll(Session& session, const session::BlockedCommand::Run& run);
  void send_slice(Session& session, uint32_t group);
  void send_wait(Session& session);
  /// Appends the blocked command with other keys and another timeout.
  static void append_part(const session::BlockedCommand& blocked, const std::vector<uint32_t>& keys,
                          std::string_view timeout, std::string& out);
  /// Ends a pop with nil, and WAIT with its count.
  void end_waiting(Session& session);

  Core& relay_;
  Rounds& rounds_;
  Forwarder& forwarder_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
