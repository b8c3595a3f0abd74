#include "proxy/cli/drill/canary_set.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <utility>

namespace quorate::cli {

std::optional<std::string> CanarySet::start(const CanaryOptions& options) {
  auto started = Canaries::start(options);
  if (!started.ok()) return started.error();
  canaries_[options.pool] = std::move(started).value();
  return std::nullopt;
}

std::map<std::string, drill::TrafficReading> CanarySet::readings() const {
  std::map<std::string, drill::TrafficReading> all;
  for (const auto& [pool, canaries] : canaries_) {
    const drill::CanaryResults found = canaries->progress();
    // The last interval has only begun.
    const size_t count = found.samples.size();
    all[pool] = {.commands = found.commands,
                 .errors = found.errors,
                 .unknown = found.unknown,
                 .lost = found.lost,
                 .longest_pause = found.longest_pause,
                 .p99 = std::chrono::microseconds(count > 1 ? found.samples[count - 2].p99_us : 0)};
  }
  return all;
}

void CanarySet::finish(std::vector<drill::PoolRecord>& pools, base::Duration max_wait,
                       int64_t shift_ms) {
  std::map<std::string, std::future<drill::CanaryResults>> finishing;
  for (const auto& [pool, canaries] : canaries_) {
    finishing[pool] = std::async(std::launch::async, &Canaries::finish, canaries.get(), max_wait);
  }
  for (drill::PoolRecord& pool : pools) {
    if (!finishing.contains(pool.name)) continue;
    drill::CanaryResults found = finishing[pool.name].get();
    if (found.longest_pause_began_ms != 0) found.longest_pause_began_ms += shift_ms;
    for (drill::CanarySample& sample : found.samples) sample.time_ms += shift_ms;
    for (drill::LostWrite& write : found.lost_writes) write.acknowledged_ms += shift_ms;
    pool.canaries = std::move(found);
  }
}

CanaryOptions common_canary_options(const drill::Scenario& scenario, base::Duration length) {
  CanaryOptions options{.rate = scenario.rate, .watch_for = length};
  const base::Duration usual = options.timeout;
  for (const drill::Step& step : scenario.steps) {
    options.timeout = std::max(options.timeout, usual + 3 * step.fault.delay);
  }
  return options;
}

CanaryOptions canary_options(CanaryOptions options, const std::string& pool,
                             const FleetInfo& fleet_info) {
  const auto known = std::ranges::find(fleet_info.fleet.pools, pool, &drill::FleetPool::name);
  options.pool = pool;
  options.protocol = known->memcached ? cluster::Protocol::kMemcached : cluster::Protocol::kRedis;
  options.listeners = fleet_info.listeners.at(pool);
  options.checks_linearizability = known->linearizable;
  options.only_strings = known->is_byzantine();
  options.is_cache = known->consistency == "none" && known->on_eject != "keep";
  const auto ring = std::ranges::find(fleet_info.rings, pool, &PoolRing::name);
  if (!known->discovery.empty() || ring == fleet_info.rings.end() || ring->holders("key").empty()) {
    return options;
  }
  // A node that is off the ring gets no key, so only the others are numbered.
  std::vector<uint32_t> numbers;
  options.node_count = 0;
  for (const ring::RingNode& node : ring->nodes) {
    numbers.push_back(node.on_ring ? options.node_count++ : 0);
  }
  options.node_of = [&placed = *ring, numbers = std::move(numbers)](const std::string& key) {
    const std::vector<uint32_t> holders = placed.holders(key);
    return holders.empty() ? 0 : numbers[holders.front()];
  };
  return options;
}

}  // namespace quorate::cli
