#include "proxy/relay/shared/subscriber_counts.h"

#include "backends/wire/glob.h"
#include "consensus/base/assert.h"

namespace quorate::relay {

void SubscriberCounts::add(uint32_t pool, Kind kind, std::string_view topic, bool first) {
  const std::lock_guard lock(mutex_);
  Topics& topics = pools_[pool][static_cast<size_t>(kind)];
  auto found = topics.find(topic);
  if (found == topics.end()) found = topics.emplace(std::string(topic), Count{}).first;
  ++found->second.clients;
  if (first) {
    ++found->second.workers;
  } else {
    unseen_.fetch_add(1, std::memory_order_release);
  }
}

void SubscriberCounts::remove(uint32_t pool, Kind kind, std::string_view topic, bool last) {
  const std::lock_guard lock(mutex_);
  Topics& topics = pools_[pool][static_cast<size_t>(kind)];
  const auto found = topics.find(topic);
  ASSERT(found != topics.end());
  if (last) {
    --found->second.workers;
  } else {
    unseen_.fetch_sub(1, std::memory_order_release);
  }
  if (--found->second.clients == 0) topics.erase(found);
}

const SubscriberCounts::Topics& SubscriberCounts::topics_of(uint32_t pool, Kind kind) const {
  static const Topics none;
  const auto found = pools_.find(pool);
  return found != pools_.end() ? found->second[static_cast<size_t>(kind)] : none;
}

uint64_t SubscriberCounts::unseen_receivers(uint32_t pool, std::string_view channel,
                                            bool is_shard) const {
  const std::lock_guard lock(mutex_);
  uint64_t unseen = 0;
  const Topics& exact = topics_of(pool, is_shard ? Kind::kShard : Kind::kChannel);
  const auto found = exact.find(channel);
  if (found != exact.end()) unseen += found->second.clients - found->second.workers;
  if (is_shard) return unseen;
  wire::GlobBudget budget;
  for (const auto& [pattern, count] : topics_of(pool, Kind::kPattern)) {
    if (count.clients == count.workers) continue;
    budget.grant_for(pattern);
    if (!budget.matches(pattern, channel)) continue;
    unseen += count.clients - count.workers;
  }
  return unseen;
}

bool SubscriberCounts::visit_names(uint32_t pool, Kind kind, const std::string_view* pattern,
                                   const std::function<bool(std::string_view)>& visit) const {
  const std::lock_guard lock(mutex_);
  wire::GlobBudget budget;
  for (const auto& [name, count] : topics_of(pool, kind)) {
    budget.grant_for(name);
    const bool matches = pattern == nullptr || budget.matches(*pattern, name);
    if (budget.is_spent()) return false;
    if (matches && !visit(name)) break;
  }
  return true;
}

uint64_t SubscriberCounts::clients(uint32_t pool, Kind kind, std::string_view topic) const {
  const std::lock_guard lock(mutex_);
  const Topics& topics = topics_of(pool, kind);
  const auto found = topics.find(topic);
  return found != topics.end() ? found->second.clients : 0;
}

uint64_t SubscriberCounts::topics(uint32_t pool, Kind kind) const {
  const std::lock_guard lock(mutex_);
  return topics_of(pool, kind).size();
}

}  // namespace quorate::relay
