// LearnedCommands: the commands that the built-in table lacks, from a module or a newer server. The
// first use of such a name waits for a backend's COMMAND INFO, and the answer is cached.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "backends/wire/command_reply.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/failed_questions.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class LearnedCommands final : public QuestionReceiver {
 public:
  LearnedCommands(Core& relay, FailedQuestions& failed, OwnReplies& replies)
      : QuestionReceiver(relay), relay_(relay), failed_(failed), replies_(replies) {}

  /// Returns nothing and sets `spec` if a backend knows the command and its arity is right.
  /// Otherwise the command waits, or is refused.
  Stop resolve(Session& session, Arguments arguments, const wire::CommandSpec*& spec);

  void end_command(const Session& session) { questions_.erase(session); }

 private:
  struct Learned {
    std::unique_ptr<const wire::DynamicCommandSpec> spec;  // nullptr if the backend lacks it too
    base::Instant until{};                                 // when an entry without `spec` expires
  };
  struct Question {
    std::string name;
    bool is_retry = false;
  };

  /// Returns nothing and sets `spec` if the cache has the command. Asks a backend about a new name.
  Stop look_up(Session& session, Arguments arguments, const wire::CommandSpec*& spec);
  Progress refuse_unknown(Session& session, Arguments arguments);
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;
  void on_no_answer(Session& session, link::Backend& backend,
                    const link::Pending& question) override;

  Core& relay_;
  FailedQuestions& failed_;
  OwnReplies& replies_;
  std::unordered_map<std::string, Learned> by_name_;
  PerCommand<Question> questions_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
