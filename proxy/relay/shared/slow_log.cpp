#include "proxy/relay/shared/slow_log.h"

#include <algorithm>
#include <utility>

namespace quorate::relay {

void SlowLog::adopt(cluster::PoolId pool, Settings of_file) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(pools_[pool].of_file, of_file) != of_file) apply(pool, of_file);
}

void SlowLog::set(cluster::PoolId pool, Settings settings) {
  const std::lock_guard lock(mutex_);
  apply(pool, settings);
}

void SlowLog::apply(cluster::PoolId pool, Settings settings) {
  OfPool& log = pools_[pool];
  log.settings = settings;
  if (log.entries.size() > settings.max_length) log.entries.resize(settings.max_length);
  const bool is_off = settings.max_length == 0 || settings.threshold < base::Duration::zero();
  thresholds_[pool] = is_off ? base::Duration::max() : settings.threshold;
  checks_after_[pool] = std::min<base::Duration>(threshold(pool), std::chrono::seconds(1));
}

SlowLog::Settings SlowLog::settings(cluster::PoolId pool) const {
  const std::lock_guard lock(mutex_);
  const auto log = pools_.find(pool);
  return log != pools_.end() ? log->second.settings : Settings{};
}

void SlowLog::add(cluster::PoolId pool, SlowCommand entry) {
  auto shared = std::make_shared<SlowCommand>(std::move(entry));
  const std::lock_guard lock(mutex_);
  OfPool& log = pools_[pool];
  shared->id = log.next_id++;
  log.entries.push_front(std::move(shared));
  if (log.entries.size() > log.settings.max_length) log.entries.pop_back();
}

SlowLog::Entries SlowLog::latest(cluster::PoolId pool, size_t count) const {
  const std::lock_guard lock(mutex_);
  const auto log = pools_.find(pool);
  if (log == pools_.end()) return {};
  const auto& all = log->second.entries;
  return {all.begin(), all.begin() + static_cast<ptrdiff_t>(std::min(count, all.size()))};
}

size_t SlowLog::length(cluster::PoolId pool) const {
  const std::lock_guard lock(mutex_);
  const auto log = pools_.find(pool);
  return log != pools_.end() ? log->second.entries.size() : 0;
}

void SlowLog::reset(cluster::PoolId pool) {
  const std::lock_guard lock(mutex_);
  pools_[pool].entries.clear();
}

void SlowLog::forget(cluster::PoolId pool) {
  const std::lock_guard lock(mutex_);
  OfPool& log = pools_[pool];
  log.entries.clear();
  // A faster worker may have adopted the next pool already, so the file's settings stay.
  apply(pool, log.of_file.value_or(Settings{}));
}

}  // namespace quorate::relay
