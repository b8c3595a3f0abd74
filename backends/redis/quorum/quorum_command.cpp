// Builds and encodes commands, and makes the replies of reads. quorum_command_plan.cpp handles
// writes.
#include "backends/redis/quorum/quorum_command.h"

#include <algorithm>
#include <array>

#include "backends/redis/costly_commands.h"
#include "backends/redis/newer_forms.h"
#include "backends/redis/quorum/script_effects.h"
#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/fields.h"
#include "consensus/base/saturating.h"
#include "consensus/base/text.h"
#include "consensus/cluster/record_keys.h"

namespace quorate::redis {

using base::equal_ignoring_case;
using wire::CommandTrait;
using wire::RedisCommand;

namespace {

/// The prefix of the version in WATCH's internal reply, if the key is absent.
constexpr std::string_view kAbsent = "absent ";
/// The first byte of an encoded command that is_coordinated(). Other commands begin with a Kind.
constexpr char kCoordinated = 'C';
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

bool has_option(std::span<const std::string_view> args, size_t from, std::string_view option) {
  return std::any_of(args.begin() + static_cast<std::ptrdiff_t>(std::min(from, args.size())),
                     args.end(),
                     [&](std::string_view arg) { return equal_ignoring_case(arg, option); });
}

/// Returns true if the result of this SET does not depend on the old value.
bool is_blind_set(std::span<const std::string_view> args) {
  for (const std::string_view option : {"NX", "XX", "GET", "KEEPTTL"}) {
    if (has_option(args, 3, option)) return false;
  }
  return true;
}

/// Returns true if BITFIELD names a field of more than 53 bits, which Lua would round.
bool has_wide_field(std::span<const std::string_view> args) {
  return std::ranges::any_of(args, [](std::string_view arg) {
    if (arg.size() != 3 || (arg[0] != 'i' && arg[0] != 'I' && arg[0] != 'u' && arg[0] != 'U')) {
      return false;
    }
    return base::parse_integer<int>(arg.substr(1)).value_or(0) > 53;
  });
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
std::string error_of_keys(const wire::CommandSpec& spec, std::span<const std::string_view> args) {
  if (auto error = error_of_streams(spec.id, args)) return *std::move(error);
  const bool pops = spec.id == RedisCommand::kLmpop || spec.id == RedisCommand::kZmpop;
  const bool waits = spec.id == RedisCommand::kBlmpop || spec.id == RedisCommand::kBzmpop;
  const size_t count = waits ? 2 : 1;
  const bool is_bad = (pops || waits) && base::parse_integer<int64_t>(args[count]).value_or(0) <= 0;
  return is_bad ? "ERR numkeys should be greater than 0" : "ERR syntax error";
}

/// Returns false unless `rest` begins with a bulk string. Moves that string to `bulk`.
bool take_bulk(std::string_view& rest, std::string_view& bulk) {
  if (rest.empty() || rest[0] != '$') return false;
  const size_t line = rest.find("\r\n");
  if (line == std::string_view::npos) return false;
  const auto size = base::parse_integer<size_t>(rest.substr(1, line - 1));
  if (!size || *size > rest.size() - line - 2) return false;
  bulk = rest.substr(line + 2, *size);
  rest.remove_prefix(line + 2 + *size);
  if (!rest.starts_with("\r\n")) return false;
  rest.remove_prefix(2);
  return true;
}

/// Returns the error if the script's first line ("#!lua flags=no-writes,…") is invalid. Otherwise
/// removes that line, except for its line end.
std::optional<std::string> take_shebang(std::string_view& body, bool& read_only) {
  if (!body.starts_with("#!")) return std::nullopt;
  const size_t end = body.find('\n');
  if (end == std::string_view::npos) return "ERR Invalid script shebang";
  std::string_view line = body.substr(2, end - 2);
  body.remove_prefix(end);
  const auto word = [&line](char separator) {
    const size_t size = std::min(line.find(separator), line.size());
    const std::string_view one = line.substr(0, size);
    line.remove_prefix(std::min(size + 1, line.size()));
    return one;
  };
  const std::string_view engine = word(' ');
  if (engine != "lua") return "ERR Unexpected engine in script shebang: " + std::string(engine);
  while (!line.empty()) {
    std::string_view option = word(' ');
    if (option.empty()) continue;
    if (!option.starts_with("flags=")) {
      return "ERR Unknown lua shebang option: " + std::string(option);
    }
    for (option.remove_prefix(6); !option.empty();) {
      const std::string_view flag = option.substr(0, option.find(','));
      option.remove_prefix(std::min(flag.size() + 1, option.size()));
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

std::string_view name_of(acceptor::Type type) {
  switch (type) {
    case acceptor::Type::kNone: return "none";
    case acceptor::Type::kString: return "string";
    case acceptor::Type::kList: return "list";
    case acceptor::Type::kSet: return "set";
    case acceptor::Type::kSortedSet: return "zset";
    case acceptor::Type::kHash: return "hash";
    case acceptor::Type::kStream: return "stream";
  }
  return "none";
}

/// Returns the error if a quorum pool refuses this form of the command. Otherwise adjusts
/// `quorum_class` where one call differs from the command's line in the table.
std::optional<std::string> classify_call(const wire::CommandSpec& spec,
                                         std::span<const std::string_view> args,
                                         std::string_view pool, bool in_transaction,
                                         QuorumClass& quorum_class) {
  switch (spec.id) {
    case RedisCommand::kSet:
      for (const char* newer : {"IFEQ", "IFNE", "IFDEQ", "IFDNE"}) {
        if (!has_option(args, 3, newer)) continue;
        return refusal_text(spec, QuorumClass::kUnsupported, pool) + " with " + newer;
      }
      if (!is_blind_set(args)) quorum_class = QuorumClass::kDelta;
      break;
    case RedisCommand::kDel:
    case RedisCommand::kUnlink: quorum_class = QuorumClass::kDelta; break;
    case RedisCommand::kExists:
    case RedisCommand::kTouch: quorum_class = QuorumClass::kRead; break;
    case RedisCommand::kMget:
      if (!in_transaction) return refusal_text(spec, QuorumClass::kUnsupported, pool);
      break;
    case RedisCommand::kXinfoStream:
    case RedisCommand::kXinfoGroups:
    case RedisCommand::kXinfoConsumers:
      if (in_transaction) {  // Lua would drop the fields that are nil
        return refusal_text(spec, QuorumClass::kUnsupported, pool) + " in a transaction";
      }
      break;
    case RedisCommand::kBitfield:
      if (has_wide_field(args)) {
        return refusal_text(spec, QuorumClass::kUnsupported, pool) +
               " for fields of more than 53 bits";
      }
      break;
    // Several replicas run a read at once, so a costly one would stall a majority.
    case RedisCommand::kSscan:
    case RedisCommand::kHscan:
    case RedisCommand::kZscan:
      if (glob_factor(spec.id, args) > kMaxGlobFactor) {
        return refusal_text(spec, QuorumClass::kUnsupported, pool) +
               " for a pattern with more than 64 bytes from its first * or [ on";
      }
      break;
    case RedisCommand::kSrandmember:
    case RedisCommand::kHrandfield:
    case RedisCommand::kZrandmember:
      if (repeated_draws(spec.id, args) > 100'000)
        return refusal_text(spec, QuorumClass::kUnsupported, pool) + " for a count below -100000";
      break;
    default: break;
  }
  return std::nullopt;
}

/// Returns the way to read a command of a transaction, or nothing if the command is not a read.
std::optional<acceptor::ReadForm> form_of_queued(const QuorumCommand::Queued& queued) {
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

}  // namespace

acceptor::ReplyFrom reply_from(RedisCommand id) {
  if (has_trait(id, CommandTrait::kReplyIsValue)) return acceptor::ReplyFrom::kValue;
  if (has_trait(id, CommandTrait::kReplyIsField)) return acceptor::ReplyFrom::kField;
  if (has_trait(id, CommandTrait::kNilInArray)) return acceptor::ReplyFrom::kCommandResp2;
  return acceptor::ReplyFrom::kCommand;
}

bool is_string_command(RedisCommand id) {
  using enum RedisCommand;
  constexpr std::array kCommands = {
      kGet,     kSet,      kSetex,     kPsetex,  kSetnx, kGetset, kGetdel,     kGetex,      kIncr,
      kIncrby,  kDecr,     kDecrby,    kStrlen,  kType,  kExists, kDel,        kUnlink,     kExpire,
      kPexpire, kExpireat, kPexpireat, kPersist, kTtl,   kPttl,   kExpiretime, kPexpiretime};
  return std::ranges::find(kCommands, id) != kCommands.end();
}

// ---- Building.

void QuorumCommand::clear() {
  kind_ = Kind::kCommand;
  class_ = QuorumClass::kUnsupported;
  id_ = RedisCommand::kUnknown;
  key_part_ = shown_keys_ = 0;
  script_key_.clear();
  watched_.reset();
  has_several_keys_ = runs_in_proxy_ = false;
  watched_keys_.clear();
  step_ = {};
  reading_ = {};
  bytes_.clear();
  parts_.clear();
}

void QuorumCommand::add_part(std::string_view bytes) {
  wire::append_header(bytes_, '$', static_cast<int64_t>(bytes.size()));
  parts_.push_back({static_cast<uint32_t>(bytes_.size()), static_cast<uint32_t>(bytes.size())});
  bytes_.append(bytes).append("\r\n");
}

/// Returns the error if the command is refused. Otherwise appends it and sets `key_part_`.
std::optional<std::string> QuorumCommand::add_command(const wire::CommandSpec& spec,
                                                      std::span<const std::string_view> args,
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
  if (parts_.size() + args.size() + 3 > acceptor::kMaxArguments) return std::string(kTooMany);
  if (auto error = error_of_pop(spec.id, args)) return error;
  if (auto error = error_of_streams(spec.id, args)) {
    const bool claims =
        spec.id == RedisCommand::kXreadgroup && has_option(args.first(keys.front()), 4, "CLAIM");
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
      if (names_its_key(spec.id)) how = kNamesItsKey;
      run = without_waiting(spec.id, args);
      key = wire::KeyWalk(*wire::look_up_command(run).spec, run).front();
    }
    add_part(how + std::to_string(run.size()));
  }
  key_part_ = static_cast<uint32_t>(parts_.size()) + key;
  for (const std::string_view arg : run) add_part(arg);
  return std::nullopt;
}

std::optional<std::string> QuorumCommand::assign(const wire::CommandSpec& spec,
                                                 std::span<const std::string_view> args,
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

void QuorumCommand::begin_transaction() {
  clear();
  kind_ = Kind::kTransaction;
  class_ = QuorumClass::kState;
  id_ = RedisCommand::kExec;
  script_key_ = kNoKey;
}

std::optional<Watched> QuorumCommand::watched_version(std::string_view reply) {
  if (!reply.starts_with('+') || !reply.ends_with("\r\n")) return std::nullopt;
  reply = reply.substr(1, reply.size() - 3);
  const bool was_absent = reply.starts_with(kAbsent);
  const auto version = base::parse_version(reply.substr(was_absent ? kAbsent.size() : 0));
  if (!version) return std::nullopt;
  return Watched{*version, was_absent};
}

std::optional<std::string> QuorumCommand::add_to_transaction(const wire::CommandSpec& spec,
                                                             std::span<const std::string_view> args,
                                                             std::string_view pool) {
  if (spec.id == RedisCommand::kPublish || spec.id == RedisCommand::kSpublish) {
    if (has_long_channel(spec.id, args)) return std::string(kChannelTooLong);
    if (parts_.size() + args.size() >= acceptor::kMaxArguments) return std::string(kTooMany);
    add_part("P3");
    for (const std::string_view arg : args) add_part(arg);
    return std::nullopt;
  }
  const uint32_t first_key = key_part_;
  QuorumClass quorum_class{};
  if (auto refusal = add_command(spec, args, pool, quorum_class, true)) return refusal;
  if (first_key != 0) key_part_ = first_key;
  for (const wire::KeyPosition key : wire::KeyWalk(spec, args)) {
    has_several_keys_ |= args[key.index] != part(key_part_);
  }
  return std::nullopt;
}

std::optional<std::string> QuorumCommand::end_transaction(std::span<const WatchedKey> watched,
                                                          std::string_view pool) {
  if (!watched.empty() && touches_no_key()) script_key_ = watched.front().name;
  for (const WatchedKey& one : watched) has_several_keys_ = has_several_keys_ || one.name != key();
  if (has_several_keys_) {
    script_key_.clear();
    watched_keys_.assign(watched.begin(), watched.end());
  } else if (!watched.empty()) {
    watched_ = watched.front().seen;
  }
  classify_reading();
  return has_several_keys_ ? check_bounds(pool) : std::nullopt;
}

void QuorumCommand::classify_reading() {
  reading_ = {};
  if (watched_ || !watched_keys_.empty() || touches_no_key() || step_.ends_lock()) return;
  Reading reading{.is_read = true};
  for (size_t at = 0; at < parts_.size();) {
    const size_t head = at;
    const Queued queued = next_queued(at);
    if (has_several_keys_ && only_reads(queued.id)) continue;
    const auto form = form_of_queued(queued);
    if (!form) return;
    if (*form == acceptor::ReadForm::kMeta) continue;
    if (reading.form != acceptor::ReadForm::kMeta) return;
    reading.form = *form;
    reading.first_part = static_cast<uint32_t>(head + 1);
    reading.part_count = static_cast<uint32_t>(at - head - 1);
  }
  reading_ = reading;
}

std::optional<std::string> QuorumCommand::assign_script(std::string_view body,
                                                        std::span<const std::string_view> keys,
                                                        std::span<const std::string_view> args,
                                                        bool read_only, std::string_view pool) {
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
  add_part(body);
  for (const std::string_view name : keys) add_part(name);
  for (const std::string_view arg : args) add_part(arg);
  return std::nullopt;
}

void QuorumCommand::replace_last_argument(std::string_view argument) {
  parts_.pop_back();
  bytes_.resize(size_t{parts_.back().begin} + parts_.back().size + 2);
  add_part(argument);
}

std::string_view QuorumCommand::key() const {
  if (has_several_keys_) return cluster::kRecordPrefix;
  return kind_ == Kind::kScript || touches_no_key() ? std::string_view(script_key_)
                                                    : part(key_part_);
}

std::vector<std::string_view> QuorumCommand::words() const {
  std::vector<std::string_view> all(parts_.size());
  for (size_t i = 0; i < all.size(); ++i) all[i] = part(i);
  return all;
}

// ---- Encoding.

/// The fields that precede the arguments.
struct QuorumCommand::Format {
  static void fields(auto& io, base::Is<QuorumCommand> auto& command) {
    io.choice(command.kind_, Kind::kStep);
    io.choice(command.class_, QuorumClass::kState);
    io(command.id_, command.key_part_, command.shown_keys_, command.script_key_, command.watched_);
    io.require(command.id_ < RedisCommand::kUnknown);
  }

  static void fields(auto& io, base::Is<base::Version> auto& version) {
    io.unbounded(version.term.number, version.term.session, version.counter);
  }

  static void fields(auto& io, base::Is<Step> auto& step) {
    io.choice(step.kind, Step::Kind::kAsk);  // the later kinds are never forwarded
    io(step.transaction, step.time_us);
    io.require(step.transaction.term.number <= base::kMaxTermNumber &&
               step.transaction.counter <= base::kMaxCounter);
  }

  static void fields(auto& io, base::Is<WatchedKey> auto& key) {
    io(key.name, key.seen.version, key.seen.was_absent);
  }

  static void fields(auto& io, base::Is<std::optional<Watched>> auto& watched) {
    enum : uint8_t { kNotWatched, kWasPresent, kWasAbsent };
    uint8_t state = !watched ? kNotWatched : watched->was_absent ? kWasAbsent : kWasPresent;
    io(state);
    if (state == kNotWatched) return;
    base::Version version = watched.value_or(Watched{}).version;
    io(version);
    io.assign(watched, Watched{version, state == kWasAbsent});
  }
};

void QuorumCommand::encode(std::string& out) const {
  if (is_coordinated()) {
    out.push_back(kCoordinated);
    base::FieldWriter<Format>{out}(has_several_keys_, watched_keys_, step_);
  }
  base::FieldWriter<Format>{out}(*this);
  out.append(bytes_);
}

bool QuorumCommand::decode(std::string_view bytes) {
  clear();
  const auto fail = [this] {
    clear();
    return false;
  };
  const bool has_prefix = bytes.starts_with(kCoordinated);
  base::FieldReader<Format> reader(bytes.substr(has_prefix ? 1 : 0));
  if (has_prefix) reader(has_several_keys_, watched_keys_, step_);
  reader(*this);
  if (reader.bad()) return fail();
  bytes = reader.rest();
  for (std::string_view bulk; !bytes.empty();) {
    if (!take_bulk(bytes, bulk) || parts_.size() >= acceptor::kMaxArguments) return fail();
    add_part(bulk);
  }
  if (has_several_keys_) {  // TransactionPlan relies on valid arguments
    if (kind_ == Kind::kTransaction) classify_reading();
    return is_allowed_to_clients() || fail();
  }
  if (!watched_keys_.empty() || !is_valid_step()) return fail();
  if (touches_no_key())
    return (id_ == RedisCommand::kExec && class_ == QuorumClass::kState) || fail();
  if (key_part_ >= parts_.size() || shown_keys_ >= parts_.size()) return fail();
  if (kind_ == Kind::kTransaction) classify_reading();
  if (kind_ != Kind::kCommand) return true;
  const auto& spec = wire::redis_command_table()[static_cast<size_t>(id_)];
  return spec.accepts_count(parts_.size()) || find_newer_form(id_, parts_.size()) != nullptr ||
         fail();
}

// ---- Reads.

acceptor::ReadForm QuorumCommand::read_form() const {
  if (id_ == RedisCommand::kGet) return acceptor::ReadForm::kString;
  if (reading_.is_read) return reading_.form;
  if (runs_in_proxy_ && id_ == RedisCommand::kStrlen) return acceptor::ReadForm::kString;
  return has_trait(id_, CommandTrait::kMetaOnly) ? acceptor::ReadForm::kMeta
                                                 : acceptor::ReadForm::kCommand;
}

void QuorumCommand::set_command_of(acceptor::Read& read) const {
  read.arguments = bytes_;
  read.argument_count = argument_count();
  if (!reading_.is_read) return;
  const auto end_of = [this](uint32_t index) {
    return size_t{parts_[index].begin} + parts_[index].size + 2;
  };
  const size_t begin = end_of(reading_.first_part - 1);
  read.arguments =
      read.arguments.substr(begin, end_of(reading_.first_part + reading_.part_count - 1) - begin);
  read.argument_count = reading_.part_count;
}

void QuorumCommand::finish_queued_reads(const acceptor::Meta& meta, std::string_view reply,
                                        int64_t now_ms, std::string& out) const {
  std::string replies;
  size_t count = 0;
  QuorumCommand one;
  for (size_t at = 0; at < parts_.size(); ++count) {
    const Queued queued = next_queued(at);
    if (queued.id == RedisCommand::kMget) {
      wire::append_array(replies, 1);
      replies.append(meta.type == acceptor::Type::kString ? reply : "_\r\n");
      continue;
    }
    one.clear();
    one.id_ = queued.id;
    for (const std::string_view argument : queued.arguments) one.add_part(argument);
    one.finish_read(meta, reply, now_ms, replies);
  }
  wire::append_array(out, count);
  out.append(replies);
}

void QuorumCommand::finish_read(const acceptor::Meta& meta, std::string_view reply, int64_t now_ms,
                                std::string& out) const {
  if (step_.kind == Step::Kind::kRead) [[unlikely]]
    append_state(meta, out);
  const int64_t expires = meta.expires_at_ms;
  const auto time = [&](int64_t value) {
    wire::append_integer(out, !meta.present() ? -2 : expires == 0 ? -1 : value);
  };
  switch (id_) {
    case RedisCommand::kExists:
    case RedisCommand::kTouch: return wire::append_integer(out, meta.present() ? 1 : 0);
    case RedisCommand::kType: return wire::append_simple(out, name_of(meta.type));
    case RedisCommand::kWatch:
      return wire::append_simple(
          out, std::string(meta.present() ? "" : kAbsent) + to_string(meta.version));
    case RedisCommand::kTtl: return time((std::max<int64_t>(expires - now_ms, 0) + 500) / 1000);
    case RedisCommand::kPttl: return time(std::max<int64_t>(expires - now_ms, 0));
    case RedisCommand::kExpiretime: return time(base::saturating_add<int64_t>(expires, 500) / 1000);
    case RedisCommand::kPexpiretime: return time(expires);
    case RedisCommand::kExec: return finish_queued_reads(meta, reply, now_ms, out);
    case RedisCommand::kStrlen:
      if (!runs_in_proxy_) break;
      return wire::append_integer(
          out, meta.present() ? std::ssize(wire::text_of_bulk(reply).value_or("")) : 0);
    default: break;
  }
  if (id_ == RedisCommand::kGet && meta.type != acceptor::Type::kString) {
    if (!meta.present()) return wire::append_null(out, true);
    out.append("-WRONGTYPE Operation against a key holding the wrong kind of value\r\n");
    return;
  }
  out.append(reply);
}

QuorumCommand::Queued QuorumCommand::next_queued(size_t& at) const {
  Queued queued;
  const std::string_view head = at < parts_.size() ? part(at++) : std::string_view();
  if (head.empty()) return queued;
  const auto count = base::parse_integer<size_t>(head.substr(1)).value_or(0);
  for (size_t left = count; left > 0 && at < parts_.size(); --left) {
    queued.arguments.push_back(part(at++));
  }
  if (queued.arguments.empty()) return queued;
  const wire::CommandLookup known = look_up_quorum_command(queued.arguments);
  if (known.error == wire::CommandError::kNone) queued.id = known.spec->id;
  queued.reply_from = reply_from(queued.id);
  queued.names_its_key = head.front() == kNamesItsKey;
  return queued;
}

std::vector<wire::ReplyShape> QuorumCommand::queued_shapes() const {
  std::vector<wire::ReplyShape> shapes;
  if (kind_ != Kind::kTransaction) return shapes;
  for (size_t at = 0; at < parts_.size();) {
    const Queued queued = next_queued(at);
    shapes.push_back(queued.names_its_key ? wire::ReplyShape{.nil_is_array = true}
                                          : wire::reply_shape_of(queued.id, queued.arguments));
  }
  return shapes;
}

wire::ReplyShape QuorumCommand::reply_shape() const {
  if (kind_ == Kind::kTransaction) return {.nil_is_array = true};
  if (kind_ != Kind::kCommand) return {};
  return wire::reply_shape_of(id_, words());
}

}  // namespace quorate::redis
