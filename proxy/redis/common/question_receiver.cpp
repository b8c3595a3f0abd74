#include "proxy/redis/common/question_receiver.h"

namespace quorate::redis {

void QuestionReceiver::ask(const Session& session, link::Link& link, std::string_view bytes,
                           uint32_t detail, uint16_t opcode) {
  constexpr uint32_t kNoReplySlot = UINT32_MAX;
  relay_.requests.append(link, bytes);
  relay_.requests.expect(link, *this,
                         {.owner = session.id,
                          .slot = kNoReplySlot,
                          .detail = detail,
                          .arrival = relay_.turn.now(),
                          .opcode = opcode});
}

void QuestionReceiver::ask_in_background(link::Link& link, std::string_view bytes) {
  relay_.requests.append(link, bytes);
  relay_.requests.expect(link, *this, {.arrival = relay_.turn.now()});
}

bool QuestionReceiver::ask_any_backend(const Session& session, std::string_view bytes) {
  link::Backend& backend = relay_.backends.any(relay_.pools[session.pool], session);
  link::Link* link = relay_.links.for_question(backend);
  if (link == nullptr) return false;
  ask(session, *link, bytes, link->redis.database);
  return true;
}

void QuestionReceiver::on_reply(link::Link& link, link::Pending& question,
                                const link::ReplyPiece& piece) {
  if (!piece.last) return;
  // An answer in several pieces is not collected, but the waiting session has to continue.
  const std::string_view answer =
      piece.whole() ? piece.view() : "-ERR the backend's answer about this command is too long\r\n";
  Session* session = relay_.clients.find_live(question.owner);
  if (session != nullptr) relay::SyncMarkers::note_answered(link, session->id);
  on_answer(session, link, question, answer);
  if (session != nullptr && session->wait == Wait::kQuestion) relay_.clients.resume(*session);
}

void QuestionReceiver::on_no_reply(link::Backend& backend, const link::Pending& question,
                                   RequestEnd end) {
  Session* session = relay_.clients.find_live(question.owner);
  if (session == nullptr) return;
  // Only a mismatch makes a question unknown. After a lost link, it counts as not executed.
  if (end == RequestEnd::kUnknown) {
    on_broken_answer(*session, backend, question);
  } else {
    on_no_answer(*session, backend, question);
  }
  if (session->wait == Wait::kQuestion) relay_.clients.resume(*session);
}

}  // namespace quorate::redis
