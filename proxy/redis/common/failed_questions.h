// FailedQuestions: the error of a question that the proxy sent to a backend for a waiting command,
// such as SELECT or SCRIPT LOAD. When the command is dispatched again, this error is its reply.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/common/question_receiver.h"

namespace quorate::redis {

class FailedQuestions {
 public:
  struct Failure {
    std::string reply;     ///< the error for the client, in RESP
    bool is_lost = false;  ///< the backend did not answer
  };

  /// Records that the backend answered with `error`.
  void on_error(const Session& session, std::string_view error) {
    failures_[session].reply = error;
  }
  /// Records that `backend` did not answer.
  void on_lost(const Session& session, const link::Backend& backend) {
    Failure& failure = failures_[session];
    failure = {.reply = {}, .is_lost = true};
    append_no_reply(failure.reply, backend, RequestEnd::kNotExecuted);
  }

  bool has(const Session& session) { return failures_.find(session) != nullptr; }
  bool is_lost(const Session& session) { return has(session) && failures_[session].is_lost; }
  std::optional<Failure> take(const Session& session) { return failures_.take(session); }
  void end_command(const Session& session) { failures_.erase(session); }

 private:
  PerCommand<Failure> failures_;
};

/// A QuestionReceiver whose lost questions make their commands fail.
class FailingQuestionReceiver : public QuestionReceiver {
 protected:
  FailingQuestionReceiver(Core& relay, FailedQuestions& failed)
      : QuestionReceiver(relay), failed_(failed) {}

  void on_no_answer(Session& session, link::Backend& backend, const link::Pending&) override {
    failed_.on_lost(session, backend);
  }

  FailedQuestions& failed_;
};

}  // namespace quorate::redis
