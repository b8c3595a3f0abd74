#include "backends/wire/learned_call.h"

#include <cstdlib>

#include "backends/wire/route_class.h"

namespace quorate::wire {

bool server_may_accept(const CommandLookup& listed, size_t count) {
  if (listed.error != CommandError::kWrongArity) return true;
  const CommandSpec& spec = *listed.spec;
  const RouteClass to = route_of(spec.id).to;
  if (spec.subcommand_count != 0 || to == RouteClass::kLocal) return false;
  if (to == RouteClass::kConnectionBound && !spec.flags.has(CommandFlag::kBlocking)) return false;
  return to == RouteClass::kAnyBackend || count > static_cast<size_t>(std::abs(spec.arity));
}

CommandLookup judge_call(const CommandSpec& described, const CommandLookup& listed,
                         std::span<const std::string_view> args) {
  const CommandSpec* spec = &described;
  const bool is_container =
      listed.spec != nullptr &&
      (listed.spec->subcommand_count != 0 || listed.spec->container != RedisCommand::kUnknown);
  if (described.subcommand_count != 0 && args.size() > 1) {
    spec = find_subcommand(described, args[1]);
    if (spec == nullptr) return {&described, CommandError::kUnknownSubcommand};
  } else if (is_container) {
    return listed;  // Redis 6 describes no subcommands, and its container would accept any word
  }
  return {spec, spec->accepts_count(args.size()) ? CommandError::kNone : CommandError::kWrongArity};
}

CommandSpec with_listed_name(const CommandSpec& accepted, const CommandLookup& listed) {
  CommandSpec spec = accepted;
  if (listed.error == CommandError::kUnknownSubcommand) {
    spec.container = listed.spec->id;
  } else if (listed.spec != nullptr) {
    spec.name = listed.spec->name;
    spec.id = listed.spec->id;
    spec.container = listed.spec->container;
  }
  return spec;
}

}  // namespace quorate::wire
