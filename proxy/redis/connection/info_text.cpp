#include "proxy/redis/connection/info_text.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <map>

#include "consensus/base/saturating.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

constexpr auto kSums = std::to_array<std::string_view>({
    "used_memory",
    "used_memory_rss",
    "used_memory_peak",
    "used_memory_overhead",
    "used_memory_startup",
    "used_memory_dataset",
    "used_memory_lua",
    "used_memory_vm_eval",
    "used_memory_vm_functions",
    "used_memory_vm_total",
    "used_memory_scripts",
    "used_memory_scripts_eval",
    "used_memory_functions",
    "maxmemory",
    "allocator_allocated",
    "allocator_active",
    "allocator_resident",
    "mem_clients_normal",
    "mem_clients_slaves",
    "mem_aof_buffer",
    "mem_replication_backlog",
    "lazyfree_pending_objects",
    "lazyfreed_objects",
    "rdb_changes_since_last_save",
    "instantaneous_ops_per_sec",
    "expired_keys",
    "evicted_keys",
    "evicted_clients",
    "keyspace_hits",
    "keyspace_misses",
    "pubsub_channels",
    "pubsub_patterns",
    "pubsubshard_channels",
    "total_forks",
    "tracking_total_keys",
    "tracking_total_items",
    "unexpected_error_replies",
    "total_error_replies",
    "total_reads_processed",
    "total_writes_processed",
    "active_defrag_hits",
    "active_defrag_misses",
});
/// The fields for which the highest value of all servers counts.
constexpr auto kMaxima = std::to_array<std::string_view>({
    "loading",
    "async_loading",
    "rdb_bgsave_in_progress",
    "aof_rewrite_in_progress",
    "aof_rewrite_scheduled",
    "mem_not_counted_for_evict",
    "active_defrag_running",
    "tracking_total_prefixes",
});
/// Sections whose lines differ from server to server.
constexpr auto kOpenSections =
    std::to_array<std::string_view>({"Keyspace", "Commandstats", "Errorstats", "Latencystats"});

template <size_t kCount>
bool is_one_of(const std::array<std::string_view, kCount>& words, std::string_view word) {
  return std::ranges::find(words, word) != words.end();
}

std::string human(uint64_t bytes) {
  constexpr std::string_view kUnits = "BKMGTP";
  double value = static_cast<double>(bytes);
  size_t unit = 0;
  while (value >= 1024 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  char text[32];
  std::snprintf(text, sizeof text, unit == 0 ? "%.0f%c" : "%.2f%c", value, kUnits[unit]);
  return text;
}

/// Returns the merge of two values like "keys=3,expires=1,avg_ttl=9". Counts are added, and two
/// averages get equal weight.
std::string merged_fields(std::string_view one, std::string_view other) {
  std::string merged;
  while (!one.empty()) {
    const std::string_view a = base::cut_at(one, ',');
    const std::string_view b = base::cut_at(other, ',');
    const size_t equals = a.find('=');
    if (!merged.empty()) merged.push_back(',');
    const auto number_of = [](std::string_view text) {
      return base::parse_integer<int64_t>(text).value_or(-1);  // no valid value is negative
    };
    const std::string_view label = equals == std::string_view::npos ? a : a.substr(0, equals + 1);
    const int64_t first = number_of(a.substr(label.size()));
    const int64_t second = b.starts_with(label) ? number_of(b.substr(label.size())) : -1;
    if (first < 0 || second < 0) {
      merged.append(a);
    } else {
      const bool is_average = a.starts_with("avg_") && first != 0 && second != 0;
      merged.append(label).append(
          std::to_string(base::saturating_add(first, second) / (is_average ? 2 : 1)));
    }
  }
  return merged;
}

/// Adds another server's value of the line `name` to `ours`.
void merge_value(std::string_view name, bool has_fields, std::string_view theirs,
                 std::string& ours) {
  // No real value is this long. A server could repeat the name to make the proxy parse it often.
  constexpr size_t kLongestStats = 256;
  if (ours.size() > kLongestStats) return;
  if (has_fields) {
    ours = merged_fields(ours, theirs);
    return;
  }
  const auto a = base::parse_integer<uint64_t>(ours);
  const auto b = base::parse_integer<uint64_t>(theirs);
  if (!a || !b) return;
  if (is_one_of(kSums, name)) ours = std::to_string(*a + *b);
  if (is_one_of(kMaxima, name)) ours = std::to_string(std::max(*a, *b));
}

}  // namespace

InfoText InfoText::parse(std::string_view text) {
  InfoText info;
  while (!text.empty()) {
    const size_t end = text.find("\r\n");
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 2);
    if (line.starts_with("# ")) {
      info.sections_.push_back({std::string(line.substr(2)), {}});
    } else if (const size_t colon = line.find(':'); colon != std::string_view::npos) {
      if (info.sections_.empty()) continue;
      info.sections_.back().lines.emplace_back(line.substr(0, colon), line.substr(colon + 1));
    }
  }
  return info;
}

std::string* InfoText::find(std::string_view name) {
  for (Section& section : sections_) {
    for (auto& [line_name, value] : section.lines) {
      if (line_name == name) return &value;
    }
  }
  return nullptr;
}

void InfoText::set(std::string_view name, std::string_view value) {
  if (std::string* line = find(name)) *line = value;
}

void InfoText::put(std::string_view section, std::string_view name, std::string_view value) {
  if (std::string* line = find(name)) {
    *line = value;
    return;
  }
  const auto target = std::ranges::find(sections_, section, &Section::name);
  if (target != sections_.end()) target->lines.emplace_back(name, value);
}

void InfoText::remove(std::string_view name) {
  for (Section& section : sections_) {
    std::erase_if(section.lines, [name](const auto& line) { return line.first == name; });
  }
}

void InfoText::remove_numbered(std::string_view name) {
  for (Section& section : sections_) {
    std::erase_if(section.lines, [name](const auto& line) {
      const std::string_view label = line.first;
      return label.starts_with(name) && base::parse_integer<int>(label.substr(name.size()));
    });
  }
}

void InfoText::merge(std::span<const std::string_view> others) {
  if (others.empty()) return;
  // Clients decide how many lines Errorstats has, so lines are found through an index.
  std::map<std::string_view, Section*> sections;
  std::map<std::string, std::pair<Section*, size_t>> lines;
  for (Section& ours : sections_) {
    sections.try_emplace(ours.name, &ours);
    for (size_t i = 0; i < ours.lines.size(); ++i) lines.try_emplace(ours.lines[i].first, &ours, i);
  }
  for (const std::string_view text : others) {
    const InfoText other = parse(text);
    for (const Section& theirs : other.sections_) {
      const bool is_open = is_one_of(kOpenSections, theirs.name);
      const auto ours = sections.find(theirs.name);
      for (const auto& [name, value] : theirs.lines) {
        if (const auto line = lines.find(name); line != lines.end()) {
          const auto [owner, index] = line->second;
          merge_value(name, is_open, value, owner->lines[index].second);
        } else if (is_open && ours != sections.end()) {
          lines.try_emplace(name, ours->second, ours->second->lines.size());
          ours->second->lines.emplace_back(name, value);
        }
      }
    }
  }
  for (const std::string_view name :
       {"used_memory", "used_memory_rss", "used_memory_peak", "maxmemory", "used_memory_scripts"}) {
    const std::string* bytes = find(name);
    const auto count = bytes != nullptr ? base::parse_integer<uint64_t>(*bytes) : std::nullopt;
    if (count) set(std::string(name) + "_human", human(*count));
  }
}

std::string InfoText::render() const {
  std::string text;
  for (const Section& section : sections_) {
    if (!text.empty()) text.append("\r\n");
    text.append("# ").append(section.name).append("\r\n");
    for (const auto& [name, value] : section.lines) {
      text.append(name).append(":").append(value).append("\r\n");
    }
  }
  return text;
}

}  // namespace quorate::redis
