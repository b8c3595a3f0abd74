#include "proxy/redis/slowlog/slowlog_commands.h"

#include <chrono>
#include <string_view>
#include <vector>

#include "backends/link/pool_limits.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

constexpr const char* kSlowerThanSetting = "slowlog-log-slower-than";
constexpr const char* kMaxLenSetting = "slowlog-max-len";

constexpr std::string_view kSlowlogHelpLines[] = {
    "SLOWLOG <subcommand> [<arg> ...]. This is the log of one proxy. Subcommands are:",
    "GET [<count>]",
    "    Return the newest <count> entries (default: 10, -1 means all). An entry has an id, a",
    "    timestamp, the duration in microseconds, the arguments, the client's address and name.",
    "    The last argument tells where the time went: queue, server and replica ack.",
    "LEN",
    "    Return the number of entries.",
    "RESET",
    "    Delete all entries.",
    "HELP",
    "    Print this help."};

int64_t in_microseconds(base::Duration time) { return time / std::chrono::microseconds(1); }

bool may_see_arguments(const Session& reader, const relay::SlowCommand& entry) {
  const wire::AclUser* user = reader.user.get();
  return user == nullptr || user->name == entry.user ||
         (user->reads_all_keys() && user->allows_channel("*", true));
}

std::string details_of_entry(const relay::SlowCommand& entry, const std::string& proxy) {
  std::string text = "(queue_us=";
  text.append(std::to_string(in_microseconds(entry.queue)));
  text.append(" server_us=").append(std::to_string(in_microseconds(entry.server)));
  text.append(" replica_ack_us=").append(std::to_string(in_microseconds(entry.replica_ack)));
  if (!entry.backend.empty()) text.append(" backend=").append(entry.backend);
  if (entry.failure)
    text.append(" error=").append(link::kFailureNames[static_cast<size_t>(*entry.failure)]);
  if (!proxy.empty()) text.append(" proxy=").append(proxy);
  return text.append(")");
}

void append_slow_command(std::string& out, const relay::SlowCommand& entry, bool with_arguments,
                         const std::string& proxy) {
  const relay::CommandText& text = entry.text;
  std::vector<std::string> words = text.name;
  if (with_arguments) words.insert(words.end(), text.arguments.begin(), text.arguments.end());
  if (const size_t more = text.name.size() + text.argument_count - words.size(); more != 0)
    words.emplace_back("... (").append(std::to_string(more)).append(" more arguments)");
  words.push_back(details_of_entry(entry, proxy));

  wire::append_array(out, 6);
  wire::append_integer(out, static_cast<int64_t>(entry.id));
  wire::append_integer(out, entry.time / std::chrono::seconds(1));
  wire::append_integer(out, in_microseconds(entry.duration()));
  wire::append_bulks(out, words);
  wire::append_bulk(out, entry.client_address);
  wire::append_bulk(out, entry.client_name);
}

void run_slowlog_get(const relay::ProcessFacts& facts, const Command& command, std::string& out) {
  const Arguments arguments = command.arguments;
  if (arguments.size() > 3) {
    return wire::append_error(
        out, "ERR unknown subcommand or wrong number of arguments for 'GET'. Try SLOWLOG HELP.");
  }
  const auto count = base::parse_integer<int64_t>(arguments.size() == 3 ? arguments[2] : "10");
  if (!count || *count < -1)
    return wire::append_error(out, "ERR count should be greater than or equal to -1");
  const auto entries = facts.slow_log.latest(command.session.listener_pool,
                                             *count == -1 ? SIZE_MAX : static_cast<size_t>(*count));
  const auto group = facts.group.load();
  wire::append_array(out, entries.size());
  for (const auto& entry : entries)
    append_slow_command(out, *entry, may_see_arguments(command.session, *entry), group->member);
}

std::string slowlog_range_error(const char* setting, int64_t least, int64_t most) {
  return std::string("-ERR CONFIG SET failed (possibly related to argument '") + setting +
         "') - argument must be between " + std::to_string(least) + " and " + std::to_string(most) +
         " inclusive\r\n";
}

}  // namespace

void run_slowlog(relay::ProcessFacts& facts, const Command& command, std::string& out) {
  const cluster::PoolId pool = command.session.listener_pool;
  switch (command.spec.id) {
    case wire::RedisCommand::kSlowlogGet: return run_slowlog_get(facts, command, out);
    case wire::RedisCommand::kSlowlogLen:
      return wire::append_integer(out, static_cast<int64_t>(facts.slow_log.length(pool)));
    case wire::RedisCommand::kSlowlogReset:
      facts.slow_log.reset(pool);
      return wire::append_simple(out, "OK");
    default:
      wire::append_array(out, std::size(kSlowlogHelpLines));
      for (const std::string_view line : kSlowlogHelpLines) wire::append_simple(out, line);
  }
}

std::optional<std::string> configure_slowlog(relay::SlowLog& log, const Command& command) {
  const Arguments arguments = command.arguments;
  relay::SlowLog::Settings settings = log.settings(command.session.listener_pool);
  size_t own = 0;
  for (size_t i = 2; i + 1 < arguments.size(); i += 2) {
    const int64_t value = base::parse_integer<int64_t>(arguments[i + 1]).value_or(INT64_MIN);
    if (base::equal_ignoring_case(arguments[i], kSlowerThanSetting)) {
      const int64_t most = in_microseconds(base::Duration::max());
      if (value < -1 || value > most) return slowlog_range_error(kSlowerThanSetting, -1, most);
      settings.threshold = std::chrono::microseconds(value);
      ++own;
    } else if (base::equal_ignoring_case(arguments[i], kMaxLenSetting)) {
      if (value < 0 || value > link::kLongestSlowLog)
        return slowlog_range_error(kMaxLenSetting, 0, link::kLongestSlowLog);
      settings.max_length = static_cast<uint32_t>(value);
      ++own;
    }
  }
  if (own == 0) return std::nullopt;
  if (arguments.size() != 2 + 2 * own)
    return "-ERR the slow log belongs to the proxy: set the servers' settings separately\r\n";
  log.set(command.session.listener_pool, settings);
  return "+OK\r\n";
}

OwnSettings slowlog_settings(const relay::SlowLog& log, cluster::PoolId pool) {
  const relay::SlowLog::Settings settings = log.settings(pool);
  return {{kSlowerThanSetting, std::to_string(in_microseconds(settings.threshold))},
          {kMaxLenSetting, std::to_string(settings.max_length)}};
}

}  // namespace quorate::redis
