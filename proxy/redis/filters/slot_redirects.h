// SlotRedirects: the filter that tells cluster clients of a slot's new owner. With their default
// settings, most of them ask for the owners again only after MOVED or a lost connection. So they
// would never return to a proxy that has restarted.
//
// A command gets MOVED only on a connection that has shown that it is routed by slot
// (session/client_routing.h), and only for slots whose owner has changed since it was opened. All
// commands for such a slot get MOVED, so that a client which repeats them keeps their order.
#pragma once

#include <cstdint>
#include <vector>

#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

class SlotRedirects final : public Filter {
 public:
  SlotRedirects(Core& relay, OwnReplies& replies) : relay_(relay), replies_(replies) {}

  bool is_needed(const PoolPlan& pool) const override {
    return pool.cluster_nodes && pool.cluster_nodes->shows_owners;
  }
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  struct Owner {
    cluster::SessionId session{};  ///< 0 for this proxy
    base::Instant since{};         ///< when this worker saw the last change; zero if it saw none
  };
  struct Owners {
    uint64_t plan = 0;  ///< the epoch of the ServingPlan
    std::vector<Owner> by_slot;
    float own_share = 1;
  };

  const Owners& owners_of(const PoolPlan& pool);

  Core& relay_;
  OwnReplies& replies_;
  std::vector<Owners> owners_;  // by PoolId
};

}  // namespace quorate::redis
