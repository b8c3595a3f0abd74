// Builds the commands of several keys, and the steps into which the transaction coordinator turns
// them.
#include <algorithm>
#include <array>
#include <unordered_map>
#include <unordered_set>

#include "backends/redis/newer_forms.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

using Words = std::span<const std::string_view>;

std::optional<std::string> error_of_copy(Words args) {
  for (size_t i = 3; i < args.size(); ++i) {
    if (base::equal_ignoring_case(args[i], "REPLACE")) continue;
    if (!base::equal_ignoring_case(args[i], "DB") || ++i == args.size()) return "ERR syntax error";
    const auto database = base::parse_integer<int64_t>(args[i]);
    if (!database) return "ERR value is not an integer or out of range";
    if (*database != 0) return "ERR DB index is out of range";
  }
  if (args[1] == args[2]) return "ERR source and destination objects are the same";
  return std::nullopt;
}

/// Returns the error that a server gives before it looks at any key.
std::optional<std::string> error_of_move(const wire::CommandSpec& spec, Words args) {
  switch (spec.id) {
    case RedisCommand::kMset:
    case RedisCommand::kMsetnx:
      if (args.size() % 2 == 1) return std::nullopt;
      return "ERR wrong number of arguments for '" + std::string(spec.name) + "' command";
    case RedisCommand::kCopy: return error_of_copy(args);
    case RedisCommand::kLmove:
    case RedisCommand::kBlmove: return error_of_pop(RedisCommand::kBlmove, args);
    default: return std::nullopt;
  }
}

std::string too_large(std::string_view pool) {
  return "ERR a transaction in " + cluster::describe_pool(pool, cluster::Consistency::kQuorum) +
         ", has at most 1024 keys and 8 MiB; a pool with consistency = \"all\" has no such limit";
}

/// Returns true if the commands of one key are too many for a script, once DEL, MSET and their like
/// are split by key (backends/redis/quorum/exec_plan.h). Each piece has a head and at most three
/// words.
bool has_too_long_confirm(const QuorumCommand& exec) {
  std::unordered_map<std::string_view, size_t> parts;
  for (size_t at = 0; at < exec.argument_count();) {
    const QuorumCommand::Queued queued = exec.next_queued(at);
    const wire::CommandSpec& spec = wire::redis_command_table()[static_cast<size_t>(queued.id)];
    const bool is_split = class_of(spec) == QuorumClass::kSplit || spec.id == RedisCommand::kMset;
    for (const wire::KeyPosition key : wire::KeyWalk(spec, queued.arguments)) {
      size_t& count = parts[queued.arguments[key.index]];
      count += is_split ? 4 : 1 + queued.arguments.size();
      if (count >= acceptor::kMaxArguments) return true;
      if (!is_split) break;
    }
  }
  return false;
}

/// Returns true if MSET or MSETNX names the same key in each pair.
bool sets_one_key(Words args) {
  for (size_t i = 3; i < args.size(); i += 2) {
    if (args[i] != args[1]) return false;
  }
  return true;
}

}  // namespace

bool only_reads(RedisCommand id) {
  if (id == RedisCommand::kUnknown || id == RedisCommand::kWatch) return false;
  return id == RedisCommand::kMget || id == RedisCommand::kExists || id == RedisCommand::kTouch ||
         wire::traits_of(id).quorum_class == QuorumClass::kRead;
}

bool moves_between_keys(RedisCommand id) {
  using enum RedisCommand;
  constexpr std::array kMoves = {kMset,  kMsetnx, kRename,    kRenamenx, kCopy,
                                 kSmove, kLmove,  kRpoplpush, kBlmove,   kBrpoplpush};
  return std::ranges::find(kMoves, id) != kMoves.end();
}

void append_state(const acceptor::Meta& meta, std::string& out) {
  out.push_back('+');
  acceptor::append_meta({meta.version, meta.type, meta.expires_at_ms, {}}, out);
  out.append("\r\n");
}

std::optional<BaseState> take_state(std::string_view& reply) {
  wire::RespCursor cursor(reply);
  wire::RespElement line;
  if (!cursor.read(line) || line.type != '+') return std::nullopt;
  const auto meta = acceptor::parse_meta(line.text);
  if (!meta) return std::nullopt;
  reply = cursor.rest();
  return BaseState{meta->version, meta->type, meta->expires_at_ms};
}

std::optional<std::string> QuorumCommand::assign_move(const wire::CommandSpec& spec, Words args,
                                                      std::string_view pool) {
  if (auto error = error_of_move(spec, args)) return error;
  const bool sets = spec.id == RedisCommand::kMset || spec.id == RedisCommand::kMsetnx;
  if (sets && sets_one_key(args)) {
    const std::array<std::string_view, 3> words{spec.id == RedisCommand::kMset ? "SET" : "SETNX",
                                                args[1], args.back()};
    return assign(*wire::look_up_command(words).spec, words, pool);
  }
  size_t bytes = 0;
  for (const std::string_view arg : args) bytes += arg.size();
  if (args.size() > acceptor::kMaxArguments || bytes > kLargestTransaction) return too_large(pool);
  id_ = spec.id;
  class_ = QuorumClass::kState;
  has_several_keys_ = true;
  key_part_ = 1;
  for (const std::string_view arg : args) add_part(arg);
  auto error = check_bounds(pool);
  if (error) clear();
  return error;
}

std::optional<std::string> QuorumCommand::check_bounds(std::string_view pool) const {
  size_t bytes = bytes_.size();
  for (const WatchedKey& one : watched_keys_) bytes += one.name.size();
  if (bytes > kLargestTransaction || watched_keys_.size() > kMaxKeys) return too_large(pool);
  if (parts_.size() + watched_keys_.size() <= kMaxKeys) return std::nullopt;
  if (kind_ == Kind::kTransaction && has_too_long_confirm(*this)) {
    return "ERR too many arguments about one key for a transaction in a pool that keeps replicas";
  }
  const std::vector<std::string_view> named = keys();
  std::unordered_set<std::string_view> all(named.begin(), named.end());
  for (const WatchedKey& one : watched_keys_) all.insert(one.name);
  return all.size() > kMaxKeys ? std::optional(too_large(pool)) : std::nullopt;
}

std::vector<std::string_view> QuorumCommand::keys() const {
  if (!has_several_keys_) {
    return touches_no_key() ? std::vector<std::string_view>{} : std::vector{key()};
  }
  std::vector<std::string_view> names;
  std::unordered_set<std::string_view> seen;
  const auto add_keys_of = [&](RedisCommand id, Words words) {
    if (id == RedisCommand::kPublish || id == RedisCommand::kSpublish) return;
    const wire::CommandSpec& spec = wire::redis_command_table()[static_cast<size_t>(id)];
    for (const wire::KeyPosition key : wire::KeyWalk(spec, words)) {
      if (seen.insert(words[key.index]).second) names.push_back(words[key.index]);
    }
  };
  if (kind_ == Kind::kCommand) add_keys_of(id_, words());
  for (size_t at = 0; kind_ == Kind::kTransaction && at < parts_.size();) {
    const Queued queued = next_queued(at);
    add_keys_of(queued.id, queued.arguments);
  }
  return names;
}

QuorumCommand QuorumCommand::make_step(const Step& step,
                                       std::initializer_list<std::string_view> arguments,
                                       std::optional<Watched> watched) {
  QuorumCommand command;
  command.kind_ = Kind::kStep;
  command.id_ = RedisCommand::kExec;
  const bool is_blind = step.kind == Step::Kind::kCommit || step.kind == Step::Kind::kRelease;
  command.class_ = is_blind ? QuorumClass::kBlind : QuorumClass::kDelta;
  command.step_ = step;
  command.watched_ = watched;
  constexpr size_t kFrameBytes = 16;
  size_t bytes = 0;
  for (const std::string_view argument : arguments) bytes += kFrameBytes + argument.size();
  command.bytes_.reserve(bytes);
  command.parts_.reserve(arguments.size());
  for (const std::string_view argument : arguments) command.add_part(argument);
  return command;
}

QuorumCommand QuorumCommand::make_step(Step::Kind kind, Words words) {
  const wire::CommandLookup known = look_up_quorum_command(words);
  ASSERT(known.error == wire::CommandError::kNone);
  QuorumCommand command;
  command.id_ = known.spec->id;
  command.class_ = kind == Step::Kind::kRead ? QuorumClass::kRead : QuorumClass::kDelta;
  command.step_.kind = kind;
  command.key_part_ = wire::KeyWalk(*known.spec, words).front();
  for (const std::string_view word : words) command.add_part(word);
  return command;
}

void QuorumCommand::add_to_confirm(const Queued& queued) {
  if (empty()) begin_transaction();
  step_.kind = Step::Kind::kConfirm;
  const char how = queued.names_its_key ? kNamesItsKey : acceptor::letter_of(queued.reply_from);
  add_part(how + std::to_string(queued.arguments.size()));
  const wire::CommandSpec& spec = wire::redis_command_table()[static_cast<size_t>(queued.id)];
  key_part_ = argument_count() + wire::KeyWalk(spec, queued.arguments).front();
  for (const std::string_view argument : queued.arguments) add_part(argument);
}

}  // namespace quorate::redis
