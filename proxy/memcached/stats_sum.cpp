#include "proxy/memcached/stats_sum.h"

#include <algorithm>

#include "backends/wire/memcached/memcached_binary.h"
#include "consensus/base/text.h"

namespace quorate::memcached {

namespace {

// Values whose sum has no meaning. A name such as "items:3:age" is matched by its last word.
constexpr auto kNotAdded = std::to_array<std::string_view>(
    {"pid", "uptime", "time", "version", "libevent", "pointer_size", "hash_power_level",
     "accepting_conns", "chunk_size", "chunks_per_page", "age", "age_hot", "age_warm", "age_cold",
     "evicted_time", "max_connections"});

bool is_added(std::string_view name) {
  const size_t colon = name.rfind(':');
  const std::string_view word = colon == std::string_view::npos ? name : name.substr(colon + 1);
  return std::ranges::find(kNotAdded, word) == kNotAdded.end();
}

/// Returns the microseconds of "12.000345", the form of rusage_user and rusage_system; 0 for any
/// other text.
uint64_t microseconds_in(std::string_view text) {
  const size_t point = text.find('.');
  if (point == std::string_view::npos || text.size() - point != 7) return 0;
  const auto whole = base::parse_integer<uint32_t>(text.substr(0, point));
  const auto rest = base::parse_integer<uint32_t>(text.substr(point + 1));
  return whole && rest ? uint64_t{*whole} * 1'000'000 + *rest : 0;
}

std::string add_seconds(std::string_view a, std::string_view b) {
  const uint64_t sum = microseconds_in(a) + microseconds_in(b);
  const std::string rest = std::to_string(sum % 1'000'000);
  return std::to_string(sum / 1'000'000) + "." + std::string(6 - rest.size(), '0') + rest;
}

}  // namespace

void StatsSum::add(std::string_view name, std::string_view value) {
  const auto [place, is_new] = places_.try_emplace(std::string(name), lines_.size());
  if (is_new) {
    lines_.push_back({std::string(name), std::string(value)});
    return;
  }
  if (!adds_up_ || !is_added(name)) return;
  std::string& sum = lines_[place->second].value;
  if (name.starts_with("rusage_")) {
    sum = add_seconds(sum, value);
    return;
  }
  const auto so_far = base::parse_integer<uint64_t>(sum);
  const auto more = base::parse_integer<uint64_t>(value);
  if (so_far && more) sum = std::to_string(*so_far + *more);
}

bool PrefixSum::add(std::string_view line) {
  if (!line.starts_with("PREFIX ")) return false;
  line.remove_prefix(7);
  std::array<uint64_t, kCounts.size()> counts{};
  for (size_t i = kCounts.size(); i-- > 0;) {  // backwards, because the prefix may hold any text
    const size_t at = line.rfind(kCounts[i]);
    if (at == std::string_view::npos) return false;
    const auto count = base::parse_integer<uint64_t>(line.substr(at + kCounts[i].size()));
    if (!count) return false;
    counts[i] = *count;
    line = line.substr(0, at);
  }
  const auto [place, is_new] = places_.try_emplace(std::string(line), prefixes_.size());
  if (is_new) prefixes_.push_back({.name = std::string(line), .counts = {}});
  Prefix& prefix = prefixes_[place->second];
  for (size_t i = 0; i < counts.size(); ++i) prefix.counts[i] += counts[i];
  return true;
}

void PrefixSum::append(std::string& out) const {
  for (const Prefix& prefix : prefixes_) {
    out.append("PREFIX ").append(prefix.name);
    for (size_t i = 0; i < kCounts.size(); ++i) {
      out.append(kCounts[i]).append(std::to_string(prefix.counts[i]));
    }
    out.append("\r\n");
  }
}

void append_binary_stats(std::string_view topic, uint32_t opaque,
                         const std::vector<std::string_view>& replies, std::string& out) {
  constexpr std::string_view kDetailed = "detailed";  // one value with all lines of "detail dump"
  StatsSum sum(topic);
  PrefixSum prefixes;
  bool is_detailed = false;
  for (std::string_view rest : replies) {
    while (rest.size() >= wire::kBinaryHeaderBytes) {
      const auto header = wire::read_binary_reply_header(rest.data());
      const std::string_view body = rest.substr(wire::kBinaryHeaderBytes, header.body_size);
      rest.remove_prefix(wire::kBinaryHeaderBytes + header.body_size);
      if (header.key_size == 0) break;  // the terminating packet
      const std::string_view name = body.substr(0, header.key_size);
      std::string_view value = body.substr(header.key_size);
      if (name != kDetailed) {
        sum.add(name, value);
        continue;
      }
      is_detailed = true;
      while (!value.empty()) {
        const std::string_view line = value.substr(0, value.find("\r\n"));
        value.remove_prefix(std::min(line.size() + 2, value.size()));
        prefixes.add(line);
      }
    }
  }
  if (is_detailed) {
    std::string lines;
    prefixes.append(lines);
    wire::append_binary_stat(opaque, kDetailed, lines + "END\r\n", out);
  }
  for (const auto& line : sum.lines()) {
    wire::append_binary_stat(opaque, line.name, line.value, out);
  }
  wire::append_binary_stat(opaque, {}, {}, out);
}

}  // namespace quorate::memcached
