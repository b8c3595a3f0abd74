#include "proxy/redis/connection/client_questions.h"

#include <chrono>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/release.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/connection/client_filters.h"
#include "proxy/redis/connection/client_info.h"

namespace quorate::redis {

using session::ClientAnswer;
using session::ClientQuestion;

namespace {

/// The lines of each worker, their sum, the reply, and the client's output.
constexpr size_t kCopiesOfList = 4;

size_t bytes_of(const ClientQuestion& question) {
  const session::ClientFilter& filter = question.filter;
  size_t bytes = sizeof(relay::Gathering) +
                 (filter.ids.capacity() + filter.other_ids.capacity()) * sizeof(uint64_t);
  for (const auto& condition : filter.conditions)
    bytes += sizeof(condition) + condition.value.size();
  return bytes;
}

void append_gathered(std::string& out, const Session& session, const ClientQuestion& question,
                     const std::vector<ClientAnswer>& answers) {
  ClientAnswer sum;
  for (const ClientAnswer& one : answers) {
    sum.lines.append(one.lines);
    sum.count += one.count;
    if (one.is_too_large) return wire::append_error(out, kNoMemoryForReply);
  }
  switch (question.kind) {
    case ClientQuestion::Kind::kList:
      wire::append_verbatim(out, sum.lines, is_resp3(session));
      return;
    case ClientQuestion::Kind::kKill: {
      if (question.kills_asker) ++sum.count;
      if (!question.is_old_kill) return wire::append_integer(out, static_cast<int64_t>(sum.count));
      if (sum.count == 0) return wire::append_error(out, "ERR No such client");
      out.append("+OK\r\n");
      return;
    }
    case ClientQuestion::Kind::kUnblock:
      return wire::append_integer(out, static_cast<int64_t>(sum.count));
    case ClientQuestion::Kind::kPause:
    case ClientQuestion::Kind::kUnpause: out.append("+OK\r\n"); return;
    case ClientQuestion::Kind::kRefresh: out.append(question.make_reply()); return;
    case ClientQuestion::Kind::kLocate: return;  // a search has no reply
  }
}

}  // namespace

DispatchResult ClientQuestions::gather(Session& session, ClientQuestion question) {
  question.asker = session.client_id;
  question.kills_asker = question.kind == ClientQuestion::Kind::kKill &&
                         matches(question.filter, session, relay_.turn.now());
  if (question.kills_asker) session.closing = true;  // its later commands are dropped
  const uint32_t slot = relay_.output.open_slot(session, question.is_silent);
  relay::Gathering gathering{session.id, slot, std::move(question)};
  if (std::exchange(is_gathering_, true)) {
    session.own_details().question_bytes += bytes_of(gathering.question);
    waiting_.push_back(std::move(gathering));
    // A session that waits outlives its connection, so that its CLIENT KILL is not lost.
    if (session.wait == Wait::kNone) session.hold_later_commands(Wait::kAnswered);
  } else {
    relay_.turn.gatherings.push_back(std::move(gathering));
  }
  relay_.turn.attend(session);
  return kDone;
}

void ClientQuestions::start_next() {
  is_gathering_ = !waiting_.empty();
  if (!is_gathering_) return;
  relay::Gathering& next = waiting_.front();
  relay_.clients.find(next.session)->details->question_bytes -= bytes_of(next.question);
  relay_.turn.gatherings.push_back(std::move(next));
  waiting_.pop_front();
}

void ClientQuestions::on_session_end(Session& session) {
  if (session.details == nullptr || session.details->question_bytes == 0) return;
  std::erase_if(waiting_, [&](const relay::Gathering& one) { return one.session == session.id; });
}

ClientAnswer ClientQuestions::answer(const ClientQuestion& question) {
  ClientAnswer answer;
  const auto is_chosen = [&](const Session& session) {
    return matches(question.filter, session, relay_.turn.now());
  };
  switch (question.kind) {
    case ClientQuestion::Kind::kList:
      relay_.clients.for_each([&](Session& session) {
        if (answer.is_too_large || !is_chosen(session)) return;
        const bool asks = session.client_id == question.asker;
        // The asking client's line shows CLIENT LIST, even if that client has sent more commands.
        const auto last = std::exchange(
            session.last_command,
            asks ? static_cast<uint16_t>(wire::RedisCommand::kClientList) : session.last_command);
        append_client_info(session, question.release, asks ? question.asker_bytes : 0,
                           relay_.turn.now(), answer.lines);
        session.last_command = last;
        answer.is_too_large =
            !relay_.memory.fits(answer.lines.size() * kCopiesOfList * relay_.facts.workers);
      });
      if (answer.is_too_large) base::release(answer.lines);
      break;
    case ClientQuestion::Kind::kKill: {
      std::vector<Session*> killed;
      relay_.clients.for_each([&](Session& session) {
        if (session.client_id != question.asker && is_chosen(session)) killed.push_back(&session);
      });
      for (Session* session : killed) relay_.clients.kill(*session);
      answer.count = killed.size();
      break;
    }
    case ClientQuestion::Kind::kPause:
      relay_.pauses.begin(question.filter.pool, std::chrono::milliseconds(question.pause_ms),
                          question.pause_writes_only);
      break;
    case ClientQuestion::Kind::kUnpause: relay_.pauses.end(question.filter.pool); break;
    case ClientQuestion::Kind::kUnblock:
      relay_.clients.for_each([&](Session& session) {
        if (!is_chosen(session) || session.wait != Wait::kBlocked) return;
        unblocker_.unblock(session, question.unblock_with_error);
        ++answer.count;
      });
      break;
    case ClientQuestion::Kind::kRefresh: break;
    case ClientQuestion::Kind::kLocate:
      relay_.clients.for_each([&](Session& session) {
        if (!is_chosen(session)) return;
        session.own_subscriber().is_redirect_target = true;
        answer.place = {.worker = relay_.worker, .session = session.id};
      });
      break;
  }
  return answer;
}

void ClientQuestions::on_gathered(const relay::Gathering& gathering,
                                  const std::vector<session::ClientAnswer>& answers) {
  // TrackingCommands sends its searches itself.
  if (gathering.question.kind != ClientQuestion::Kind::kLocate) start_next();
  Session* session = relay_.clients.find_live(gathering.session);
  if (session == nullptr) return;
  if (gathering.question.kind == ClientQuestion::Kind::kLocate) {
    tracking_.on_located(*session, answers);
    return relay_.clients.on_answer(session->id);
  }
  std::string reply;
  if (!gathering.question.is_silent) append_gathered(reply, *session, gathering.question, answers);
  relay_.output.answer_slot(session->id, gathering.slot, reply);
  if (gathering.question.kills_asker) relay_.turn.attend(*session);
}

}  // namespace quorate::redis
