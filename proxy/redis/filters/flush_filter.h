// FlushFilter: the filter that turns FLUSHALL into FLUSHDB in a pool whose backends have a `db`.
// The other databases of these servers belong to somebody else.
#pragma once

#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

class FlushFilter final : public Filter {
 public:
  explicit FlushFilter(Core& relay) : relay_(relay) {}

  bool is_needed(const PoolPlan& pool) const override;
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  Core& relay_;
};

}  // namespace quorate::redis
