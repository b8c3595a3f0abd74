// The form in which a QuorumCommand is forwarded, and the checks of a command that arrives in it.
// The sender states the command's id, class and key. If the sender is not trusted, the arguments
// are classified again, like a client's, and must give the same values.
#include <algorithm>

#include "backends/redis/newer_forms.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/script_effects.h"
#include "backends/wire/resp_cursor.h"
#include "consensus/base/fields.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/cluster/record_keys.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

/// The first byte of an encoded command that is_coordinated(). Other commands begin with a Kind.
constexpr char kCoordinated = 'C';

bool is_valid_step(const QuorumCommand& command) {
  using Kind = QuorumCommand::Kind;
  const Step& step = command.step();
  const BulkArguments& arguments = command.arguments();
  const Kind kind = command.kind();
  const bool is_bare = kind == Kind::kStep && command.quorum_class() == QuorumClass::kDelta &&
                       command.key_index() == 0;
  const bool has_holder = !step.transaction.is_zero();
  switch (step.kind) {
    case Step::Kind::kNone: return kind != Kind::kStep;
    case Step::Kind::kRead:
      return kind == Kind::kCommand && command.quorum_class() == QuorumClass::kRead;
    case Step::Kind::kConfirm:
      return has_holder && !command.watched() && !command.is_read() && command.needs_base() &&
             !command.touches_no_key() && (kind == Kind::kCommand || kind == Kind::kTransaction);
    case Step::Kind::kLock:
    case Step::Kind::kUnlock: return is_bare && has_holder && arguments.count() == 1;
    case Step::Kind::kReplace:
      return is_bare && has_holder && arguments.count() == 4 && arguments[1].size() == 1;
    case Step::Kind::kAsk:
      return is_bare && arguments.count() == 2 && cluster::is_record_key(arguments[0]);
    default: return false;
  }
}

bool is_allowed_command(const QuorumCommand& command) {
  using enum RedisCommand;
  const std::vector<std::string_view> call = command.arguments().words();
  const wire::CommandLookup known = look_up_quorum_command(call);
  QuorumCommand again;
  if (known.error != wire::CommandError::kNone || again.assign(*known.spec, call, {})) {
    return false;
  }
  const bool renamed = (command.id() == kGeoradius && again.id() == kGeoradiusRo) ||
                       (command.id() == kGeoradiusbymember && again.id() == kGeoradiusbymemberRo);
  return (again.id() == command.id() || renamed) &&
         again.quorum_class() == command.quorum_class() &&
         again.key_index() == command.key_index() &&
         again.has_several_keys() == command.has_several_keys();
}

bool is_allowed_transaction(const QuorumCommand& command) {
  TransactionBuilder builder;
  for (size_t at = 0; at < command.arguments().count();) {
    const std::string_view head = command.arguments()[at];
    const QueuedCommand queued = QueuedCommand::next(command.arguments(), at);
    if (queued.id == RedisCommand::kUnknown) return false;
    // run.lua splits the arguments by this head, so the head must be canonical.
    if (head != queued.head()) return false;
    const wire::CommandSpec& spec = *look_up_quorum_command(queued.arguments).spec;
    if (builder.add(spec, queued.arguments, {})) return false;
  }
  std::vector<WatchedKey> watched(command.watched_keys().begin(), command.watched_keys().end());
  if (const auto seen = command.watched()) watched.push_back({std::string(command.key()), *seen});
  if (builder.end(watched, {})) return false;
  const QuorumCommand& again = builder.command();
  return again.id() == command.id() && again.quorum_class() == command.quorum_class() &&
         again.key() == command.key() && again.has_several_keys() == command.has_several_keys();
}

bool is_allowed_with_several_keys(const QuorumCommand& command) {
  using Kind = QuorumCommand::Kind;
  if (command.step().kind != Step::Kind::kNone || command.watched()) return false;
  const bool is_well_formed =
      command.kind() == Kind::kTransaction
          ? is_allowed_transaction(command)
          : command.kind() == Kind::kCommand && command.arguments().count() != 0 &&
                command.watched_keys().empty() && is_allowed_command(command);
  const auto is_reserved = [](std::string_view name) {
    return name.starts_with(acceptor::kReservedPrefix);
  };
  return is_well_formed && std::ranges::none_of(command.keys(), is_reserved) &&
         std::ranges::none_of(command.watched_keys(), is_reserved, &WatchedKey::name);
}

bool has_only_allowed_members(const QuorumCommand& group) {
  QuorumCommand member;
  for (uint32_t i = 0; i < group.member_count(); ++i) {
    group.get_member(i, member);
    if (!is_allowed_to_clients(member)) return false;
  }
  return true;
}

}  // namespace

/// The fields that precede the arguments.
struct QuorumCommand::Format {
  static void fields(auto& io, base::Is<QuorumCommand> auto& command) {
    io.choice(command.kind_, Kind::kCommitGroup);
    io.choice(command.class_, QuorumClass::kState);
    io(command.id_, command.key_index_, command.shown_keys_, command.script_key_, command.watched_);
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
  out.append(arguments_.bulks());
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
  for (wire::RespCursor bulks(reader.rest()); !bulks.at_end();) {
    wire::RespElement bulk;
    if (!bulks.read(bulk) || !bulk.is_bulk()) return fail();
    if (arguments_.count() >= acceptor::kMaxArguments) return fail();
    arguments_.add(bulk.text);
  }
  if (is_commit_group()) return (!has_prefix && classify_group()) || fail();
  if (has_several_keys_) {  // TransactionPlan relies on valid arguments
    if (kind_ == Kind::kTransaction) classify_reading();
    return is_allowed_to_clients(*this) || fail();
  }
  if (!watched_keys_.empty() || !is_valid_step(*this)) return fail();
  if (touches_no_key())
    return (id_ == RedisCommand::kExec && class_ == QuorumClass::kState) || fail();
  if (key_index_ >= arguments_.count() || shown_keys_ >= arguments_.count()) return fail();
  if (kind_ == Kind::kTransaction) classify_reading();
  if (kind_ != Kind::kCommand) return true;
  const auto& spec = wire::spec_of(id_);
  return spec.accepts_count(arguments_.count()) ||
         find_newer_form(id_, arguments_.count()) != nullptr || fail();
}

bool is_allowed_to_clients(const QuorumCommand& command) {
  using Kind = QuorumCommand::Kind;
  if (command.has_several_keys()) return is_allowed_with_several_keys(command);
  // Only the transaction coordinator sends other steps than the reads of a snapshot.
  if (command.is_coordinated() &&
      (command.step().kind != Step::Kind::kRead || !command.step().transaction.is_zero())) {
    return false;
  }
  const bool has_no_key =
      command.key() == kNoKey &&
      (command.touches_no_key() || (command.kind() == Kind::kScript && command.shown_keys() == 0));
  const bool is_reserved = command.key().starts_with(acceptor::kReservedPrefix) &&
                           !cluster::is_canary_key(command.key());
  if (is_reserved && !has_no_key) return false;
  switch (command.kind()) {
    case Kind::kCommand: return is_allowed_command(command);
    case Kind::kTransaction: return is_allowed_transaction(command);
    case Kind::kScript:  // run.lua checks the script's calls
      return command.quorum_class() == QuorumClass::kState &&
             command.shown_keys() <= acceptor::kMaxArguments &&
             (command.id() == RedisCommand::kEval || command.id() == RedisCommand::kEvalRo);
    case Kind::kCommitGroup: return has_only_allowed_members(command);
    case Kind::kStep: break;
  }
  return false;
}

}  // namespace quorate::redis
