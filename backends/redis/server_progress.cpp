#include "backends/redis/server_progress.h"

#include <algorithm>
#include <array>

#include "backends/redis/info.h"
#include "backends/wire/redis_commands.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

constexpr size_t kLongestInfoId = 64;
/// What exporters send to every server, and the table of commands lacks.
constexpr auto kMonitoringCommands =
    std::to_array<std::string_view>({"commandlog", "ft._list", "ft.info"});

/// `name` is "set" or "xgroup|create".
bool may_be_write(std::string_view name) {
  const size_t bar = name.find('|');
  const wire::CommandSpec* spec = wire::find_command(name.substr(0, bar));
  if (spec == nullptr) {
    return std::ranges::none_of(kMonitoringCommands, [&](std::string_view one) {
      return base::equal_ignoring_case(one, name.substr(0, bar));
    });
  }
  if (bar != std::string_view::npos) spec = wire::find_subcommand(*spec, name.substr(bar + 1));
  return spec != nullptr && spec->flags.has(wire::CommandFlag::kWrite);
}

/// `statistics` is a value of INFO commandstats.
uint64_t successful_calls(std::string_view statistics) {
  const uint64_t calls = info_number(info_attribute(statistics, "calls"));
  return calls - std::min(calls, info_number(info_attribute(statistics, "failed_calls")));
}

/// Returns the number of write commands that have succeeded.
uint64_t writes_in(const Info& info) {
  constexpr std::string_view kCalls = "cmdstat_";
  uint64_t writes = 0;
  for (const auto& [name, value] : info.fields()) {
    if (!name.starts_with(kCalls) || !may_be_write(name.substr(kCalls.size()))) continue;
    writes = std::min(writes + successful_calls(value), kMaxInfoNumber);
  }
  return writes;
}

}  // namespace

ServerProgress read_progress(std::string_view info) {
  const Info fields(info);
  const auto id = [&fields](const char* name) { return fields[name].substr(0, kLongestInfoId); };
  ServerProgress progress;
  progress.run_id = id("run_id");
  progress.is_primary = fields["role"] == "master";
  progress.is_loading = fields["loading"] == "1";
  progress.stream = id("master_replid");
  progress.offset = fields.number("master_repl_offset");
  progress.former_end = fields.number("second_repl_offset");
  if (progress.former_end != 0) progress.former_stream = id("master_replid2");
  progress.backlog_begin = fields.number("repl_backlog_first_byte_offset");
  progress.backlog_size = fields.number("repl_backlog_size");
  progress.data_bytes = fields.number("used_memory_dataset");
  progress.keys = fields.keys();
  progress.writes = writes_in(fields);
  progress.rewrites = successful_calls(fields["cmdstat_config|rewrite"]);
  progress.appends = fields["aof_enabled"] == "1";
  const std::string_view loaded = fields["rdb_last_load_keys_loaded"];
  progress.loaded_keys = loaded.empty() || progress.appends ? progress.keys : info_number(loaded);
  progress.is_writing_files =
      fields["rdb_bgsave_in_progress"] == "1" || fields["aof_rewrite_in_progress"] == "1" ||
      fields["aof_rewrite_scheduled"] == "1" || fields["aof_last_write_status"] == "err" ||
      fields.number("aof_pending_bio_fsync") != 0;
  progress.last_save = fields.number("rdb_last_save_time");
  return progress;
}

}  // namespace quorate::redis
