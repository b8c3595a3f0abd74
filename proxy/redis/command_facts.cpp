#include "proxy/redis/command_facts.h"

#include "backends/wire/key_walk.h"
#include "backends/wire/redis_commands.h"

namespace quorate::redis {

namespace {

link::CommandClass class_for_stats(const wire::CommandSpec& spec) {
  using link::CommandClass;
  if (spec.id == wire::RedisCommand::kExec) return CommandClass::kTransaction;
  // SCRIPT and FUNCTION only manage scripts, and have no keys.
  if (spec.categories.has(wire::AclCategory::kScripting) && spec.key_spec_count != 0) {
    return CommandClass::kScript;
  }
  if (spec.flags.has(wire::CommandFlag::kWrite)) return CommandClass::kWrite;
  return spec.flags.has(wire::CommandFlag::kReadonly) ? CommandClass::kRead : CommandClass::kOther;
}

}  // namespace

relay::CommandFacts facts_of_command(std::span<const std::string_view> arguments, uint64_t choice) {
  if (arguments.empty()) return {};
  const wire::CommandLookup lookup = wire::look_up_command(arguments);
  // The first arguments of a large command do not fit its arity.
  if (lookup.error != wire::CommandError::kNone &&
      lookup.error != wire::CommandError::kWrongArity) {
    return {};
  }
  relay::CommandFacts facts{.name = lookup.spec->name,
                            .command_class = class_for_stats(*lookup.spec)};
  const wire::KeyWalk keys(*lookup.spec, arguments);
  if (keys.empty()) return facts;
  facts.key_count = static_cast<uint32_t>(keys.size());
  auto chosen = keys.begin();
  for (uint64_t left = choice % facts.key_count; left > 0; --left) ++chosen;
  facts.key = arguments[(*chosen).index];
  return facts;
}

link::CommandClass guess_command_class(const session::Session& session, uint32_t slot) {
  if (session.last_command >= wire::kRedisCommandCount) return link::CommandClass::kOther;
  const bool is_last = slot + 1 == session.slots.next() && !session.timing.is_held;
  if (!is_last && !session.is_quorum() && !session.has_write_after(slot)) {
    const bool has_written = session.has_written && session.last_write_slot == slot;
    return has_written ? link::CommandClass::kWrite : link::CommandClass::kRead;
  }
  return class_for_stats(wire::redis_command_table()[session.last_command]);
}

}  // namespace quorate::redis
