// Makes commands and steps. quorum_command_format.cpp has their encoded form.
#include "backends/redis/quorum/quorum_command.h"

#include <algorithm>
#include <array>
#include <unordered_map>
#include <unordered_set>

#include "backends/redis/costly_commands.h"
#include "backends/redis/newer_forms.h"
#include "backends/redis/quorum/script_effects.h"
#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"
#include "consensus/cluster/consistency.h"
#include "consensus/cluster/record_keys.h"

namespace quorate::redis {

using base::equal_ignoring_case;
using wire::CommandTrait;
using wire::RedisCommand;

namespace {

using Words = std::span<const std::string_view>;

constexpr std::string_view kTooMany =
    "ERR too many arguments for a pool that keeps replicas: at most 7900";

bool is_single(QuorumClass quorum_class) {
  switch (quorum_class) {
    case QuorumClass::kRead:
    case QuorumClass::kBlind:
    case QuorumClass::kDelta:
    case QuorumClass::kRewrite:
    case QuorumClass::kState:
    case QuorumClass::kSplit: return true;
    default: return false;
  }
}

/// Rewrites HSCAN, SSCAN or ZSCAN to return all elements at once, from cursor 0 to cursor 0. Any
/// other cursor would be valid on only one replica.
void make_whole(std::vector<std::string_view>& scan) {
  constexpr std::string_view kWhole = "1000000000";
  if (base::parse_integer<uint64_t>(scan[2])) scan[2] = "0";
  for (size_t i = 3; i + 1 < scan.size(); ++i) {
    if (equal_ignoring_case(scan[i], "COUNT")) {
      if (base::parse_integer<int64_t>(scan[i + 1]).value_or(0) > 0) scan[i + 1] = kWhole;
      ++i;
    } else if (equal_ignoring_case(scan[i], "MATCH")) {
      ++i;
    }
  }
  scan.insert(scan.begin() + 3, {"COUNT", kWhole});  // a later COUNT overrides this default
}

/// Returns the name of the read-only variant of GEORADIUS or GEORADIUSBYMEMBER, else "".
std::string_view reading_name(RedisCommand id) {
  switch (id) {
    case RedisCommand::kGeoradius: return "GEORADIUS_RO";
    case RedisCommand::kGeoradiusbymember: return "GEORADIUSBYMEMBER_RO";
    default: return {};
  }
}

/// Returns the error that a server gives for arguments in which no key can be found.
std::string error_of_keys(const wire::CommandSpec& spec, Words args) {
  if (auto error = error_of_streams(spec.id, args)) return *std::move(error);
  const bool pops = spec.id == RedisCommand::kLmpop || spec.id == RedisCommand::kZmpop;
  const bool waits = spec.id == RedisCommand::kBlmpop || spec.id == RedisCommand::kBzmpop;
  const size_t count = waits ? 2 : 1;
  const bool is_bad = (pops || waits) && base::parse_integer<int64_t>(args[count]).value_or(0) <= 0;
  return is_bad ? "ERR numkeys should be greater than 0" : "ERR syntax error";
}

/// Returns the error if the script's first line ("#!lua flags=no-writes,…") is invalid. Otherwise
/// removes that line, except for its line end.
std::optional<std::string> take_shebang(std::string_view& body, bool& read_only) {
  if (!body.starts_with("#!")) return std::nullopt;
  const size_t end = body.find('\n');
  if (end == std::string_view::npos) return "ERR Invalid script shebang";
  std::string_view line = body.substr(2, end - 2);
  body.remove_prefix(end);
  const std::string_view engine = base::cut_at(line, ' ');
  if (engine != "lua") return "ERR Unexpected engine in script shebang: " + std::string(engine);
  while (!line.empty()) {
    std::string_view option = base::cut_at(line, ' ');
    if (option.empty()) continue;
    if (!option.starts_with("flags=")) {
      return "ERR Unknown lua shebang option: " + std::string(option);
    }
    for (option.remove_prefix(6); !option.empty();) {
      const std::string_view flag = base::cut_at(option, ',');
      constexpr std::array kHarmless{"allow-oom", "allow-stale", "no-cluster",
                                     "allow-cross-slot-keys"};
      const bool known = std::ranges::any_of(kHarmless, [&](auto one) { return flag == one; });
      if (flag == "no-writes") {
        read_only = true;
      } else if (!known) {
        return "ERR Unexpected flag in script shebang: " + std::string(flag);
      }
    }
  }
  return std::nullopt;
}

/// Returns the way to read a command of a transaction, or nothing if the command is not a read.
std::optional<acceptor::ReadForm> form_of_queued(const QueuedCommand& queued) {
  if (queued.id == RedisCommand::kUnknown || queued.id == RedisCommand::kWatch) return std::nullopt;
  if (has_trait(queued.id, CommandTrait::kMetaOnly)) {
    return queued.arguments.size() == 2 ? std::optional(acceptor::ReadForm::kMeta) : std::nullopt;
  }
  const bool is_get = queued.id == RedisCommand::kGet ||
                      (queued.id == RedisCommand::kMget && queued.arguments.size() == 2);
  if (is_get) return acceptor::ReadForm::kString;
  if (wire::traits_of(queued.id).quorum_class != QuorumClass::kRead) return std::nullopt;
  return acceptor::ReadForm::kCommand;
}

std::optional<std::string> error_of_copy(Words args) {
  for (size_t i = 3; i < args.size(); ++i) {
    if (equal_ignoring_case(args[i], "REPLACE")) continue;
    if (!equal_ignoring_case(args[i], "DB") || ++i == args.size()) return "ERR syntax error";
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

/// Returns true if MSET or MSETNX names the same key in each pair.
bool sets_one_key(Words args) {
  for (size_t i = 3; i < args.size(); i += 2) {
    if (args[i] != args[1]) return false;
  }
  return true;
}

/// Returns true if the commands of one key are too many for a script, once DEL, MSET and their like
/// are split by key (ExecPlan in transaction_plan.cpp). Each piece has a head and at most three
/// words.
bool has_too_long_confirm(const BulkArguments& exec) {
  std::unordered_map<std::string_view, size_t> parts;
  for (size_t at = 0; at < exec.count();) {
    const QueuedCommand queued = QueuedCommand::next(exec, at);
    const wire::CommandSpec& spec = wire::spec_of(queued.id);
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

}  // namespace

QueuedCommand QueuedCommand::next(const BulkArguments& transaction, size_t& at) {
  QueuedCommand queued;
  const std::string_view head = at < transaction.count() ? transaction[at++] : std::string_view();
  if (head.empty()) return queued;
  const auto count = base::parse_integer<size_t>(head.substr(1)).value_or(0);
  for (size_t left = count; left > 0 && at < transaction.count(); --left) {
    queued.arguments.push_back(transaction[at++]);
  }
  if (queued.arguments.empty()) return queued;
  const wire::CommandLookup known = look_up_quorum_command(queued.arguments);
  if (known.error == wire::CommandError::kNone) queued.id = known.spec->id;
  queued.reply_from = redis::reply_from(queued.id);
  queued.names_its_key = head.front() == kNamesItsKey;
  return queued;
}

std::string QueuedCommand::head() const {
  const char how = names_its_key ? kNamesItsKey : acceptor::letter_of(reply_from);
  return (publishes() ? 'P' : how) + std::to_string(arguments.size());
}

void QuorumCommand::clear() {
  kind_ = Kind::kCommand;
  class_ = QuorumClass::kUnsupported;
  id_ = RedisCommand::kUnknown;
  key_index_ = shown_keys_ = 0;
  script_key_.clear();
  watched_.reset();
  has_several_keys_ = runs_in_proxy_ = false;
  watched_keys_.clear();
  step_ = {};
  reading_ = {};
  group_ = {};
  arguments_.clear();
}

std::optional<std::string> QuorumCommand::add_command(const wire::CommandSpec& spec, Words args,
                                                      std::string_view pool,
                                                      QuorumClass& quorum_class,
                                                      bool in_transaction) {
  quorum_class = class_of(spec);
  const bool is_split =
      in_transaction && (quorum_class == QuorumClass::kSplit || spec.id == RedisCommand::kMset);
  if (!is_single(quorum_class) && !is_split) {
    const bool works_alone =
        quorum_class == QuorumClass::kKeyspace || quorum_class == QuorumClass::kLocal;
    return refusal_text(spec, quorum_class, pool) +
           (works_alone && in_transaction ? ", inside MULTI" : "");
  }
  const wire::KeyWalk keys(spec, args);
  if (keys.error() != wire::KeyError::kNone || keys.empty()) return error_of_keys(spec, args);
  for (const wire::KeyPosition key : keys) {
    if (args[key.index] == args[keys.front()] || is_split) continue;
    return refusal_text(spec, QuorumClass::kTransaction, pool);
  }
  const std::string_view reader = reading_name(spec.id);
  if (!reader.empty() && keys.size() > 1) {  // STORE
    return refusal_text(spec, QuorumClass::kTransaction, pool);
  }
  // Three more parts may be added: a head, and the COUNT option of a scan.
  if (arguments_.count() + args.size() + 3 > acceptor::kMaxArguments) return std::string(kTooMany);
  if (auto error = error_of_pop(spec.id, args)) return error;
  if (auto error = error_of_streams(spec.id, args)) {
    const bool claims = spec.id == RedisCommand::kXreadgroup &&
                        wire::has_word(args.first(keys.front()), 4, "CLAIM");
    return claims ? refusal_text(spec, QuorumClass::kUnsupported, pool) + " with CLAIM" : error;
  }
  if (auto refusal = classify_call(spec, args, pool, in_transaction, quorum_class)) return refusal;
  std::vector<std::string_view> run(args.begin(), args.end());
  uint32_t key = keys.front();
  if (!reader.empty()) run.front() = reader;
  if (has_trait(spec.id, CommandTrait::kScansKey)) make_whole(run);
  if (in_transaction) {
    char how = acceptor::letter_of(reply_from(spec.id));
    if (waits(spec.id, args)) {
      if (names_its_key(spec.id)) how = QueuedCommand::kNamesItsKey;
      run = without_waiting(spec.id, args);
      key = wire::KeyWalk(*wire::look_up_command(run).spec, run).front();
    }
    arguments_.add(how + std::to_string(run.size()));
  }
  key_index_ = arguments_.count() + key;
  for (const std::string_view arg : run) arguments_.add(arg);
  return std::nullopt;
}

std::optional<std::string> QuorumCommand::assign(const wire::CommandSpec& spec, Words args,
                                                 std::string_view pool) {
  clear();
  auto refusal = add_command(spec, args, pool, class_, false);
  if (refusal) {
    clear();
    return moves_between_keys(spec.id) ? assign_move(spec, args, pool) : refusal;
  }
  id_ = spec.id;
  return std::nullopt;
}

void QuorumCommand::assign_own(std::initializer_list<std::string_view> words) {
  const auto refusal = assign(*wire::look_up_command(words).spec, words, {});
  ASSERT(!refusal);
}

std::optional<std::string> QuorumCommand::assign_move(const wire::CommandSpec& spec, Words args,
                                                      std::string_view pool) {
  if (auto error = error_of_move(spec, args)) return error;
  const bool sets = spec.id == RedisCommand::kMset || spec.id == RedisCommand::kMsetnx;
  if (sets && sets_one_key(args)) {
    assign_own({spec.id == RedisCommand::kMset ? "SET" : "SETNX", args[1], args.back()});
    return std::nullopt;
  }
  size_t bytes = 0;
  for (const std::string_view arg : args) bytes += arg.size();
  if (args.size() > acceptor::kMaxArguments || bytes > kLargestTransaction) return too_large(pool);
  id_ = spec.id;
  class_ = QuorumClass::kState;
  has_several_keys_ = true;
  key_index_ = 1;
  for (const std::string_view arg : args) arguments_.add(arg);
  auto error = check_bounds(pool);
  if (error) clear();
  return error;
}

std::optional<std::string> QuorumCommand::check_bounds(std::string_view pool) const {
  size_t bytes = size();
  for (const WatchedKey& one : watched_keys_) bytes += one.name.size();
  if (bytes > kLargestTransaction || watched_keys_.size() > kMaxKeys) return too_large(pool);
  if (arguments_.count() + watched_keys_.size() <= kMaxKeys) return std::nullopt;
  if (kind_ == Kind::kTransaction && has_too_long_confirm(arguments_)) {
    return "ERR too many arguments about one key for a transaction in a pool that keeps replicas";
  }
  const std::vector<std::string_view> named = keys();
  std::unordered_set<std::string_view> all(named.begin(), named.end());
  for (const WatchedKey& one : watched_keys_) all.insert(one.name);
  return all.size() > kMaxKeys ? std::optional(too_large(pool)) : std::nullopt;
}

std::optional<std::string> QuorumCommand::assign_script(std::string_view body, Words keys,
                                                        Words args, bool read_only,
                                                        std::string_view pool) {
  clear();
  const auto one = key_of_script(body, keys, args);
  if (!one) {
    return "CROSSSLOT a script in " + cluster::describe_pool(pool, cluster::Consistency::kQuorum) +
           ", is about exactly one key; a pool with consistency = \"all\" has no such limit";
  }
  if (keys.size() + args.size() + 1 > acceptor::kMaxArguments) return std::string(kTooMany);
  if (auto refusal = take_shebang(body, read_only)) return refusal;
  kind_ = Kind::kScript;
  class_ = QuorumClass::kState;
  id_ = read_only ? RedisCommand::kEvalRo : RedisCommand::kEval;
  shown_keys_ = static_cast<uint32_t>(keys.size());
  script_key_ = *one;
  arguments_.add(body);
  for (const std::string_view name : keys) arguments_.add(name);
  for (const std::string_view arg : args) arguments_.add(arg);
  return std::nullopt;
}

void QuorumCommand::replace_last_argument(std::string_view argument) {
  arguments_.remove_last();
  arguments_.add(argument);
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
  size_t bytes = 0;
  for (const std::string_view argument : arguments) bytes += argument.size();
  command.arguments_.reserve(arguments.size(), bytes);
  for (const std::string_view argument : arguments) command.arguments_.add(argument);
  return command;
}

QuorumCommand QuorumCommand::make_step(Step::Kind kind, Words words) {
  const wire::CommandLookup known = look_up_quorum_command(words);
  ASSERT(known.error == wire::CommandError::kNone);
  QuorumCommand command;
  command.id_ = known.spec->id;
  command.class_ = kind == Step::Kind::kRead ? QuorumClass::kRead : QuorumClass::kDelta;
  command.step_.kind = kind;
  command.key_index_ = wire::KeyWalk(*known.spec, words).front();
  for (const std::string_view word : words) command.arguments_.add(word);
  return command;
}

void QuorumCommand::add_to_confirm(const QueuedCommand& queued) {
  if (empty()) *this = TransactionBuilder().command();
  step_.kind = Step::Kind::kConfirm;
  arguments_.add(queued.head());
  const wire::CommandSpec& spec = wire::spec_of(queued.id);
  key_index_ = arguments_.count() + wire::KeyWalk(spec, queued.arguments).front();
  for (const std::string_view argument : queued.arguments) arguments_.add(argument);
}

std::string_view QuorumCommand::key() const {
  if (has_several_keys_) return cluster::kRecordPrefix;
  return kind_ == Kind::kScript || is_commit_group() || touches_no_key()
             ? std::string_view(script_key_)
             : arguments_[key_index_];
}

std::vector<std::string_view> QuorumCommand::keys() const {
  if (!has_several_keys_) {
    return touches_no_key() ? std::vector<std::string_view>{} : std::vector{key()};
  }
  std::vector<std::string_view> names;
  std::unordered_set<std::string_view> seen;
  const auto add_keys_of = [&](RedisCommand id, Words words) {
    if (id == RedisCommand::kPublish || id == RedisCommand::kSpublish) return;
    const wire::CommandSpec& spec = wire::spec_of(id);
    for (const wire::KeyPosition key : wire::KeyWalk(spec, words)) {
      if (seen.insert(words[key.index]).second) names.push_back(words[key.index]);
    }
  };
  if (kind_ == Kind::kCommand) add_keys_of(id_, arguments_.words());
  for (size_t at = 0; kind_ == Kind::kTransaction && at < arguments_.count();) {
    const QueuedCommand queued = QueuedCommand::next(arguments_, at);
    add_keys_of(queued.id, queued.arguments);
  }
  return names;
}

void QuorumCommand::classify_reading() {
  reading_ = {};
  if (watched_ || !watched_keys_.empty() || touches_no_key() || step_.ends_lock()) return;
  Reading reading{.is_read = true};
  for (size_t at = 0; at < arguments_.count();) {
    const size_t head = at;
    const QueuedCommand queued = QueuedCommand::next(arguments_, at);
    if (has_several_keys_ && only_reads(queued.id)) continue;
    const auto form = form_of_queued(queued);
    if (!form) return;
    if (*form == acceptor::ReadForm::kMeta) continue;
    if (reading.form != acceptor::ReadForm::kMeta) return;
    reading.form = *form;
    reading.first = static_cast<uint32_t>(head + 1);
    reading.count = static_cast<uint32_t>(at - head - 1);
  }
  reading_ = reading;
}

acceptor::ReadForm QuorumCommand::read_form() const {
  if (id_ == RedisCommand::kGet) return acceptor::ReadForm::kString;
  if (reading_.is_read) return reading_.form;
  if (runs_in_proxy_ && id_ == RedisCommand::kStrlen) return acceptor::ReadForm::kString;
  return has_trait(id_, CommandTrait::kMetaOnly) ? acceptor::ReadForm::kMeta
                                                 : acceptor::ReadForm::kCommand;
}

void QuorumCommand::set_command_of(acceptor::Read& read) const {
  read.arguments =
      reading_.is_read ? arguments_.bulks(reading_.first, reading_.count) : arguments_.bulks();
  read.argument_count = reading_.is_read ? reading_.count : arguments_.count();
}

TransactionBuilder::TransactionBuilder() {
  exec_.kind_ = QuorumCommand::Kind::kTransaction;
  exec_.class_ = QuorumClass::kState;
  exec_.id_ = RedisCommand::kExec;
  exec_.script_key_ = kNoKey;
}

std::optional<std::string> TransactionBuilder::add(const wire::CommandSpec& spec, Words args,
                                                   std::string_view pool) {
  if (spec.id == RedisCommand::kPublish || spec.id == RedisCommand::kSpublish) {
    if (has_long_channel(spec.id, args)) return std::string(kChannelTooLong);
    if (exec_.arguments_.count() + args.size() >= acceptor::kMaxArguments)
      return std::string(kTooMany);
    exec_.arguments_.add("P3");
    for (const std::string_view arg : args) exec_.arguments_.add(arg);
    return std::nullopt;
  }
  const uint32_t first_key = exec_.key_index_;
  QuorumClass quorum_class{};
  if (auto refusal = exec_.add_command(spec, args, pool, quorum_class, true)) return refusal;
  if (first_key != 0) exec_.key_index_ = first_key;
  for (const wire::KeyPosition key : wire::KeyWalk(spec, args)) {
    exec_.has_several_keys_ |= args[key.index] != exec_.arguments_[exec_.key_index_];
  }
  return std::nullopt;
}

std::optional<std::string> TransactionBuilder::end(std::span<const WatchedKey> watched,
                                                   std::string_view pool) {
  if (!watched.empty() && exec_.touches_no_key()) exec_.script_key_ = watched.front().name;
  for (const WatchedKey& one : watched) exec_.has_several_keys_ |= one.name != exec_.key();
  if (exec_.has_several_keys_) {
    exec_.script_key_.clear();
    exec_.watched_keys_.assign(watched.begin(), watched.end());
  } else if (!watched.empty()) {
    exec_.watched_ = watched.front().seen;
  }
  exec_.classify_reading();
  return exec_.has_several_keys_ ? exec_.check_bounds(pool) : std::nullopt;
}

}  // namespace quorate::redis
