#include "proxy/redis/quorum/quorum_blocking.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/quorum/quorum_data_commands.h"

namespace quorate::redis {

using session::BlockedCommand;
using wire::CommandSpec;
using wire::RedisCommand;

namespace {

constexpr std::string_view kTooManyKeys =
    "ERR too many arguments for a command that waits, in a pool that keeps replicas: at most 4096";
constexpr std::string_view kWaitsWithTooMuch =
    "ERR a command that waits takes more than max_split, as it is kept for each of its keys";

}  // namespace

DispatchResult QuorumBlocking::block(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  if (session.input_ended && !session.is_half_closed()) {
    session.closing = true;
    return kDone;
  }
  const std::string& pool = relay_.pools[session.pool].plan->name;
  if (QuorumDataCommands::names_reserved_key(command))
    return replies_.refuse(session, kReservedKey);
  const auto timeout = timeout_of(spec.id, arguments);
  if (!timeout) return replies_.refuse(session, timeout_error(spec.id, arguments));
  if (const auto error = error_of_streams(spec.id, arguments)) {
    return replies_.refuse(session, *error);
  }
  if (arguments.size() > limits::kBlockingArguments) return replies_.refuse(session, kTooManyKeys);
  auto blocked = std::make_unique<BlockedCommand>();
  size_t bytes = 0;  // the arguments besides the keys are stored once for each key
  std::set<std::string_view> seen;
  for (const auto key : wire::KeyWalk(spec, arguments)) {
    if (!seen.insert(arguments[key.index]).second) continue;
    const auto pop = for_key(spec.id, arguments, arguments[key.index]);
    for (const std::string_view word : pop) bytes += word.size();
    if (bytes > relay_.pools[session.pool].plan->limits.max_split) {
      return replies_.refuse(session, kWaitsWithTooMuch);
    }
    if (!relay_.memory.fits(bytes)) return replies_.refuse(session, kNoMemoryForCommand);
    if (const auto refusal = quorum_command_.assign(spec, pop, pool))
      return replies_.refuse(session, *refusal);
    if (spec.id == RedisCommand::kXread && reads_from_now(pop)) {
      quorum_command_.assign_own({"XINFO", "STREAM", arguments[key.index]});  // for the last ID
    } else if (quorum_command_.has_several_keys()) {
      blocked->move = std::exchange(quorum_command_, {});
      quorum_command_.assign_own({"LLEN", arguments[key.index]});
    }
    blocked->pops.push_back(std::exchange(quorum_command_, {}));
    blocked->keys.emplace_back(arguments[key.index]);
    if (blocked->move) break;  // the command does not wait for its destination
  }
  if (blocked->pops.empty()) {
    return replies_.refuse(
        session, quorum_command_.assign(spec, arguments, pool).value_or("ERR syntax error"));
  }
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  blocked->words.assign(arguments.begin(), arguments.end());
  blocked->reads_streams = !is_waiting_pop(spec.id);
  rounds_.begin(session, std::move(blocked), *timeout, true);
  try_to_pop(session);
  return kDone;
}

void QuorumBlocking::try_to_pop(Session& session) {
  BlockedCommand& blocked = *session.blocked;
  if (blocked.is_asked) return;
  if (blocked.is_cut_short()) return rounds_.end_unblocked(session);
  if (blocked.unblock == BlockedCommand::Unblock::kTimeout ||
      (blocked.rounds > 0 && relay_.turn.now() >= blocked.deadline)) {
    const auto command = static_cast<wire::RedisCommand>(session.last_command);
    return rounds_.end(session, nothing_of(command, is_resp3(session)));
  }
  if (blocked.is_asleep) return;
  const KeySearch::Result found = search_.advance(session);
  if (found == KeySearch::Result::kWait) return;
  if (found == KeySearch::Result::kNothing) {
    if (!end_if_left(session)) waiters_.sleep(session);
    return;
  }
  blocked.is_asked = true;
  const QuorumCommand& command =
      blocked.move && blocked.is_moving ? *blocked.move : blocked.pops[blocked.next];
  if (quorum_driver_.operations().try_to_pop(session, command)) return;
  blocked.is_asked = false;
  if (!end_if_left(session)) waiters_.pause(session);
}

void QuorumBlocking::on_tried(Session& session, bool got_nothing, std::string_view reply) {
  BlockedCommand& blocked = *session.blocked;
  blocked.is_asked = false;
  if (blocked.pops[blocked.next].id() == RedisCommand::kXinfoStream) {
    return read_from(session, last_id_in(reply), reply);
  }
  const bool has_moved = std::exchange(blocked.is_moving, false);
  const bool is_length = blocked.move && !has_moved && reply.starts_with(':');
  // As on a server, the client stays blocked if another client stores a value of another type. A
  // move that finds another type ends the command; normally that is the destination's type.
  const bool is_foreign = blocked.rounds > 0 && !has_moved && reply.starts_with("-WRONGTYPE");
  if (!got_nothing && !is_length && !is_foreign) return rounds_.end(session, reply);
  if (blocked.rounds > 0 && end_if_left(session)) return;
  blocked.is_moving = is_length && reply != ":0\r\n";
  if (!blocked.is_moving) ++blocked.next;
  relay_.clients.schedule(session);
}

void QuorumBlocking::read_from(Session& session, std::optional<std::string_view> id,
                               std::string_view reply) {
  if (!id) return rounds_.end(session, reply);
  BlockedCommand& blocked = *session.blocked;
  QuorumCommand& asked = blocked.pops[blocked.next];
  const std::vector<std::string_view> words(blocked.words.begin(), blocked.words.end());
  const std::string key(asked.key());
  auto read = for_key(RedisCommand::kXread, words, key);
  const auto is_its_id = [&read](std::string_view word) {
    return word.data() == read.back().data();
  };
  const auto place = static_cast<size_t>(std::ranges::find_if(words, is_its_id) - words.begin());
  read.back() = blocked.words[place] = *id;
  const auto refusal = asked.assign(wire::spec_of(RedisCommand::kXread), read,
                                    relay_.pools[session.pool].plan->name);
  ASSERT(!refusal);
  relay_.clients.schedule(session);
}

bool QuorumBlocking::end_if_left(Session& session) {
  if (!session.has_left) return false;
  session.closing = true;
  rounds_.end(session, {});
  return true;
}

}  // namespace quorate::redis
