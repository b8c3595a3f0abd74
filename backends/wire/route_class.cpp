#include "backends/wire/route_class.h"

#include <array>
#include <cstddef>

#include "backends/wire/key_walk.h"
#include "consensus/base/assert.h"

namespace quorate::wire {
namespace {

Route route_of_learnt(const CommandSpec& spec) {
  using enum RedisCommand;
  if (spec.flags.has(CommandFlag::kAdmin) || spec.categories.has(AclCategory::kAdmin) ||
      spec.container == kAcl) {
    return {RouteClass::kAdminDenied, spec.join};
  }
  // A backend would describe itself, and not the proxy.
  if (spec.container == kCluster || spec.container == kPubsub) {
    return {RouteClass::kLocal, ReplyJoin::kNone};
  }
  if (spec.flags.has(CommandFlag::kBlocking) || spec.flags.has(CommandFlag::kPubsub) ||
      spec.categories.has(AclCategory::kConnection)) {
    return {RouteClass::kConnectionBound, ReplyJoin::kNone};
  }
  if (spec.key_spec_count != 0 || spec.asks_server) return {RouteClass::kByKey, ReplyJoin::kNone};
  if (spec.join != ReplyJoin::kNone) return {RouteClass::kAllBackends, spec.join};
  // SCRIPT SHOW: only the backend that has run an EVAL has its script.
  if (spec.container == kScript) return {RouteClass::kAllBackends, ReplyJoin::kFirstSuccess};
  return {RouteClass::kAnyBackend, ReplyJoin::kNone};
}

const std::array<uint8_t, kRedisCommandCount + 1> kLoneKeys = [] {
  std::array<uint8_t, kRedisCommandCount + 1> keys{};
  for (size_t i = 0; i < kRedisCommandCount; ++i) {
    const CommandTraits& entry = kCommandTraits[i];
    if (entry.route.to != RouteClass::kByKey) continue;
    if (entry.flags.has(CommandTrait::kNamesDatabase)) continue;  // the number must be checked
    keys[i] = static_cast<uint8_t>(redis_command_table()[i].single_key);
  }
  return keys;
}();

}  // namespace

uint8_t lone_key_of(RedisCommand command) { return kLoneKeys[static_cast<size_t>(command)]; }

Route route_of(RedisCommand command) {
  ASSERT(command < RedisCommand::kUnknown);
  return traits_of(command).route;
}

Route route_of(const CommandSpec& spec) {
  return spec.id == RedisCommand::kUnknown ? route_of_learnt(spec) : traits_of(spec.id).route;
}

bool administers(const CommandSpec& spec) {
  return spec.flags.has(CommandFlag::kAdmin) || route_of(spec).to == RouteClass::kAdminDenied;
}

bool is_denied_to_all(const CommandSpec& spec) {
  if (spec.id != RedisCommand::kUnknown) return has_trait(spec.id, CommandTrait::kDeniedToAll);
  return spec.container == RedisCommand::kAcl || spec.container == RedisCommand::kCluster;
}

Route route_of(const CommandSpec& spec, std::span<const std::string_view> args) {
  const bool reads_streams =
      spec.id == RedisCommand::kXread || spec.id == RedisCommand::kXreadgroup;
  // Such a read blocks only if the option BLOCK precedes STREAMS.
  if (reads_streams && find_stream_options(args).block != 0) return {RouteClass::kConnectionBound};
  return route_of(spec);
}

}  // namespace quorate::wire
