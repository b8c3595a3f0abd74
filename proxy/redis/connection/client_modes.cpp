#include "proxy/redis/connection/client_modes.h"

#include <algorithm>
#include <string>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using base::equal_ignoring_case;

Stop ClientModes::confirm(const Command& command) {
  Session& session = command.session;
  const auto mode = std::ranges::find_if(link::kConnectionModes, [&](const auto& one) {
    return equal_ignoring_case(command.arguments[1], one.word);
  });
  if (mode == link::kConnectionModes.end() || !equal_ignoring_case(command.arguments[2], "on")) {
    return std::nullopt;
  }
  if ((session.own_details().confirmed_modes & mode->bit) != 0) return std::nullopt;
  link::Backend* backend = server_.oldest(session);
  if (backend == nullptr || !backend->available()) {
    backend = &relay_.backends.any(relay_.pools[session.pool], session);
  }
  link::Link* link = failed_.has(session) ? nullptr : relay_.links.for_question(*backend);
  if (link == nullptr) {
    abort_transaction(session);
    return replies_.refuse_unavailable(session, *backend);
  }
  const std::string question = wire::encode_command({"CLIENT", mode->word, "ON"});
  ask(session, *link, question, mode->bit);
  // The server may refuse, so the connection goes back to the state that is certain.
  const link::Selection before = link->redis.database;
  link->redis.database |= mode->bit;
  relay_.requests.select_database(*link, before);
  return Wait::kQuestion;
}

DispatchResult ClientModes::set(const Command& command, link::Selection bit) {
  Session& session = command.session;
  if (equal_ignoring_case(command.arguments[2], "on")) {
    session.database |= bit;
  } else if (equal_ignoring_case(command.arguments[2], "off")) {
    session.database &= ~bit;
    session.own_details().confirmed_modes &= ~bit;
  } else {
    return replies_.refuse(session, kSyntaxError);
  }
  return replies_.ok(session);
}

void ClientModes::on_answer(Session* session, link::Link&, const link::Pending& question,
                            std::string_view answer) {
  if (session == nullptr) return;
  if (answer.starts_with('-')) return failed_.on_error(*session, answer);
  session->own_details().confirmed_modes |= question.detail;
}

}  // namespace quorate::redis
