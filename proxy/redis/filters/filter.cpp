#include "proxy/redis/filters/filter.h"

#include <algorithm>

namespace quorate::redis {

void FilterChain::on_plan() {
  const auto& pools = pools_.plan().pools;
  by_pool_.resize(std::max(by_pool_.size(), pools.size()));
  for (cluster::PoolId id = 0; id < pools.size(); ++id) {
    if (pools[id] == nullptr) continue;
    const std::vector<Filter*> before = std::exchange(by_pool_[id], {});
    for (Filter* filter : filters_) {
      if (filter->is_needed(*pools[id]) || std::ranges::contains(before, filter)) {
        by_pool_[id].push_back(filter);
      }
    }
  }
}

}  // namespace quorate::redis
