#include "proxy/control/shards/cache_command.h"

#include "proxy/control/mutation.h"
#include "proxy/memcached/shards/marks.h"

namespace quorate::control {

size_t append_data_question(std::string& out, memcached::CommandSet command_set) {
  memcached::append_stats(out, command_set);
  memcached::append_get(out, command_set, memcached::kOriginMark);
  return 2;
}

CacheData read_data(std::span<const std::string> replies) {
  return {cluster::parse_mark(memcached::value_in(replies[1]).value_or(""))
              .value_or(cluster::DataMark()),
          memcached::stat_in(replies[0], "curr_items").value_or(0)};
}

base::Result<CacheCommand, CacheResult> command_for(const cluster::ClusterMap& map,
                                                    const cluster::Backend& backend,
                                                    const CacheData& data, CacheCommand command) {
  if (is_foreign(map, backend, data.mark.origin, data.items) &&
      !mutated(ControlMutation::kFlushForeignCache)) {
    return base::Failure{
        CacheResult{.failure = refusal_of_foreign(map, backend, data.mark, data.items, ""),
                    .foreign = data.mark}};
  }
  const cluster::DataMark own{.origin = origin_of(map, backend)};
  if (command.flushes || data.mark != own) command.mark = to_text(own);
  return command;
}

size_t append_command(std::string& out, memcached::CommandSet command_set,
                      const CacheCommand& command) {
  memcached::append_stats(out, command_set);
  if (command.flushes) memcached::append_flush(out, command_set, 0);
  if (command.term_mark != 0) {
    memcached::append_set(out, command_set, memcached::kTermMark, std::to_string(command.term_mark),
                          memcached::kMarkSeconds);
  } else {
    memcached::append_delete(out, command_set, memcached::kTermMark);
  }
  if (command.view != 0)
    memcached::append_set(out, command_set, memcached::kViewMark, std::to_string(command.view),
                          memcached::kMarkSeconds);
  if (!command.mark.empty())
    memcached::append_set(out, command_set, memcached::kOriginMark, command.mark, 0);
  for (const cluster::BackendSerial replica : command.reports) {
    memcached::append_get(out, command_set, memcached::report_mark(replica));
  }
  return 2 + (command.flushes ? 1 : 0) + (command.view != 0 ? 1 : 0) +
         (command.mark.empty() ? 0 : 1) + command.reports.size();
}

CacheResult read_result(const CacheCommand& command, std::span<const std::string> replies) {
  CacheResult result{.run_id = memcached::process_in(replies[0])};
  if (result.run_id.empty()) return {.failure = "shows no pid, time or uptime in its stats"};
  if (command.flushes && !memcached::is_done(replies[1])) {
    return {.failure = "refuses flush_all: start it without -F"};
  }
  // A full server with -M may refuse to store a mark. That only stops the copies.
  if (command.term_mark == 0 && !memcached::is_done(replies[command.flushes ? 2 : 1])) {
    return {.failure = "refuses delete"};
  }
  for (const std::string& reply : replies.last(command.reports.size())) {
    result.reports.emplace_back(memcached::value_in(reply).value_or(""));
  }
  return result;
}

}  // namespace quorate::control
