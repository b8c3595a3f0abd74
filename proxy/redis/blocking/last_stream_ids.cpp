#include "proxy/redis/blocking/last_stream_ids.h"

#include <algorithm>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"

namespace quorate::redis {

Stop LastStreamIds::resolve(const Command& command, link::Backend& backend, std::string& request) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  if (command.spec.id != wire::RedisCommand::kXread ||
      !relay_.pools[session.pool].plan->has_shard_replicas() ||
      !std::ranges::contains(arguments, "$") || command.raw.size() > limits::kReadBytes ||
      error_of_streams(command.spec.id, arguments)) {
    return std::nullopt;
  }
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  if (relay_.links.waits_for_user(session, backend, link::Flavor::kResp2)) return Wait::kBackend;
  Read& read = reads_[session];
  const bool was_asked = !read.words.empty() && read.backend == backend.number();
  if (read.words.empty()) read.words.assign(arguments.begin(), arguments.end());
  read.backend = backend.number();
  const wire::KeyWalk keys(command.spec, arguments);
  const size_t streams = keys.size();
  for (const wire::KeyPosition key : keys) {
    if (was_asked || read.words[key.index + streams] != "$") continue;
    link::Link* link = relay_.links.for_question(session, backend);
    if (link == nullptr) break;
    const std::string question =
        wire::encode_command({wire::own_spelling("XINFO"), "STREAM", arguments[key.index]});
    relay_.requests.select_database(*link, session.database);
    relay_.requests.send(*link, question, *this,
                         {.owner = session.id,
                          .slot = static_cast<uint32_t>(key.index + streams),
                          .detail = session.database,
                          .arrival = relay_.turn.now()});
    ++read.open_questions;
  }
  if (read.open_questions != 0) return Wait::kQuestion;
  wire::append_bulks(request, read.words);
  return std::nullopt;
}

void LastStreamIds::on_reply(link::Link&, link::Pending& question, const link::ReplyPiece& piece) {
  if (piece.first) on_answer(question, piece.view());  // the ID is in the first piece
  question.kind = link::PendingKind::kDiscard;
}

void LastStreamIds::on_no_reply(link::Backend&, const link::Pending& question, RequestEnd) {
  on_answer(question, {});
}

void LastStreamIds::on_answer(const link::Pending& question, std::string_view reply) {
  Session* session = relay_.clients.find_live(question.owner);
  Read* read = session != nullptr ? reads_.find(*session) : nullptr;
  if (read == nullptr) return;
  read->words[question.slot] = last_id_in(reply).value_or("$");
  if (--read->open_questions == 0) relay_.clients.resume(*session);
}

}  // namespace quorate::redis
