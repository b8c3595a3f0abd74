#include "proxy/control/metrics/top.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <set>

#include "consensus/base/limits.h"

namespace quorate::control {

namespace {

/// A key may have been sampled by chance, if it has fewer samples and a larger relative standard
/// error.
constexpr uint64_t kSamplesOfHotKey = 20;
constexpr double kLargestError = 1.0 / 3;

// The near cache pays for a key that is read much more often than it is written.
constexpr double kCacheableShare = 0.95;
constexpr double kShareWorthCaching = 0.01;
constexpr uint64_t kUsesWorthCaching = 100;
constexpr uint64_t kSamplesWorthCaching = 20;
constexpr uint64_t kBytesWorthCaching = 64 * limits::kKiB;

bool is_cacheable_read(std::string_view command) {
  return command == "get" || command == "mget" || command == "hget" || command == "hgetall";
}

std::string shown_key(const relay::Sample& sample) {
  std::string shown;
  for (const char c : sample.key()) {
    if (c == '\\') {
      shown.append("\\\\");
    } else if (c > ' ' && c <= '~') {
      shown.push_back(c);
    } else {
      shown.append(fmt::format("\\x{:02x}", static_cast<unsigned char>(c)));
    }
  }
  if (sample.key_size > sample.key().size()) shown.append("\\...");
  return shown;
}

template <class Entry, class Rank>
void keep_highest(std::vector<Entry>& entries, size_t max, Rank rank) {
  std::ranges::stable_sort(entries, std::greater(), rank);
  if (entries.size() > max) entries.resize(max);
}

}  // namespace

void Top::KeyCount::add(const KeyCount& more) {
  uses += more.uses;
  samples += more.samples;
  variance += more.variance;
  cacheable_uses += more.cacheable_uses;
  start = more.start;
  is_whole = more.is_whole;
  if (more.bytes <= bytes) return;
  bytes = more.bytes;
  command = more.command;
}

void Top::on_samples(const std::vector<relay::Sample>& samples, base::Instant now) {
  if (periods_.empty()) end_ = now;
  if (periods_.empty() || end_ - periods_.back().begin >= kPeriod) {
    periods_.emplace_back().begin = end_;
  }
  end_ = now;
  while (periods_.size() > 1 && now - periods_[1].begin >= kKeysFor) periods_.pop_front();
  if (periods_.size() > kCommandPeriods) {
    periods_[periods_.size() - kCommandPeriods - 1].commands.clear();
  }
  for (const relay::Sample& sample : samples) add(periods_.back(), sample);
}

void Top::add(Period& period, const relay::Sample& sample) {
  CommandCount& command = period.commands[{sample.pool, sample.name}];
  command.command_class = sample.command_class;
  command.latency.record(sample.latency, sample.weight);
  if (sample.failure) {
    (link::is_clients_own(*sample.failure) ? command.client_errors : command.errors) +=
        sample.weight;
  }
  if (sample.key_count == 0) return;

  // The sample has one key in the place of all keys of its command.
  KeyCount key{.uses = uint64_t{sample.weight} * sample.key_count,
               .samples = 1,
               .start = std::string(sample.key()),
               .is_whole = sample.key_size == sample.key().size()};
  key.variance = static_cast<double>(key.uses) * (static_cast<double>(key.uses) - 1);
  if (is_cacheable_read(sample.name)) key.cacheable_uses = key.uses;
  const bool is_about_value = sample.command_class == link::CommandClass::kRead ||
                              sample.command_class == link::CommandClass::kWrite;
  if (sample.key_count == 1 && is_about_value) {
    key.bytes = std::max(sample.request_bytes, sample.reply_bytes);
    key.command = sample.name;
  }
  period.key_uses[sample.pool] += key.uses;
  if (period.keys.size() == kMaxKeys) thin_out_keys(period);
  period.keys[{sample.pool, shown_key(sample)}].add(key);
}

void Top::thin_out_keys(Period& period) {
  std::vector<const KeyCount*> hottest;
  hottest.reserve(period.keys.size());
  for (const auto& [key, count] : period.keys) hottest.push_back(&count);
  std::vector<const KeyCount*> largest = hottest;
  keep_highest(hottest, kMaxKeys * 3 / 8, &KeyCount::samples);
  keep_highest(largest, kMaxKeys / 8, &KeyCount::bytes);
  std::set<const KeyCount*> kept(hottest.begin(), hottest.end());
  kept.insert(largest.begin(), largest.end());
  std::erase_if(period.keys, [&kept](const auto& entry) { return !kept.contains(&entry.second); });
}

double Top::seconds_from(size_t first) const {
  return std::max(std::chrono::duration<double>(end_ - periods_[first].begin).count(), 1.0);
}

void Top::forget(cluster::PoolId pool) {
  const auto is_of_pool = [pool](const auto& entry) { return entry.first.first == pool; };
  for (Period& period : periods_) {
    std::erase_if(period.commands, is_of_pool);
    std::erase_if(period.keys, is_of_pool);
    period.key_uses.erase(pool);
  }
}

void Top::add_commands(cluster::PoolId pool, const std::string& name, Traffic& traffic) const {
  const size_t first = periods_.size() - std::min(periods_.size(), kCommandPeriods);
  std::map<std::string_view, CommandCount> sums;
  for (size_t i = first; i < periods_.size(); ++i) {
    for (const auto& [command, count] : periods_[i].commands) {
      if (command.first != pool) continue;
      CommandCount& sum = sums[command.second];
      sum.command_class = count.command_class;
      sum.errors += count.errors;
      sum.client_errors += count.client_errors;
      sum.latency += count.latency;
    }
  }
  for (const auto& [command, sum] : sums) {
    const TrafficLabel key{Traffic::Kind::kCommand, name, std::string(command), "",
                           static_cast<uint64_t>(sum.command_class)};
    traffic.entries[key] = TrafficCounts::within(seconds_from(first), sum.latency.count(),
                                                 sum.errors, sum.client_errors, sum.latency);
  }
}

void Top::add_keys(cluster::PoolId pool, const std::string& name, Traffic& traffic) const {
  const auto all_uses = static_cast<double>(key_uses_of(pool));
  if (all_uses == 0) return;
  const auto put = [&traffic](const TrafficLabel& key, double rate) {
    traffic.entries[key].commands = static_cast<uint64_t>(rate * TrafficCounts::kSeconds);
  };
  put({Traffic::Kind::kAllKeys, name}, all_uses / seconds_from(0));
  for (const HotKey& hot : hot_keys(pool))
    put({Traffic::Kind::kHotKey, name, hot.key, hot.is_whole ? hot.start : ""}, hot.rate);
  for (const LargeKey& large : large_keys(pool))
    put({Traffic::Kind::kLargeKey, name, large.key, std::string(large.command), large.bytes}, 0);
}

std::map<std::string, Top::KeyCount> Top::keys_of(cluster::PoolId pool) const {
  std::map<std::string, KeyCount> sums;
  for (const Period& period : periods_) {
    for (auto one = period.keys.lower_bound({pool, ""});
         one != period.keys.end() && one->first.first == pool; ++one) {
      sums[one->first.second].add(one->second);
    }
  }
  return sums;
}

uint64_t Top::key_uses_of(cluster::PoolId pool) const {
  uint64_t all_uses = 0;
  for (const Period& period : periods_) {
    const auto uses = period.key_uses.find(pool);
    if (uses != period.key_uses.end()) all_uses += uses->second;
  }
  return all_uses;
}

std::vector<Top::HotKey> Top::hot_keys(cluster::PoolId pool) const {
  const uint64_t all_uses = key_uses_of(pool);
  std::vector<HotKey> hot;
  for (const auto& [key, count] : keys_of(pool)) {
    const auto uses = static_cast<double>(count.uses);
    if (count.samples < kSamplesOfHotKey && std::sqrt(count.variance) > kLargestError * uses)
      continue;
    const double share = uses / static_cast<double>(all_uses);
    const bool suits_near_cache =
        count.uses >= kUsesWorthCaching && count.samples >= kSamplesWorthCaching &&
        share >= kShareWorthCaching && count.bytes <= kBytesWorthCaching &&
        static_cast<double>(count.cacheable_uses) >= kCacheableShare * uses;
    hot.push_back(
        {key, uses / seconds_from(0), share, count.start, count.is_whole, suits_near_cache});
  }
  keep_highest(hot, kShownKeys, &HotKey::rate);
  return hot;
}

std::vector<Top::LargeKey> Top::large_keys(cluster::PoolId pool) const {
  std::vector<LargeKey> large;
  for (const auto& [key, count] : keys_of(pool)) {
    if (count.bytes != 0) large.push_back({key, count.bytes, count.command});
  }
  keep_highest(large, kShownKeys, &LargeKey::bytes);
  return large;
}

}  // namespace quorate::control
