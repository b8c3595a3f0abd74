#include "proxy/redis/blocking/quorum_tries.h"

#include <algorithm>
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

/// Returns true if the next request of an XREADGROUP only reads the state of its group.
bool looks_at_group(const BlockedCommand& blocked) {
  return blocked.rounds > 0 && !blocked.is_moving &&
         blocked.pops[blocked.next].id() == RedisCommand::kXreadgroup;
}

}  // namespace

std::optional<std::string> QuorumTries::prepare(const Command& command, BlockedCommand& blocked) {
  const CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  const PoolPlan& pool = *relay_.pools[command.session.pool].plan;
  if (QuorumDataCommands::names_reserved_key(command)) return std::string(kReservedKey);
  if (!timeout_of(spec.id, arguments)) return std::string(timeout_error(spec.id, arguments));
  if (auto error = error_of_streams(spec.id, arguments)) return error;
  if (arguments.size() > limits::kBlockingArguments) return std::string(kTooManyKeys);
  size_t bytes = 0;  // the arguments besides the keys are stored once for each key
  std::set<std::string_view> seen;
  for (const auto key : wire::KeyWalk(spec, arguments)) {
    if (!seen.insert(arguments[key.index]).second) continue;
    const auto pop = for_key(spec.id, arguments, arguments[key.index]);
    for (const std::string_view word : pop) bytes += word.size();
    if (bytes > pool.limits.max_split) return std::string(kWaitsWithTooMuch);
    if (!relay_.memory.fits(bytes)) return std::string(kNoMemoryForCommand);
    if (auto refusal = quorum_command_.assign(spec, pop, pool.name)) return refusal;
    if (spec.id == RedisCommand::kXread && reads_from_now(pop)) {
      quorum_command_.assign_own({"XINFO", "STREAM", arguments[key.index]});  // for the last ID
    } else if (quorum_command_.has_several_keys()) {
      blocked.move = std::exchange(quorum_command_, {});
      quorum_command_.assign_own({"LLEN", arguments[key.index]});
    }
    blocked.pops.push_back(std::exchange(quorum_command_, {}));
    blocked.keys.emplace_back(arguments[key.index]);
    if (blocked.move) break;  // the command does not wait for its destination
  }
  if (!blocked.pops.empty()) return std::nullopt;
  return quorum_command_.assign(spec, arguments, pool.name).value_or("ERR syntax error");
}

bool QuorumTries::send(Session& session) {
  BlockedCommand& blocked = *session.blocked;
  const QuorumCommand* command =
      blocked.move && blocked.is_moving ? &*blocked.move : &blocked.pops[blocked.next];
  if (looks_at_group(blocked)) {
    quorum_command_.assign_own(
        {"XINFO", "STREAM", blocked.keys[blocked.next], "FULL", "COUNT", "1"});
    command = &quorum_command_;
  }
  blocked.is_asked = true;
  if (operations_.try_to_pop(session, *command)) return true;
  blocked.is_asked = false;
  return false;
}

void QuorumTries::on_reply(Session& session, bool got_nothing, std::string_view reply) {
  BlockedCommand& blocked = *session.blocked;
  blocked.is_asked = false;
  if (blocked.pops[blocked.next].id() == RedisCommand::kXinfoStream) {
    return read_from(session, last_id_in(reply), reply);
  }
  const bool has_looked = looks_at_group(blocked) && !session.closing;
  const bool has_moved = std::exchange(blocked.is_moving, false);
  const bool is_length = blocked.move && !has_moved && reply.starts_with(':');
  // As on a server, the client stays blocked if another client stores a value of another type. A
  // move that finds another type ends the command; normally that is the destination's type.
  const bool is_foreign = blocked.rounds > 0 && !has_moved && reply.starts_with("-WRONGTYPE");
  if (!got_nothing && !is_length && !is_foreign && !has_looked) return rounds_.end(session, reply);
  if (blocked.rounds > 0 && rounds_.end_if_left(session)) return;
  blocked.is_moving = has_looked ? !is_foreign && !has_delivered_all(reply, group_of(blocked.words))
                                 : is_length && reply != ":0\r\n";
  if (!blocked.is_moving) ++blocked.next;
  relay_.clients.schedule(session);
}

void QuorumTries::read_from(Session& session, std::optional<std::string_view> id,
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

}  // namespace quorate::redis
