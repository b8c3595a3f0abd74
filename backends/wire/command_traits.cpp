// Compiles command_traits.inc into kCommandTraits, and checks every line.
#include "backends/wire/command_traits.h"

namespace quorate::wire {
namespace {
namespace columns {

// ---- The values of the columns.

using enum CommandEffect;
using enum CommandTrait;
using enum QuorumClass;
using enum ReplyJoin;

constexpr Route kToKey{RouteClass::kByKey};
constexpr Route kToChannel{RouteClass::kByChannel};
constexpr Route kToAny{RouteClass::kAnyBackend};
constexpr Route kByCursor{RouteClass::kByCursor};
constexpr Route kToProxy{RouteClass::kLocal};
constexpr Route kBound{RouteClass::kConnectionBound};
constexpr Route kDenied{RouteClass::kAdminDenied};
constexpr Route to_all(ReplyJoin join) { return {RouteClass::kAllBackends, join}; }
constexpr Route split(ReplyJoin join) {
  if (join == kByPosition) return {RouteClass::kSplitGet, join};
  return {join == kAllOk ? RouteClass::kSplitSet : RouteClass::kSplitCount, join};
}

constexpr ReplyTraits kAnyType{kAnyReply};
constexpr ReplyTraits kStatus{kStatusReply};
constexpr ReplyTraits kInteger{kIntegerReply};
constexpr ReplyTraits kString{kStringReply};
constexpr ReplyTraits kArray{kAggregateReply};
constexpr ReplyTraits kNumber{kIntegerReply | kStringReply};
constexpr ReplyTraits kText{kStatusReply | kStringReply};
constexpr ReplyTraits kOneOrMany{kStringReply, kStringReply | kAggregateReply};
constexpr ReplyTraits kOkOrOld{kStatusReply, kStatusReply | kStringReply};

constexpr FormTraits kNeverKnown{FormTraits::Kind::kNeverKnown};
constexpr FormTraits kNoOptions{FormTraits::Kind::kNoOptions};
constexpr FormTraits kOnlyData{FormTraits::Kind::kOnlyData};
constexpr FormTraits options(uint8_t first, const char* words) {
  return {FormTraits::Kind::kOptions, first, words};
}
constexpr FormTraits numkeys(uint8_t position, const char* words) {
  return {FormTraits::Kind::kKeysThenOptions, position, words};
}

// ---- The server's facts that a line must agree with.

struct Facts {
  int32_t arity;
  bool is_write;
  bool is_readonly;
  bool has_keys;
  bool is_container;
};

constexpr bool key_specs(int /*first*/, int count) { return count != 0; }
constexpr bool subcommands(int /*first*/, int count) { return count != 0; }

// A server lists "write" or "readonly" first, and no other flag begins with these letters.
constexpr Facts kFacts[] = {
#define COMMAND(id, container, name, arity, flags, categories, keys, children) \
  {arity, (flags)[0] == 'w', (flags)[0] == 'r', keys, children},
#include "backends/wire/redis_command_table.inc"
};

// ---- The checks.

/// Is not constexpr, so a call stops the build. The compiler shows the call and the wrong line.
void wrong_line(const char* /*reason*/) {}

constexpr ReplyTypes types_joined_by(ReplyJoin join) {
  switch (join) {
    case kAllOk: return kStatusReply;
    case kSum:
    case kMinimum: return kIntegerReply;
    case kByPosition:
    case kEachMinimum:
    case kConcatenate: return kAggregateReply;
    case kNone:
    case kSame:
    case kFirstNonNil:
    case kFirstSuccess: break;
  }
  return kAnyReply;
}

constexpr void check_route(const CommandTraits& entry, const Facts& facts) {
  const Route route = entry.route;
  const bool by_keys = route == kToKey || route == split(route.join);
  if (by_keys && !facts.has_keys && !facts.is_container)
    wrong_line("the route needs a key, but the command has none");
  if (facts.has_keys && !by_keys && route != kToChannel && route != kBound && route != kDenied)
    wrong_line("the command has keys, but the route ignores them");
  if (facts.is_write && route == kToAny) wrong_line("a write cannot go to just any backend");
  if (route.to == RouteClass::kSplitCount && route.join != kSum)
    wrong_line("split() takes kByPosition, kAllOk or kSum");
  if (route.to == RouteClass::kAllBackends && (route.join == kNone || route.join == kByPosition))
    wrong_line("to_all() cannot take kNone or kByPosition");
  if ((entry.reply.plain & types_joined_by(route.join)) == 0)
    wrong_line("the join does not fit the type of the reply");
}

constexpr void check_effect(const CommandTraits& entry, const Facts& facts) {
  if (facts.is_write && entry.effect == kNoWrite)
    wrong_line("the server flags the command as a write: use kMayWrite");
  if (facts.is_readonly && entry.effect == kMayWrite)
    wrong_line("the server flags the command as readonly: use kNoWrite");
}

constexpr void check_quorum_class(RedisCommand id, const CommandTraits& entry, const Facts& facts) {
  const QuorumClass as = entry.quorum_class;
  const bool runs_as_ro = id == RedisCommand::kGeoradius || id == RedisCommand::kGeoradiusbymember;
  if (facts.is_write && (as == kRead || as == kLocal || (as == kKeyspace && facts.has_keys)) &&
      !runs_as_ro)
    wrong_line("a write needs a writing QuorumClass, or kUnsupported");
  if (as <= kState && !facts.has_keys) wrong_line("this QuorumClass needs a command with a key");
  if (as == kSplit && entry.route != split(entry.route.join))
    wrong_line("kSplit needs the route split()");
  if (entry.route == kToProxy && as != kLocal) wrong_line("kToProxy needs kLocal");
  if (entry.route == kDenied && as != kUnsupported) wrong_line("kDenied needs kUnsupported");
}

constexpr void check_forms(const CommandTraits& entry, const Facts& facts) {
  const FormTraits& forms = entry.forms;
  if (facts.arity > 0 && (forms.options != nullptr || forms.kind == FormTraits::Kind::kOnlyData))
    wrong_line("the number of arguments is fixed: use kNoOptions");
  if (entry.reply.with_options != entry.reply.plain && forms.options == nullptr)
    wrong_line("the reply depends on options, but the line lists none");
  for (const char* at = forms.options; at != nullptr && *at != '\0'; ++at) {
    if (*at != ':') continue;
    const bool is_count = (at[1] >= '1' && at[1] <= '9') || at[1] == '*' || at[1] == '~' ||
                          (at[1] == 'k' && forms.kind == FormTraits::Kind::kKeysThenOptions);
    if (!is_count || (at[2] != ' ' && at[2] != '\0'))
      wrong_line("an option's colon needs one digit, * or ~; numkeys() also allows k");
  }
}

constexpr void check_traits(const CommandTraits& entry) {
  const auto has = [&entry](CommandTrait trait) { return entry.flags.has(trait); };
  if (has(kDeniedToAll) && entry.route != kDenied) wrong_line("kDeniedToAll needs kDenied");
  if (has(kProxyInMulti) && (entry.route != kToProxy || has(kBackendInMulti)))
    wrong_line("kProxyInMulti needs kToProxy, and excludes kBackendInMulti");
  if (has(kRunsScript) && entry.forms.kind != FormTraits::Kind::kNeverKnown)
    wrong_line("kRunsScript needs kNeverKnown");
  if (has(kBySha) && !has(kRunsScript)) wrong_line("kBySha needs kRunsScript");
  if (has(kBlockingPop) && entry.route != kBound) wrong_line("kBlockingPop needs kBound");
  if ((has(kFromAnyKey) || has(kAddsKey)) && !has(kBlockingPop))
    wrong_line("kFromAnyKey and kAddsKey need kBlockingPop");
  if (has(kMetaOnly) + has(kReplyIsValue) + has(kReplyIsField) + has(kNilInArray) > 1)
    wrong_line("kMetaOnly, kReplyIsValue, kReplyIsField and kNilInArray exclude each other");
}

constexpr CommandTraits checked_traits(RedisCommand id, Route route, CommandEffect effect,
                                       ReplyTraits reply, QuorumClass quorum_class,
                                       FormTraits forms, FlagSet<CommandTrait> traits) {
  const CommandTraits entry{route, effect, reply, quorum_class, traits, forms};
  const Facts& facts = kFacts[static_cast<size_t>(id)];
  check_route(entry, facts);
  check_effect(entry, facts);
  check_quorum_class(id, entry, facts);
  check_forms(entry, facts);
  check_traits(entry);
  return entry;
}

// ---- The lines. Each line specializes kLineOf, so a second line for a command is a redefinition.

template <RedisCommand Command>
constexpr CommandTraits missing_line() {
  static_assert(Command == RedisCommand::kUnknown, "add this command to command_traits.inc");
  return {};
}

template <RedisCommand Command>
constexpr CommandTraits kLineOf = missing_line<Command>();

#define TRAITS(id, route, effect, reply, quorum_class, forms, ...) \
  template <>                                                      \
  constexpr CommandTraits kLineOf<RedisCommand::id> =              \
      checked_traits(RedisCommand::id, route, effect, reply, quorum_class, forms, {__VA_ARGS__});
#include "backends/wire/command_traits.inc"
#undef TRAITS

}  // namespace columns
}  // namespace

constexpr std::array<CommandTraits, kRedisCommandCount + 1> kCommandTraits = {
#define COMMAND(id, ...) columns::kLineOf<RedisCommand::id>,
#include "backends/wire/redis_command_table.inc"
    CommandTraits{},  // kUnknown
};

}  // namespace quorate::wire
