#include "proxy/control/fleet/server_differences.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "consensus/base/format.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

/// Returns the flags of a value of kEventsSetting, or none if it sends nothing.
std::set<char> events_in(std::string_view value) {
  constexpr std::string_view kClassesOfA = "g$lshzxetd";
  std::set<char> flags(value.begin(), value.end());
  if (flags.erase('A') != 0) flags.insert(kClassesOfA.begin(), kClassesOfA.end());
  const size_t channels = flags.count('K') + flags.count('E');
  if (channels == 0 || channels == flags.size()) flags.clear();
  return flags;
}

const std::string* told_value(const ComparedServer& server, std::string_view name) {
  const auto found = server.config.values.find(name);
  return found != server.config.values.end() ? &found->second : nullptr;
}

bool can_be_noticed(const VisibleSetting& setting, std::span<const ComparedServer> servers,
                    cluster::Protocol protocol, cluster::Consistency consistency) {
  using enum VisibleSetting::Source;
  using enum VisibleSetting::Scope;
  if ((setting.source == kMemcached) != (protocol == cluster::Protocol::kMemcached)) return false;
  if (is_quorum(consistency)) return setting.scope == kAllPools;
  if (setting.scope == kDatabases) return !std::ranges::all_of(servers, &ComparedServer::has_db);
  if (setting.source != kCommandInfo) return true;
  // A release before 7.0 lacks commands that nobody has disabled.
  std::set<uint32_t> releases;
  for (const ComparedServer& one : servers) {
    if (one.config.release != 0) releases.insert(std::min<uint32_t>(one.config.release, 700));
  }
  return releases.size() < 2;
}

/// The servers that have one value.
struct ValueGroup {
  std::string value;
  std::vector<std::string> addresses{};
};

std::string difference_text(const VisibleSetting& setting, std::vector<ValueGroup> groups) {
  constexpr size_t kMaxValues = 4;
  // The rare values are the likely mistakes.
  std::ranges::stable_sort(groups, {}, [](const ValueGroup& one) { return one.addresses.size(); });
  std::vector<std::string> parts;
  for (const ValueGroup& one : std::span(groups).first(std::min(groups.size(), kMaxValues)))
    parts.push_back(fmt::format("\"{}\" at {}", one.value, listed(one.addresses)));
  if (groups.size() > kMaxValues)
    parts.push_back(base::counted(groups.size() - kMaxValues, "more value"));
  return fmt::format("the servers differ in {}: {}. {}", setting.name, fmt::join(parts, "; "),
                     setting.effect);
}

/// Returns the number of bits that a server's cursor may have.
int usable_cursor_bits(const config::Settings& settings, const config::PoolSettings& pool,
                       size_t servers, bool migrates) {
  const auto shares_keys = [&pool](const config::PoolSettings& one) {
    return std::ranges::any_of(one.prefix_rules(), [&](const cluster::PrefixRule& rule) {
      return !rule.pool.empty() && (one.name == pool.name || rule.pool == pool.name);
    });
  };
  if (std::ranges::any_of(settings.pools, shares_keys)) return 32;
  if (pool.has_shards() || migrates) return 33;
  return servers > 1 || pool.discovery == config::Discovery::kSentinel ? 43 : 64;
}

std::optional<std::string> refusal_for_events(std::span<const ComparedServer> servers,
                                              cluster::Consistency consistency) {
  if (is_quorum(consistency)) return std::nullopt;
  for (const ComparedServer& server : servers) {
    const std::string* own = told_value(server, kEventsSetting);
    if (!server.is_new || own == nullptr) continue;
    const ComparedServer* model = nullptr;
    bool has_enough = false;
    for (const ComparedServer& other : servers) {
      const std::string* wanted = told_value(other, kEventsSetting);
      if (other.is_new || other.config.is_replica || wanted == nullptr) continue;
      has_enough = has_enough || std::ranges::includes(events_in(*own), events_in(*wanted));
      model = &other;
    }
    if (model == nullptr || has_enough) continue;
    return fmt::format(
        "{} has {} \"{}\", and {} has \"{}\". Subscribers would miss events, so set the second "
        "value at {}",
        server.address, kEventsSetting, *own, model->address, *told_value(*model, kEventsSetting),
        server.address);
  }
  return std::nullopt;
}

std::optional<std::string> warning_of_cursors(std::span<const ComparedServer> servers,
                                              const config::Settings& settings,
                                              const config::PoolSettings& pool, bool migrates) {
  const int usable = usable_cursor_bits(settings, pool, servers.size(), migrates);
  std::vector<std::string> addresses;
  for (const ComparedServer& one : servers) {
    if (one.config.cursor_bits > usable) addresses.push_back(one.address);
  }
  if (addresses.empty()) return std::nullopt;
  return fmt::format(
      "SCAN will not work: the cursors of {} have more than {} bits, and the proxy needs the "
      "others. Clients get an error; scan each server directly",
      listed(addresses), usable);
}

}  // namespace

ServerDifferences compare_servers(std::span<const ComparedServer> servers,
                                  cluster::Protocol protocol, cluster::Consistency consistency) {
  ServerDifferences found;
  if (servers.size() < 2) return found;
  std::set<std::string> unknown_servers;
  std::vector<std::string> unknown_settings;
  for (const VisibleSetting& setting : visible_settings()) {
    if (!can_be_noticed(setting, servers, protocol, consistency)) continue;
    std::vector<ValueGroup> groups;
    bool is_unknown = false;
    for (const ComparedServer& server : servers) {
      if (setting.scope == VisibleSetting::Scope::kPrimaries && server.config.is_replica) continue;
      const std::string* value = told_value(server, setting.name);
      if (value == nullptr) {
        is_unknown = true;
        unknown_servers.insert(server.address);
        continue;
      }
      auto group = std::ranges::find_if(groups, [&](const ValueGroup& one) {
        return one.value == *value ||
               (setting.name == kEventsSetting && events_in(one.value) == events_in(*value));
      });
      if (group == groups.end()) group = groups.insert(group, ValueGroup{*value});
      group->addresses.push_back(server.address);
    }
    if (is_unknown) unknown_settings.emplace_back(setting.name);
    if (groups.size() > 1) found.lines.push_back(difference_text(setting, std::move(groups)));
  }
  if (unknown_settings.empty()) return found;
  found.unknown = fmt::format(
      "it is unknown whether the servers differ in {}: {} gets no such values from {}",
      listed(unknown_settings),
      protocol == cluster::Protocol::kRedis ? "CONFIG GET, INFO or COMMAND" : "`stats settings`",
      listed({unknown_servers.begin(), unknown_servers.end()}));
  return found;
}

ServersVerdict judge_servers(std::span<const ComparedServer> servers,
                             const config::Settings& settings, const config::PoolSettings& pool,
                             bool migrates) {
  ServerDifferences found = compare_servers(servers, pool.protocol, pool.consistency);
  ServersVerdict verdict{.warnings = std::move(found.lines)};
  if (auto warning = warning_of_cursors(servers, settings, pool, migrates))
    verdict.warnings.push_back(std::move(*warning));
  if (!found.unknown.empty()) verdict.warnings.push_back(std::move(found.unknown));
  if (auto refusal = refusal_for_events(servers, pool.consistency)) {
    verdict.refusal = std::move(*refusal);
    // The first line is about the events.
    for (const std::string& line : std::span(verdict.warnings).subspan(1))
      verdict.refusal += ". Also, " + line;
  }
  return verdict;
}

}  // namespace quorate::control
