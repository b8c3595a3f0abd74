#include "proxy/redis/migration/interrupter.h"

#include <utility>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/migration/rerouter.h"

namespace quorate::redis {

namespace {

uint32_t number_of_link(const link::Link& link) { return static_cast<uint32_t>(link.opening()); }

}  // namespace

void Interrupter::interrupt(Session& session) {
  link::Link& pin = *session.pin;
  std::string room;
  wire::Request framed;
  if (!frame_again(pin.front_request(relay_.chunks, room), framed)) return;
  pin.redis.is_interrupted = true;
  Interruption& interruption = by_link_[number_of_link(pin)];
  interruption = {.pin = &pin, .words = {framed.arguments.begin(), framed.arguments.end()}};
  const std::vector<std::string>& words = interruption.words;
  const wire::CommandSpec* spec = wire::find_command(framed.name());
  if (spec != nullptr && spec->id == wire::RedisCommand::kXread) {
    const wire::KeyWalk keys(*spec, framed.arguments);
    const size_t streams = keys.size();
    for (const wire::KeyPosition key : keys) {
      const size_t id = key.index + streams;
      if (id < words.size() && id <= UINT16_MAX && words[id] == "$" &&
          ask(pin, {"XINFO", "STREAM", words[key.index]}, id)) {
        ++interruption.open_questions;
      }
    }
  }
  if (interruption.open_questions == 0) ask_to_unblock(interruption);
}

bool Interrupter::ask(const link::Link& pin, const std::vector<std::string_view>& words,
                      size_t word) {
  link::Link* link = relay_.links.for_question(relay_.backends.of(pin));
  if (link == nullptr) return false;
  if (word != 0) relay_.requests.select_database(*link, link::database_of(pin.redis.database));
  std::string bytes;
  wire::append_command(bytes, words);
  const auto checked = relay::SyncScope::if_shared_by_users(relay_.sync_markers, *link);
  relay_.requests.send(*link, bytes, *this,
                       {.slot = number_of_link(pin),
                        .detail = link->redis.database,
                        .arrival = relay_.turn.now(),
                        .opcode = static_cast<uint16_t>(word)});
  return true;
}

void Interrupter::ask_to_unblock(const Interruption& interruption) {
  const link::Link& pin = *interruption.pin;
  // If the server cannot be asked, the runner kills the connection.
  if (pin.partly_delivered() || pin.is_gated || pin.redis.client_id == 0) return;
  ask(pin, {"CLIENT", "UNBLOCK", std::to_string(pin.redis.client_id), "ERROR"}, 0);
}

void Interrupter::on_reply(link::Link&, link::Pending& question, const link::ReplyPiece& piece) {
  const auto found = by_link_.find(question.slot);
  if (found == by_link_.end() || !piece.first) return;  // the pinned link may be closed
  Interruption& interruption = found->second;
  question.kind = link::PendingKind::kDiscard;  // the ID is in the first piece
  if (question.opcode != 0) {
    interruption.words[question.opcode] = last_id_in(piece.view()).value_or("$");
    if (--interruption.open_questions == 0) ask_to_unblock(interruption);
  } else if (piece.view() == ":0\r\n") {
    ask_to_unblock(interruption);  // the question has overtaken the blocking command
  }
}

bool Interrupter::on_error(link::Link& link, const link::ReplyPiece& error) {
  const auto found = by_link_.find(number_of_link(link));
  const link::Pending blocked = link.pendings().front();
  Session* session = relay_.clients.find_live(link.owner);
  if (found == by_link_.end() || error.view() != kUnblocked || session == nullptr) return false;
  // Unblocker has its own plans for a client that has left, and in a shutdown.
  if (blocked.kind == link::PendingKind::kDiscard || blocked.shape == relay::kRepeat) return false;
  const std::vector<std::string> words = std::move(found->second.words);
  link.pendings().front().kind = link::PendingKind::kDiscard;
  relay_.delivery.finish_request(link);
  if (blocked.kind == link::PendingKind::kReceiver) {
    relay_.clients.schedule(*session);  // BlockingSteps repeats the step
    return true;
  }
  const std::vector<std::string_view> arguments(words.begin(), words.end());
  base::ByteChain command;
  command.append(relay_.chunks, with_remaining_timeout(arguments, blocked, relay_.turn.now()));
  relay_.held.dispatch_again(*session, blocked, command);
  return true;
}

void Interrupter::on_link_closing(const link::Link& link, relay::LinkLoss) {
  if (link.redis.is_interrupted) by_link_.erase(number_of_link(link));
}

}  // namespace quorate::redis
