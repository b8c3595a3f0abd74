#include "backends/wire/route_class.h"

#include <array>
#include <cstddef>

#include "backends/wire/key_walk.h"
#include "consensus/base/assert.h"

namespace quorate::wire {
namespace {

Route route_of_learnt(const CommandSpec& spec) {
  if (spec.flags.has(CommandFlag::kAdmin)) return {RouteClass::kAdminDenied, ReplyJoin::kNone};
  if (spec.flags.has(CommandFlag::kBlocking) || spec.flags.has(CommandFlag::kPubsub)) {
    return {RouteClass::kConnectionBound, ReplyJoin::kNone};
  }
  const bool has_keys = spec.key_spec_count != 0 || spec.asks_server;
  return {has_keys ? RouteClass::kByKey : RouteClass::kAnyBackend, ReplyJoin::kNone};
}

/// XREAD and XREADGROUP block only if the option BLOCK precedes STREAMS.
Route route_of_stream_read(RedisCommand command, std::span<const std::string_view> args) {
  if (find_stream_options(args).block == 0) return route_of(command);
  return {RouteClass::kConnectionBound, ReplyJoin::kNone};
}

const std::array<uint8_t, kRedisCommandCount> kLoneKeys = [] {
  std::array<uint8_t, kRedisCommandCount> keys{};
  for (size_t i = 0; i < keys.size(); ++i) {
    const CommandRule& rule = kCommandRules[i];
    if (rule.route.to != RouteClass::kByKey) continue;
    if (rule.traits.has(CommandTrait::kNamesDatabase)) continue;  // the number must be checked
    keys[i] = static_cast<uint8_t>(redis_command_table()[i].single_key);
  }
  return keys;
}();

}  // namespace

uint8_t lone_key_of(RedisCommand command) { return kLoneKeys[static_cast<size_t>(command)]; }

Route route_of(RedisCommand command) {
  ASSERT(command < RedisCommand::kUnknown);
  return rule_of(command).route;
}

Route route_of(const CommandSpec& spec, std::span<const std::string_view> args) {
  switch (spec.id) {
    case RedisCommand::kUnknown: return route_of_learnt(spec);
    case RedisCommand::kXread:
    case RedisCommand::kXreadgroup: return route_of_stream_read(spec.id, args);
    default: return rule_of(spec.id).route;
  }
}

}  // namespace quorate::wire
