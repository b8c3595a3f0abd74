#include "backends/redis/quorum/exec_plan.h"

#include <algorithm>
#include <string_view>

#include "backends/wire/key_walk.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

/// Appends the reply of the command `id`, from the replies of its pieces.
void append_joined(RedisCommand id, std::span<const std::string_view> replies, std::string& out) {
  const auto is_nil = [id](std::string_view reply) {  // each piece of MGET is a GET
    return id == RedisCommand::kMget && reply.starts_with("-WRONGTYPE");
  };
  const auto error = std::ranges::find_if(
      replies, [&](std::string_view reply) { return reply.starts_with('-') && !is_nil(reply); });
  if (error != replies.end()) {
    out.append(*error);
  } else if (id == RedisCommand::kMget) {
    wire::append_array(out, replies.size());
    for (const std::string_view reply : replies) out.append(is_nil(reply) ? "_\r\n" : reply);
  } else if (id == RedisCommand::kMset) {
    out.append(replies.empty() ? "-ERR wrong number of arguments for 'mset' command\r\n"
                               : replies.front());
  } else if (replies.size() == 1) {
    out.append(replies.front());
  } else {  // a count of keys, or PUBLISH
    wire::append_integer(out, std::ranges::count(replies, ":1\r\n"));
  }
}

}  // namespace

ExecPlan::ExecPlan(const QuorumCommand& exec) : TransactionPlan(exec) {
  for (size_t at = 0; at < command().arguments().count();) {
    const QueuedCommand queued = QueuedCommand::next(command().arguments(), at);
    const size_t before = pieces_.size();
    add_pieces(queued);
    calls_.push_back({queued.id, static_cast<uint32_t>(pieces_.size() - before)});
  }
}

void ExecPlan::add_pieces(const QueuedCommand& queued) {
  const RedisCommand id = queued.id;
  const std::vector<std::string_view>& words = queued.arguments;
  if (queued.publishes()) return add_message(words);
  if (id == RedisCommand::kMset && words.size() % 2 == 0) {  // the reply is an error
    add_key(words[1], false);
    return;
  }
  const wire::CommandSpec& spec = wire::redis_command_table()[static_cast<size_t>(id)];
  for (const wire::KeyPosition position : wire::KeyWalk(spec, words)) {
    const std::string_view name = words[position.index];
    const uint32_t key = add_key(name, !only_reads(id));
    if (id == RedisCommand::kMget) {
      pieces_.push_back({key, {.id = RedisCommand::kGet, .arguments = {"GET", name}}});
    } else if (id == RedisCommand::kMset) {
      const std::string_view value = words[position.index + 1];
      pieces_.push_back({key, {.id = RedisCommand::kSet, .arguments = {"SET", name, value}}});
    } else if (class_of(spec) == QuorumClass::kSplit) {
      pieces_.push_back({key, {.id = id, .arguments = {words.front(), name}}});
    } else {  // all its keys are the same
      return pieces_.push_back({key, queued});
    }
  }
}

TransactionPlan::Decision ExecPlan::decide(const Findings& findings) const {
  Decision decision;
  for (const Piece& piece : pieces_) {
    if (keys()[piece.key].is_written || !findings.replies.empty()) continue;
    decision.reads.push_back(
        {piece.key, QuorumCommand::make_step(Step::Kind::kRead, piece.queued.arguments)});
  }
  if (!decision.reads.empty()) return decision;
  std::vector<size_t> change_of(keys().size());
  for (uint32_t key = 0; key < keys().size(); ++key) {
    if (!keys()[key].is_written) continue;
    change_of[key] = decision.changes.size();
    decision.changes.push_back({key, {}});
  }
  for (const Piece& piece : pieces_) {
    if (!keys()[piece.key].is_written) continue;
    decision.changes[change_of[piece.key]].step.add_to_confirm(piece.queued);
  }
  if (decision.changes.empty()) decision.reply = reply_to(findings, {});
  return decision;
}

std::string ExecPlan::reply_to(const Findings& findings,
                               std::span<const std::string> results) const {
  std::vector<wire::RespCursor> written(keys().size(), wire::RespCursor({}));
  auto result = results.begin();
  for (size_t key = 0; key < keys().size(); ++key) {
    if (!keys()[key].is_written) continue;
    written[key] = wire::RespCursor(*result++);
    wire::RespElement head;
    if (!written[key].read(head) || !head.is_array()) return {};
  }
  std::string reply;
  wire::append_array(reply, calls_.size());
  auto read = findings.replies.begin();
  auto piece = pieces_.begin();
  std::vector<std::string_view> replies;
  for (const Call& call : calls_) {
    replies.clear();
    for (; replies.size() < call.pieces; ++piece) {
      const bool is_written = keys()[piece->key].is_written;
      replies.push_back(is_written ? written[piece->key].skip() : std::string_view(*read++));
      if (replies.back().empty()) return {};
    }
    append_joined(call.id, replies, reply);
  }
  return reply;
}

}  // namespace quorate::redis
