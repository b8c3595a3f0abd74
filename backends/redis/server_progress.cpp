#include "backends/redis/server_progress.h"

#include <algorithm>
#include <optional>

#include "backends/wire/redis_commands.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

constexpr uint64_t kLargestNumber = uint64_t{1} << 56;
constexpr size_t kLongestInfoId = 64;

uint64_t figure_of(std::string_view text) {
  return std::min(base::parse_integer<uint64_t>(text).value_or(0), kLargestNumber);
}

/// Returns 12 for the name "calls=" in "calls=12,usec=7". The first match counts.
uint64_t figure_named(std::string_view list, std::string_view name) {
  const size_t at = list.find(name);
  if (at == std::string_view::npos) return 0;
  list.remove_prefix(at + name.size());
  return figure_of(list.substr(0, list.find(',')));
}

/// `name` is "set" or "xgroup|create".
bool may_be_write(std::string_view name) {
  const size_t bar = name.find('|');
  const wire::CommandSpec* spec = wire::find_command(name.substr(0, bar));
  if (spec == nullptr) return true;
  if (bar != std::string_view::npos) spec = wire::find_subcommand(*spec, name.substr(bar + 1));
  return spec != nullptr && spec->flags.has(wire::CommandFlag::kWrite);
}

void take_info_line(ServerProgress& progress, std::string_view name, std::string_view value) {
  constexpr std::string_view kCalls = "cmdstat_";
  const std::string_view id = value.substr(0, kLongestInfoId);
  if (name == "run_id") progress.run_id = id;
  if (name == "role") progress.is_primary = value == "master";
  if (name == "loading") progress.is_loading = value == "1";
  if (name == "master_replid") progress.stream = id;
  if (name == "master_repl_offset") progress.offset = figure_of(value);
  if (name == "master_replid2") progress.former_stream = id;
  if (name == "second_repl_offset") progress.former_end = figure_of(value);
  if (name == "repl_backlog_first_byte_offset") progress.backlog_begin = figure_of(value);
  if (name == "repl_backlog_size") progress.backlog_size = figure_of(value);
  if (name == "used_memory_dataset") progress.data_bytes = figure_of(value);
  if (name.starts_with("db") && value.starts_with("keys=")) {
    progress.keys = std::min(progress.keys + figure_named(value, "keys="), kLargestNumber);
  }
  if (name.starts_with(kCalls) && may_be_write(name.substr(kCalls.size()))) {
    const uint64_t calls = figure_named(value, "calls=");
    const uint64_t failed = std::min(calls, figure_named(value, "failed_calls="));
    progress.writes = std::min(progress.writes + calls - failed, kLargestNumber);
  }
}

}  // namespace

ServerProgress read_progress(std::string_view info) {
  ServerProgress progress;
  bool appends = false;
  std::optional<uint64_t> loaded;
  while (!info.empty()) {
    const std::string_view line = info.substr(0, info.find("\r\n"));
    info.remove_prefix(std::min(info.size(), line.size() + 2));
    const size_t colon = line.find(':');
    if (colon == std::string_view::npos) continue;
    const std::string_view name = line.substr(0, colon);
    const std::string_view value = line.substr(colon + 1);
    take_info_line(progress, name, value);
    if (name == "aof_enabled") appends = value == "1";
    if (name == "rdb_last_load_keys_loaded") loaded = figure_of(value);
  }
  progress.loaded_keys = loaded && !appends ? *loaded : progress.keys;
  if (progress.former_end == 0) progress.former_stream.clear();
  return progress;
}

}  // namespace quorate::redis
