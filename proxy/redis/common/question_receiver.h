// QuestionReceiver: a Receiver for short questions that the proxy sends on behalf of a session,
// such as COMMAND INFO. Each answer arrives whole, and a session in Wait::kQuestion is resumed
// after it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class QuestionReceiver : public Receiver {
 public:
  explicit QuestionReceiver(Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  void on_reply(link::Link& link, link::Pending& question, const link::ReplyPiece& piece) final;
  void on_no_reply(link::Backend& backend, const link::Pending& question, RequestEnd end) final;

 protected:
  /// Sends a question. `detail` and `opcode` come back in its Pending. The caller decides whether
  /// the session waits.
  void ask(const Session& session, link::Link& link, std::string_view bytes, uint32_t detail = 0,
           uint16_t opcode = 0);
  /// Sends a question that no session waits for.
  void ask_in_background(link::Link& link, std::string_view bytes);
  /// Returns false if no backend takes a request now. Sends a question to any backend of the pool.
  bool ask_any_backend(const Session& session, std::string_view bytes);

  Core& relay_;

 private:
  /// Takes the answer. `session` is nullptr if the session is gone.
  virtual void on_answer(Session* session, link::Link& link, const link::Pending& question,
                         std::string_view answer) = 0;
  /// The question was lost or has timed out.
  virtual void on_no_answer(Session&, link::Backend&, const link::Pending& /*question*/) {}
  /// The server has answered a question between sync markers, but not with exactly one reply.
  virtual void on_broken_answer(Session& session, link::Backend& backend,
                                const link::Pending& question) {
    on_no_answer(session, backend, question);
  }
};

/// The error of a question that was sent for a waiting command, such as SELECT or SCRIPT LOAD. When
/// the command is dispatched again, this error is its reply.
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
