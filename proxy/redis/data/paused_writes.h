// PausedWrites: decides which commands wait during CLIENT PAUSE WRITE. As on a server, these are
// the commands that could reach a replica.
#pragma once

#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class PausedWrites final : public FailingQuestionReceiver {
 public:
  PausedWrites(Core& relay, FailedQuestions& failed) : FailingQuestionReceiver(relay, failed) {}

  /// Returns nothing if the command may run. REQUIRES: the pool's writes are paused.
  Stop check(const Command& command);
  /// Returns true if a server may send the command to its replicas. Functions and unknown scripts
  /// count as writes.
  bool may_replicate(const Command& command) const;

  void end_command(const Session& session) { functions_.erase(session); }

 private:
  struct Function {
    std::string name;
    bool is_answered = false;
    bool only_reads = false;
  };

  /// Returns nothing if a backend's FUNCTION LIST shows that the function of FCALL only reads.
  Stop check_function(const Command& command);
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;

  PerCommand<Function> functions_;
};

}  // namespace quorate::redis
