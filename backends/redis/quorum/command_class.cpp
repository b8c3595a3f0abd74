#include "backends/redis/quorum/command_class.h"

#include <algorithm>
#include <array>

#include "backends/redis/costly_commands.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/wire/key_walk.h"
#include "consensus/base/text.h"
#include "consensus/cluster/consistency.h"

namespace quorate::redis {

using wire::CommandTrait;
using wire::RedisCommand;

namespace {

/// Returns true for a known command with keys, of which no form works in a quorum pool.
bool is_refused_whole(const wire::CommandSpec& spec) {
  return spec.id != wire::RedisCommand::kUnknown && class_of(spec) == QuorumClass::kUnsupported &&
         wire::traits_of(spec.id).route.to == wire::RouteClass::kByKey;
}

/// Returns true if the result of this SET does not depend on the old value.
bool is_blind_set(std::span<const std::string_view> args) {
  for (const std::string_view option : {"NX", "XX", "GET", "KEEPTTL"}) {
    if (wire::has_word(args, 3, option)) return false;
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

}  // namespace

bool only_reads(RedisCommand id) {
  if (id == RedisCommand::kUnknown || id == RedisCommand::kWatch) return false;
  return id == RedisCommand::kMget || id == RedisCommand::kExists || id == RedisCommand::kTouch ||
         wire::traits_of(id).quorum_class == QuorumClass::kRead;
}

bool is_string_command(RedisCommand id) {
  using enum RedisCommand;
  constexpr std::array kCommands = {
      kGet,     kSet,      kSetex,     kPsetex,  kSetnx, kGetset, kGetdel,     kGetex,      kIncr,
      kIncrby,  kDecr,     kDecrby,    kStrlen,  kType,  kExists, kDel,        kUnlink,     kExpire,
      kPexpire, kExpireat, kPexpireat, kPersist, kTtl,   kPttl,   kExpiretime, kPexpiretime};
  return std::ranges::find(kCommands, id) != kCommands.end();
}

bool moves_between_keys(RedisCommand id) {
  using enum RedisCommand;
  constexpr std::array kMoves = {kMset,  kMsetnx, kRename,    kRenamenx, kCopy,
                                 kSmove, kLmove,  kRpoplpush, kBlmove,   kBrpoplpush};
  return std::ranges::find(kMoves, id) != kMoves.end();
}

acceptor::ReplyFrom reply_from(RedisCommand id) {
  if (has_trait(id, CommandTrait::kReplyIsValue)) return acceptor::ReplyFrom::kValue;
  if (has_trait(id, CommandTrait::kReplyIsField)) return acceptor::ReplyFrom::kField;
  if (has_trait(id, CommandTrait::kNilInArray)) return acceptor::ReplyFrom::kCommandResp2;
  return acceptor::ReplyFrom::kCommand;
}

std::string refusal_text(const wire::CommandSpec& spec, QuorumClass quorum_class,
                         std::string_view pool) {
  std::string text = quorum_class == QuorumClass::kTransaction ? "CROSSSLOT '" : "ERR '";
  text.append(spec.name).append("' is not supported in ");
  text.append(cluster::describe_pool(pool, cluster::Consistency::kQuorum));
  if (moves_between_keys(spec.id)) {
    text.append(", inside MULTI: send it alone, or use a pool with consistency = \"all\"");
  } else if (quorum_class == QuorumClass::kTransaction) {
    text.append(": it needs all its keys on one server, as in a pool with consistency = \"all\"");
  } else if (is_refused_whole(spec)) {
    if (has_trait(spec.id, wire::CommandTrait::kRunsScript)) text.append(", inside MULTI");
    text.append("; a pool with consistency = \"all\" serves it");
  }
  return text;
}

std::optional<std::string> refusal_of_newer(std::string_view name, std::string_view pool) {
  static constexpr std::string_view kNewer[] = {
      "arcount",   "ardel",    "ardelrange",  "arget",     "argetrange",  "argrep",
      "arinfo",    "arinsert", "arlastitems", "arlen",     "armget",      "armset",
      "arnext",    "arop",     "arring",      "arscan",    "arseek",      "arset",
      "delex",     "digest",   "hexpire",     "hexpireat", "hexpiretime", "hgetdel",
      "hgetex",    "hotkeys",  "hpersist",    "hpexpire",  "hpexpireat",  "hpexpiretime",
      "hpttl",     "hsetex",   "httl",        "increx",    "msetex",      "trimslots",
      "vadd",      "vcard",    "vdim",        "vemb",      "vgetattr",    "vinfo",
      "vismember", "vlinks",   "vrandmember", "vrange",    "vrem",        "vsetattr",
      "vsim",      "xackdel",  "xcfgset",     "xdelex",    "xidmprecord", "xnack"};
  for (const std::string_view newer : kNewer) {
    if (!base::equal_ignoring_case(name, newer)) continue;
    wire::CommandSpec spec{};
    spec.name = newer;
    return refusal_text(spec, QuorumClass::kUnsupported, pool) + ": it is newer than Redis 7.0";
  }
  return std::nullopt;
}

std::optional<std::string> classify_call(const wire::CommandSpec& spec,
                                         std::span<const std::string_view> args,
                                         std::string_view pool, bool in_transaction,
                                         QuorumClass& quorum_class) {
  const auto refusal = [&] { return refusal_text(spec, QuorumClass::kUnsupported, pool); };
  switch (spec.id) {
    case RedisCommand::kSet:
      for (const char* newer : {"IFEQ", "IFNE", "IFDEQ", "IFDNE"}) {
        if (wire::has_word(args, 3, newer)) return refusal() + " with " + newer;
      }
      if (!is_blind_set(args)) quorum_class = QuorumClass::kDelta;
      break;
    case RedisCommand::kDel:
    case RedisCommand::kUnlink: quorum_class = QuorumClass::kDelta; break;
    case RedisCommand::kExists:
    case RedisCommand::kTouch: quorum_class = QuorumClass::kRead; break;
    case RedisCommand::kMget:
      if (!in_transaction) return refusal();
      break;
    case RedisCommand::kXinfoStream:
    case RedisCommand::kXinfoGroups:
    case RedisCommand::kXinfoConsumers:
      // Lua would drop the fields that are nil.
      if (in_transaction) return refusal() + " in a transaction";
      break;
    case RedisCommand::kBitfield:
      if (has_wide_field(args)) return refusal() + " for fields of more than 53 bits";
      break;
    // Several replicas run a read at once, so a costly one would stall a majority.
    case RedisCommand::kSscan:
    case RedisCommand::kHscan:
    case RedisCommand::kZscan:
      if (glob_factor(spec.id, args) > kMaxGlobFactor)
        return refusal() + " for a pattern with more than 64 bytes from its first * or [ on";
      break;
    case RedisCommand::kSrandmember:
    case RedisCommand::kHrandfield:
    case RedisCommand::kZrandmember:
      if (repeated_draws(spec.id, args) > 100'000) return refusal() + " for a count below -100000";
      break;
    default: break;
  }
  return std::nullopt;
}

bool is_served_by_quorum(const wire::CommandSpec& spec, std::span<const std::string_view> args,
                         bool in_transaction) {
  QuorumClass quorum_class = class_of(spec);
  if (quorum_class == QuorumClass::kSplit) return true;
  if (quorum_class == QuorumClass::kLocal || quorum_class == QuorumClass::kKeyspace)
    return !in_transaction;
  const wire::KeyWalk keys(spec, args);
  if (args.size() + 3 > acceptor::kMaxArguments || keys.size() > kMaxKeys) return false;
  if (spec.id == RedisCommand::kCopy && wire::has_word(args, 3, "DB") &&
      !wire::has_word(args, 4, "0"))
    return false;
  if (spec.id == RedisCommand::kMset || (moves_between_keys(spec.id) && !in_transaction))
    return true;
  if (quorum_class == QuorumClass::kUnsupported || quorum_class == QuorumClass::kTransaction)
    return false;
  for (const wire::KeyPosition key : keys) {
    if (args[key.index] != args[keys.front()]) return false;
  }
  return !classify_call(spec, args, {}, in_transaction, quorum_class);
}

}  // namespace quorate::redis
