#include "backends/redis/costly_commands.h"

#include <algorithm>

#include "backends/wire/command_traits.h"
#include "consensus/base/text.h"

namespace quorate::redis {

bool is_costly(wire::RedisCommand command, std::span<const std::string_view> args) {
  constexpr uint64_t kHarmlessDraws = 1000;
  return has_trait(command, wire::CommandTrait::kCostly) || glob_factor(command, args) != 0 ||
         repeated_draws(command, args) > kHarmlessDraws;
}

size_t glob_factor(std::string_view pattern) {
  if (pattern.ends_with('*')) pattern.remove_suffix(1);
  return pattern.size() - std::min(pattern.find_first_of("*["), pattern.size());
}

size_t glob_factor(wire::RedisCommand command, std::span<const std::string_view> args) {
  using enum wire::RedisCommand;
  std::string_view option;
  switch (command) {
    case kScan:
    case kSscan:
    case kHscan:
    case kZscan: option = "MATCH"; break;
    case kCommandList: option = "PATTERN"; break;
    case kFunctionList: option = "LIBRARYNAME"; break;
    default: return 0;
  }
  size_t factor = 0;
  for (size_t i = 2; i + 1 < args.size(); ++i) {
    if (base::equal_ignoring_case(args[i], option))
      factor = std::max(factor, glob_factor(args[i + 1]));
  }
  return factor;
}

uint64_t repeated_draws(wire::RedisCommand command, std::span<const std::string_view> args) {
  using enum wire::RedisCommand;
  const bool draws = command == kSrandmember || command == kHrandfield || command == kZrandmember;
  if (!draws || args.size() < 3 || !args[2].starts_with('-')) return 0;
  return base::parse_integer<uint64_t>(args[2].substr(1)).value_or(0);
}

}  // namespace quorate::redis
