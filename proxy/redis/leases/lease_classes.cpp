#include "proxy/redis/leases/lease_classes.h"

#include <algorithm>
#include <array>

#include "backends/redis/lease_script.h"
#include "backends/wire/key_walk.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

/// A server refuses an invalid expiry. The script would answer OK if it drops the fill.
LeaseClass class_of_fill(std::string_view expiry) {
  return base::parse_integer<int64_t>(expiry).value_or(0) > 0 ? LeaseClass::kFill
                                                              : LeaseClass::kUnchanged;
}

LeaseClass lease_class_of_set(Arguments arguments) {
  Arguments options = arguments.subspan(3);
  const auto is = [&](size_t index, std::string_view word) {
    return wire::is_option(options[index], word);
  };
  if (!options.empty() && is(0, "NX")) {
    options = options.subspan(1);
  } else if (!options.empty() && is(options.size() - 1, "NX")) {
    options = options.first(options.size() - 1);
  }
  if (options.empty() || (options.size() == 1 && is(0, "KEEPTTL"))) return LeaseClass::kFill;
  if (options.size() != 2) return LeaseClass::kRefused;
  const bool expires = is(0, "EX") || is(0, "PX") || is(0, "EXAT") || is(0, "PXAT");
  return expires ? class_of_fill(options[1]) : LeaseClass::kRefused;
}

}  // namespace

LeaseClass lease_class_of(const wire::CommandSpec& spec, Arguments arguments) {
  using enum wire::RedisCommand;
  switch (spec.id) {
    case kGet: return LeaseClass::kGet;
    case kSet: return lease_class_of_set(arguments);
    case kSetnx: return LeaseClass::kFill;
    case kSetex:
    case kPsetex: return class_of_fill(arguments[2]);
    case kMset: return arguments.size() % 2 != 0 ? LeaseClass::kFill : LeaseClass::kUnchanged;
    case kDel:
      return wire::is_option(arguments[0], "DEL") ? LeaseClass::kScript : LeaseClass::kLock;
    case kUnlink:
    case kMget:
    case kPersist: return LeaseClass::kScript;
    case kGetex:
    case kExpire:
    case kPexpire:
    case kExpireat:
    case kPexpireat:
      // No valid form is longer, and Lua passes only some thousand arguments.
      return arguments.size() <= 5 ? LeaseClass::kScript : LeaseClass::kRefused;
    case kExists:
    case kType:
    case kStrlen:
    case kTtl:
    case kPttl:
    case kExpiretime:
    case kPexpiretime:
    case kTouch:
    case kWatch:
    case kDump:
    case kMemoryUsage: return LeaseClass::kUnchanged;
    default: return spec.container == kObject ? LeaseClass::kUnchanged : LeaseClass::kRefused;
  }
}

LeaseClass lease_class_of(const Command& command) {
  const Arguments arguments = command.arguments;
  const bool is_raw = command.session.is_raw;
  if ((is_raw || command.is_substitute) && command.spec.flags.has(wire::CommandFlag::kReadonly))
    return LeaseClass::kUnchanged;
  // `pool reencrypt` changes the form of a value that it has watched.
  if (is_raw && command.spec.id == wire::RedisCommand::kSet && arguments.size() == 5 &&
      wire::is_option(arguments[3], "XX") && wire::is_option(arguments[4], "KEEPTTL")) {
    return LeaseClass::kUnchanged;
  }
  const LeaseClass kind = lease_class_of(command.spec, arguments);
  return kind == LeaseClass::kGet && in_multi(command.session) ? LeaseClass::kScript : kind;
}

bool needs_lease_call(const PoolPlan& pool, wire::RedisCommand id,
                      std::span<const std::string_view> words) {
  using enum wire::RedisCommand;
  if (!pool.has_leases() || id == kExists || id == kTouch) return false;
  for (size_t i = 0; i < words.size(); i += id == kMset ? 2 : 1) {
    if (pool.has_lease(words[i])) return true;
  }
  return false;
}

void append_lease_call(std::string& out, const Core& relay, const PoolPlan& pool,
                       std::span<const std::string_view> command) {
  append_lease_call(out, pool.policies, pool.limits, relay.pools.plan().cluster_version, command,
                    LeaseCall::kCommand);
}

std::optional<std::string_view> refusal_of_size(wire::RedisCommand id, size_t words) {
  constexpr size_t kMaxKeysOfCall = 10'000;
  if (words <= kMaxKeysOfCall * (id == wire::RedisCommand::kMset ? 2 : 1)) return std::nullopt;
  return "ERR a command with keys under lease_prefixes may have at most 10000 keys";
}

bool refuses_lease_call(std::string_view reply) {
  // The words differ between the releases of Redis and Valkey.
  constexpr auto kSigns = std::to_array<std::string_view>(
      {"-NOPERM ", "-ERR unknown command", "-ERR ACL failure", "-ERR The user executing the script",
       "-ERR Unknown Redis command", "-ERR Unknown command"});
  return reply.starts_with('-') && std::ranges::any_of(kSigns, [reply](std::string_view sign) {
           return reply.starts_with(sign);
         });
}

}  // namespace quorate::redis
