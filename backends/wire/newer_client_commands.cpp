#include "backends/wire/newer_client_commands.h"

#include <array>

#include "consensus/base/text.h"

namespace quorate::wire {
namespace {

constexpr CommandSpec newer_client_spec(std::string_view name, int32_t arity) {
  return {.name = name,
          .flags = FlagSet<CommandFlag>::of_words("noscript loading stale"),
          .categories = FlagSet<AclCategory>::of_words("slow connection"),
          .arity = arity,
          .id = RedisCommand::kClient,
          .container = RedisCommand::kClient};
}

// In the order of NewerClientCommand.
constexpr std::array<CommandSpec, kNewerClientCommandCount> kNewerClientSpecs{
    newer_client_spec("client|setinfo", 4), newer_client_spec("client|no-touch", 3),
    newer_client_spec("client|capa", -3), newer_client_spec("client|import-source", 3)};

}  // namespace

const CommandSpec& spec_of(NewerClientCommand command) {
  return kNewerClientSpecs[static_cast<size_t>(command)];
}

std::optional<NewerClientCommand> find_newer_client_command(std::string_view name) {
  for (const CommandSpec& spec : kNewerClientSpecs) {
    if (base::equal_ignoring_case(name, spec.name.substr(spec.name.find('|') + 1))) {
      return as_newer_client_command(spec);
    }
  }
  return std::nullopt;
}

std::optional<NewerClientCommand> as_newer_client_command(const CommandSpec& spec) {
  for (size_t i = 0; i < kNewerClientSpecs.size(); ++i) {
    if (&spec == &kNewerClientSpecs[i]) return static_cast<NewerClientCommand>(i);
  }
  return std::nullopt;
}

}  // namespace quorate::wire
