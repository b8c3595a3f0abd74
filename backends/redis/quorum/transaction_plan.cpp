#include "backends/redis/quorum/transaction_plan.h"

#include <algorithm>
#include <initializer_list>

#include "backends/redis/quorum/dump_format.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::redis {

using acceptor::Type;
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

/// The plan of MULTI … EXEC over several keys. No queued command depends on another key, so each
/// key gets its own commands, in their order. MGET, MSET, DEL and their like are split by key.
///
/// A key that is written runs its commands as one confirm. A key that is only read gets one read
/// step for each command, and keeps its version.
class ExecPlan final : public TransactionPlan {
 public:
  explicit ExecPlan(const QuorumCommand& exec) : TransactionPlan(exec) {
    for (size_t at = 0; at < command().arguments().count();) {
      const QueuedCommand queued = QueuedCommand::next(command().arguments(), at);
      const size_t before = pieces_.size();
      add_pieces(queued);
      calls_.push_back({queued.id, static_cast<uint32_t>(pieces_.size() - before)});
    }
  }

  Decision decide(const Findings& findings) const override {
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

  std::string reply_to(const Findings& findings,
                       std::span<const std::string> results) const override {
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

 private:
  /// A command on one key.
  struct Piece {
    uint32_t key = 0;
    QueuedCommand queued;
  };
  /// A command as the client has queued it. Its pieces follow each other in `pieces_`.
  struct Call {
    wire::RedisCommand id{};
    uint32_t pieces = 0;
  };

  void add_pieces(const QueuedCommand& queued) {
    const RedisCommand id = queued.id;
    const std::vector<std::string_view>& words = queued.arguments;
    if (queued.publishes()) return add_message(words);
    if (id == RedisCommand::kMset && words.size() % 2 == 0) {  // the reply is an error
      add_key(words[1], false);
      return;
    }
    const wire::CommandSpec& spec = wire::spec_of(id);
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

  std::vector<Call> calls_;
  std::vector<Piece> pieces_;
};

using Decision = TransactionPlan::Decision;
using Task = TransactionPlan::Task;

constexpr std::string_view kTooLargeToMove =
    "-ERR a pool whose consistency is \"quorum\" moves at most 8 MiB from one key to another; a "
    "pool with consistency = \"all\" has no such limit\r\n";
/// With the server's default of 5 samples, one large element makes the estimate far too high.
constexpr std::string_view kSamples = "10000";

Decision without_change(std::string_view reply) { return {.reply = std::string(reply)}; }

Task task_of(Step::Kind kind, uint32_t key, std::initializer_list<std::string_view> words) {
  return {key, QuorumCommand::make_step(kind, std::span(words.begin(), words.size()))};
}

Decision reading(uint32_t key, std::initializer_list<std::string_view> words) {
  return {.reads = {task_of(Step::Kind::kRead, key, words)}};
}

/// Returns the text of a reply of this type (wire::RespElement), or nullopt for any other reply.
std::optional<std::string_view> text_in(std::string_view reply, char type) {
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  if (!cursor.read(element) || element.type != type) return std::nullopt;
  return element.text;
}

/// Returns the end of a transaction whose read has failed: a server may forbid DUMP, for example.
Decision after_failed_read(std::string_view reply) {
  return without_change(reply.starts_with('-') ? reply
                                               : "-TRYAGAIN the source key could not be read\r\n");
}

bool is_other_than(Type type, const BaseState& state) {
  return state.present() && state.type != type;
}

/// The plan of one command that writes several keys, or moves data from one key to another
/// (moves_between_keys()). The plan checks types and sizes and reads the data before the commit. So
/// no change can fail afterwards, and the reply is known at the commit.
class MovePlan final : public TransactionPlan {
 public:
  explicit MovePlan(const QuorumCommand& move)
      : TransactionPlan(move), words_(command().arguments().words()) {
    if (move.id() != RedisCommand::kMset && move.id() != RedisCommand::kMsetnx) {
      const bool is_same = words_[1] == words_[2];
      add_key(words_[1], !is_same && move.id() != RedisCommand::kCopy);
      add_key(words_[2], !is_same);
      return;
    }
    for (size_t i = 1; i < words_.size(); i += 2) {
      const uint32_t key = add_key(words_[i], true);
      values_.resize(keys().size());
      values_[key] = words_[i + 1];
    }
  }

  Decision decide(const Findings& findings) const override {
    switch (command().id()) {
      case RedisCommand::kMset:
      case RedisCommand::kMsetnx: return set_all(findings);
      case RedisCommand::kRename:
      case RedisCommand::kRenamenx:
      case RedisCommand::kCopy: return copy_value(findings);
      case RedisCommand::kSmove: return move_member(findings);
      default: return move_element(findings);
    }
  }

  std::string reply_to(const Findings& /*findings*/,
                       std::span<const std::string> /*results*/) const override {
    return {};
  }

 private:
  static constexpr uint32_t kSource = 0;

  Decision set_all(const Findings& findings) const {
    const bool only_new = command().id() == RedisCommand::kMsetnx;
    if (only_new && std::ranges::any_of(findings.states, &BaseState::present)) {
      return without_change(":0\r\n");
    }
    Decision decision{.reply = only_new ? ":1\r\n" : "+OK\r\n"};
    decision.changes.reserve(keys().size());
    for (uint32_t key = 0; key < keys().size(); ++key) {
      decision.changes.push_back(replacement(key, Type::kString, 0, values_[key]));
    }
    return decision;
  }

  Decision copy_value(const Findings& findings) const {
    const bool is_copy = command().id() == RedisCommand::kCopy;
    const bool is_rename = command().id() == RedisCommand::kRename;
    const BaseState& source = findings.states[kSource];
    if (!source.present()) return without_change(is_copy ? ":0\r\n" : "-ERR no such key\r\n");
    const bool replaces = is_rename || wire::has_word(words_, 3, "REPLACE");
    if (findings.states[destination()].present() && !replaces) return without_change(":0\r\n");
    if (destination() == kSource) return without_change("+OK\r\n");

    const std::vector<std::string>& replies = findings.replies;
    const bool is_string = source.type == Type::kString;
    if (replies.empty()) {
      return is_string ? reading(kSource,
                                 {"GETRANGE", words_[1], "0", std::to_string(kLargestTransaction)})
                       : reading(kSource, {"MEMORY", "USAGE", words_[1], "SAMPLES", kSamples});
    }
    if (!is_string && replies.size() == 1) {  // DUMP of a large value would block the server
      const auto size = base::parse_integer<uint64_t>(text_in(replies[0], ':').value_or(""));
      if (!size) return after_failed_read(replies[0]);
      if (*size > kLargestTransaction) return without_change(kTooLargeToMove);
      return reading(kSource, {"DUMP", words_[1]});
    }
    const auto found = text_in(replies.back(), '$');
    if (!found) return after_failed_read(replies.back());
    if (found->size() > kLargestTransaction) return without_change(kTooLargeToMove);
    std::string value(*found);
    if (!is_string && findings.oldest_release) {
      const auto incompatibility = rewrite_dump_for(*findings.oldest_release, value);
      if (incompatibility) {
        return without_change("-ERR the pool's oldest server could not hold the value: " +
                              std::string(*incompatibility) + "\r\n");
      }
    }
    Decision decision{.reply = is_rename ? "+OK\r\n" : ":1\r\n"};
    decision.changes.push_back(
        replacement(destination(), source.type, source.expires_at_ms, value));
    if (!is_copy) decision.changes.push_back(replacement(kSource, Type::kNone, 0, {}));
    return decision;
  }

  Decision move_member(const Findings& findings) const {
    const BaseState& source = findings.states[kSource];
    if (!source.present()) return without_change(":0\r\n");
    if (source.type != Type::kSet || is_other_than(Type::kSet, findings.states[destination()])) {
      return without_change(kWrongType);
    }
    if (findings.replies.empty()) return reading(kSource, {"SISMEMBER", words_[1], words_[3]});
    const std::string& is_member = findings.replies[0];
    if (is_member != ":1\r\n" || destination() == kSource) return without_change(is_member);
    return {
        .changes = {task_of(Step::Kind::kConfirm, kSource, {"SREM", words_[1], words_[3]}),
                    task_of(Step::Kind::kConfirm, destination(), {"SADD", words_[2], words_[3]})},
        .reply = is_member};
  }

  Decision move_element(const Findings& findings) const {
    const BaseState& source = findings.states[kSource];
    if (!source.present()) return without_change("_\r\n");
    if (source.type != Type::kList || is_other_than(Type::kList, findings.states[destination()])) {
      return without_change(kWrongType);
    }
    const bool has_sides =
        command().id() == RedisCommand::kLmove || command().id() == RedisCommand::kBlmove;
    const bool from_left = has_sides && base::equal_ignoring_case(words_[3], "LEFT");
    const bool to_left = !has_sides || base::equal_ignoring_case(words_[4], "LEFT");
    if (findings.replies.empty()) {
      return reading(kSource, {"LINDEX", words_[1], from_left ? "0" : "-1"});
    }
    const auto element = text_in(findings.replies[0], '$');
    if (!element) return after_failed_read(findings.replies[0]);
    if (element->size() > kLargestTransaction) return without_change(kTooLargeToMove);
    return {.changes = {task_of(Step::Kind::kConfirm, kSource,
                                {from_left ? "LPOP" : "RPOP", words_[1]}),
                        task_of(Step::Kind::kConfirm, destination(),
                                {to_left ? "LPUSH" : "RPUSH", words_[2], *element})},
            .reply = findings.replies[0]};
  }

  /// Returns the index of the destination. It is kSource if both keys are the same.
  uint32_t destination() const { return static_cast<uint32_t>(keys().size() - 1); }

  Task replacement(uint32_t key, Type type, int64_t expires_at_ms, std::string_view value) const {
    const char letter = static_cast<char>(type);
    return {key, QuorumCommand::make_step(
                     {Step::Kind::kReplace},
                     {keys()[key].name, {&letter, 1}, std::to_string(expires_at_ms), value})};
  }

  const std::vector<std::string_view> words_;
  std::vector<std::string_view> values_;  // MSET, MSETNX: the last value of each key
};

}  // namespace

std::shared_ptr<const TransactionPlan> TransactionPlan::of(const QuorumCommand& command) {
  ASSERT(command.has_several_keys());
  if (command.kind() == QuorumCommand::Kind::kTransaction) {
    return std::make_shared<ExecPlan>(command);
  }
  return std::make_shared<MovePlan>(command);
}

TransactionPlan::TransactionPlan(const QuorumCommand& command) : command_(command) {
  for (const WatchedKey& watched : command_.watched_keys()) {
    const uint32_t index = add_key(watched.name, false);
    Key& key = keys_[index];
    if (!key.watched) key.watched = watched.seen;
  }
}

uint32_t TransactionPlan::add_key(std::string_view name, bool is_written) {
  const auto [found, is_new] = indexes_.try_emplace(name, static_cast<uint32_t>(keys_.size()));
  if (is_new) keys_.push_back({name});
  keys_[found->second].is_written |= is_written;
  return found->second;
}

void TransactionPlan::add_message(std::span<const std::string_view> words) {
  for (const std::string_view word : words) wire::append_bulk(messages_, word);
}

}  // namespace quorate::redis
