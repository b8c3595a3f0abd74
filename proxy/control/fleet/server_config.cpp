#include "proxy/control/fleet/server_config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <bit>
#include <set>
#include <utility>
#include <vector>

#include "backends/memcached/own_requests.h"
#include "backends/redis/busy_threshold.h"
#include "backends/redis/info.h"
#include "backends/redis/server_release.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/command_traits.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_tree.h"

namespace quorate::control {

namespace {

constexpr std::string_view kBusySetting = "busy-reply-threshold";
constexpr std::string_view kOutputSetting = "client-output-buffer-limit";

constexpr auto kVisibleSettings = [] {
  using enum VisibleSetting::Source;
  using enum VisibleSetting::Scope;
  return std::to_array<VisibleSetting>({
      {kEventsSetting, kConfigGet, kNoQuorum, "Subscribers get the events of only some keys"},
      {"maxmemory-policy", kInfo, kNoQuorum,
       "When memory is full, keys are evicted or writes fail by different rules"},
      {"maxmemory", kInfo, kNoQuorum, "Only some servers evict keys or refuse writes"},
      {"databases", kConfigGet, kDatabases, "A high database works for only some keys"},
      {"proto-max-bulk-len", kConfigGet, kAllPools, "A large value fits only some servers"},
      {"client-query-buffer-limit", kConfigGet, kAllPools,
       "A large command fits only some servers"},
      {kOutputSetting, kConfigGet, kNoQuorum,
       "Large replies or many messages close the connections of only some servers"},
      {kBusySetting, kConfigGet, kNoQuorum, "A slow script causes BUSY after different times"},
      {"timeout", kConfigGet, kNoQuorum, "An idle WATCH ends after different times"},
      {"modules", kInfo, kNoQuorum, "The commands of a module work for only some keys"},
      {"disabled commands", kCommandInfo, kNoQuorum, "These work at only some servers"},
      {"release", kInfo, kPrimaries,
       "That is normal during an upgrade; until its end, use nothing that only the newer one has"},
      {"item_size_max", kMemcached, kAllPools, "A large item fits only some servers (-I)"},
      {"evictions", kMemcached, kAllPools,
       "When memory is full, some servers evict items, and the others refuse writes (-M)"},
      {"cas_enabled", kMemcached, kAllPools, "cas works for only some keys (-C)"},
      {"flush_enabled", kMemcached, kAllPools, "flush_all empties only some servers (-F)"},
      {"dump_enabled", kMemcached, kAllPools, "Only some servers list their keys (-X)"},
      {"meta commands", kMemcached, kAllPools, "These work for only some keys"},
  });
}();

/// Returns the name by which Redis 6 knows the setting, too.
std::string_view name_in_config_get(const VisibleSetting& setting) {
  return setting.name == kBusySetting ? redis::kBusyThreshold : setting.name;
}

/// Returns the commands of Redis 7.0 that reach a server for a client.
std::vector<std::string_view> forwarded_commands() {
  std::vector<std::string_view> names;
  for (const wire::CommandSpec& spec : wire::redis_command_table()) {
    const wire::RouteClass to = wire::traits_of(spec.id).route.to;
    if (to == wire::RouteClass::kLocal || to == wire::RouteClass::kAdminDenied) continue;
    const std::string_view name = spec.name.substr(0, spec.name.find('|'));
    if (!redis::may_be_renamed(name) && !std::ranges::contains(names, name)) names.push_back(name);
  }
  return names;
}

std::string words_or_none(const auto& words) {
  return words.empty() ? "none" : redis::sanitized(fmt::to_string(fmt::join(words, " ")));
}

/// Returns "Redis 7.0". Patch releases have the same commands.
std::string release_name(const redis::Info& info) {
  for (const char* product : {"Valkey", "Kvrocks", "Dragonfly", "Garnet", "Redis"}) {
    const std::string_view version = info[base::lower(product) + "_version"];
    if (version.empty()) continue;
    return fmt::format(
        "{} {}", product,
        redis::sanitized(version.substr(0, version.find('.', version.find('.') + 1))));
  }
  return {};
}

void take_info(const redis::Info& info, ServerConfig& config) {
  config.release = redis::release_in(info["redis_version"]);
  config.is_replica = info["role"] == "slave";
  // An empty Kvrocks shows no cursor.
  config.cursor_bits = info["kvrocks_version"].empty() ? 0 : 64;
  config.values["release"] = release_name(info);
  if (const std::string_view policy = info["maxmemory_policy"]; !policy.empty())
    config.values["maxmemory-policy"] = redis::sanitized(policy);
  // Servers of different weights have different limits.
  if (!info["maxmemory"].empty())
    config.values["maxmemory"] = info.number("maxmemory") != 0 ? "limited" : "unlimited";
  std::set<std::string_view> modules;
  for (const std::string_view one : info.modules())
    modules.insert(redis::info_attribute(one, "name"));
  // These two are part of a release.
  modules.erase("vectorset");
  modules.erase("lua");
  config.values["modules"] = words_or_none(modules);
}

/// The value has four words for each class of clients.
std::string without_replica_limits(std::string_view value) {
  std::vector<std::string_view> kept;
  while (!value.empty()) {
    std::array<std::string_view, 4> words;
    for (std::string_view& word : words) word = base::cut_at(value, ' ');
    if (words[0] != "slave" && words[0] != "replica")
      kept.insert(kept.end(), words.begin(), words.end());
  }
  return words_or_none(kept);
}

}  // namespace

std::span<const VisibleSetting> visible_settings() { return kVisibleSettings; }

void ServerConfig::note_cursor(std::string_view reply) {
  const wire::RespTree page = wire::tree_of(reply);
  if (page.elements.empty()) return;
  const auto cursor = base::parse_integer<uint64_t>(page.elements[0].text);
  cursor_bits = std::max(cursor_bits, 64 - std::countl_zero(cursor.value_or(UINT64_MAX)));
}

redis::Pipeline RedisConfigReader::on_info(std::string_view reply,
                                           const redis::CommandNames& names) {
  if (redis::is_transient_error(reply)) return {};
  if (wire::is_bulk(reply)) {
    const redis::Info info(reply);
    if (const std::string run_id = redis::sanitized(info["run_id"]); run_id != run_id_) {
      *this = {};
      run_id_ = run_id;
    }
    if (info["redis_version"].empty()) return {};
    take_info(info, config_);
  }
  if (readings_to_skip_ > 0) {
    --readings_to_skip_;
    return {};
  }
  redis::Pipeline commands{.renamed = &names};
  std::vector<std::string_view> words = {"CONFIG", "GET"};
  for (const VisibleSetting& setting : kVisibleSettings) {
    if (setting.source != VisibleSetting::Source::kConfigGet) continue;
    words.push_back(name_in_config_get(setting));
    if (config_.release >= 700) continue;
    // An older server takes only one name.
    commands.add(words);
    words.pop_back();
  }
  if (config_.release >= 700) commands.add(words);
  if (asks_commands_) {
    words = forwarded_commands();
    words.insert(words.begin(), {wire::own_spelling("COMMAND"), "INFO"});
    commands.add(words);
  }
  return commands;
}

void RedisConfigReader::on_replies(std::span<const std::string> replies) {
  if (replies.empty() || std::ranges::any_of(replies, redis::is_transient_error)) return;
  const bool has_commands = std::exchange(asks_commands_, false);
  if (has_commands) take_commands(replies.back());
  take_settings(replies.first(replies.size() - (has_commands ? 1 : 0)));
}

void RedisConfigReader::take_settings(std::span<const std::string> replies) {
  // Each refusal is an error in the server's statistics.
  constexpr int kSkippedAfterRefusal = 19;
  std::vector<wire::RespTree> trees;
  for (const std::string& reply : replies) trees.push_back(wire::tree_of(reply));
  if (std::ranges::all_of(trees, [](const wire::RespTree& one) { return one.is_error(); }))
    readings_to_skip_ = kSkippedAfterRefusal;
  for (const VisibleSetting& setting : kVisibleSettings) {
    if (setting.source != VisibleSetting::Source::kConfigGet) continue;
    config_.values.erase(setting.name);
    for (const wire::RespTree& tree : trees) {
      const wire::RespTree* value = tree.find(name_in_config_get(setting));
      if (value == nullptr) continue;
      const std::string text = redis::sanitized(value->text);
      config_.values[setting.name] =
          setting.name == kOutputSetting ? without_replica_limits(text) : text;
    }
  }
}

void RedisConfigReader::take_commands(std::string_view reply) {
  const std::vector<std::string_view> names = forwarded_commands();
  // A tree of this reply would take a megabyte, which the heap of each asking thread would keep.
  wire::RespCursor found(reply);
  wire::RespElement element;
  if (!found.read(element) || !element.is_array() || element.count != std::ssize(names)) return;
  std::vector<std::string_view> missing;
  for (const std::string_view name : names) {
    if (!wire::RespCursor(found.skip()).read(element)) return;
    if (!element.is_array() || element.count == 0) missing.push_back(name);
  }
  // These names are quorate's own, so the list has a bound, and is not cut.
  config_.values["disabled commands"] =
      missing.empty() ? "none" : fmt::to_string(fmt::join(missing, " "));
}

ServerConfig read_memcached_config(std::string_view stats, std::string_view settings) {
  ServerConfig config;
  for (const VisibleSetting& setting : kVisibleSettings) {
    if (setting.source != VisibleSetting::Source::kMemcached) continue;
    if (const auto value = memcached::stat_text_in(settings, setting.name))
      config.values[setting.name] = redis::sanitized(*value);
  }
  if (const auto version = memcached::stat_text_in(stats, "version")) {
    const auto commands = memcached::command_set_of(*version);
    config.values["meta commands"] = commands == memcached::CommandSet::kMeta ? "yes" : "no";
  }
  return config;
}

}  // namespace quorate::control
