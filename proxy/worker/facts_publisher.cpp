#include "proxy/worker/facts_publisher.h"

namespace quorate::worker {

void FactsPublisher::publish() {
  if (clients_.blocked_changes() != blocked_changes_) [[unlikely]]
    publish_blocked();
  const relay::Pools::Totals totals = pools_.totals();
  if (totals.commands == totals_.commands && totals.bytes_out == totals_.bytes_out) return;
  constexpr auto kOrder = std::memory_order_relaxed;
  facts_.commands_processed.fetch_add(totals.commands - totals_.commands, kOrder);
  facts_.bytes_in.fetch_add(totals.bytes_in - totals_.bytes_in, kOrder);
  facts_.bytes_out.fetch_add(totals.bytes_out - totals_.bytes_out, kOrder);
  totals_ = totals;
}

void FactsPublisher::publish_blocked() {
  blocked_changes_ = clients_.blocked_changes();
  const size_t count = pools_.plan().pools.size();
  if (blocked_.size() < count) blocked_.resize(count);
  for (cluster::PoolId id = 0; id < count; ++id) {
    if (pools_.plan().pools[id] == nullptr) continue;
    const uint64_t blocked = pools_[id].counters.blocked;
    if (blocked == blocked_[id]) continue;
    facts_.pool_blocked[id].fetch_add(static_cast<uint32_t>(blocked - blocked_[id]),
                                      std::memory_order_relaxed);
    blocked_[id] = blocked;
  }
}

}  // namespace quorate::worker
