#include "proxy/control/migration/server_activity.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "consensus/base/text.h"

namespace quorate::control {

ServerActivity::Changes ServerActivity::look(const redis::Info& info) {
  constexpr std::string_view kPrefix = "cmdstat_";
  constexpr auto kResets =
      std::to_array<std::string_view>({"flushall", "flushdb", "swapdb", "config|resetstat"});
  // Any other command of streams counts, because each release of Redis brings new ones.
  constexpr auto kKnownOfStreams = std::to_array<std::string_view>(
      {"xadd", "xdel", "xtrim", "xlen", "xrange", "xrevrange", "xread", "xinfo", "xpending"});
  constexpr auto kOfGroups = std::to_array<std::string_view>(
      {"xreadgroup", "xack", "xclaim", "xautoclaim", "xgroup|createconsumer", "xgroup|delconsumer",
       "xgroup|setid"});
  constexpr auto kFunctionReads = std::to_array<std::string_view>({"list", "dump", "stats"});
  Counters now{.commands = info.number("total_commands_processed"),
               .evictions = info.number("evicted_keys")};
  for (const auto& [field, value] : info.fields()) {
    if (!field.starts_with(kPrefix)) continue;
    const std::string_view name = field.substr(kPrefix.size());
    std::string_view subcommand = name;
    const std::string_view command = base::cut_at(subcommand, '|');
    const std::string_view calls = redis::info_attribute(value, "calls");
    std::string* counter = nullptr;
    if (std::ranges::contains(kResets, name)) counter = &now.resets;
    if (command.starts_with('x') && !std::ranges::contains(kKnownOfStreams, command))
      counter = std::ranges::contains(kOfGroups, name) ? &now.groups : &now.streams;
    if (command == "function" && !std::ranges::contains(kFunctionReads, subcommand))
      counter = &now.functions;
    if (counter != nullptr && calls != "0") counter->append(name).append(calls);
  }
  const std::optional<Counters> last = std::exchange(last_, now);
  if (!last) return {};
  const bool is_reset = now.resets != last->resets || now.commands < last->commands;
  return {.reset = is_reset ? "has run FLUSHALL, FLUSHDB, SWAPDB or CONFIG RESETSTAT" : "",
          .has_evicted = now.evictions > last->evictions,
          .groups = now.groups != last->groups,
          .streams = now.streams != last->streams,
          .functions = now.functions != last->functions};
}

}  // namespace quorate::control
