// QuestionReceiver: a Receiver for short questions that the proxy sends on behalf of a session,
// such as COMMAND INFO. Each answer arrives whole, and a session in Wait::kQuestion is resumed
// after it.
#pragma once

#include <cstdint>
#include <string_view>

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

}  // namespace quorate::redis
