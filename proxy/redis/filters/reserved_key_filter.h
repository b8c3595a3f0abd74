// ReservedKeyFilter: the filter that refuses a command which names a reserved key
// (relay/shared/reserved_keys.h), or publishes on a channel of the proxies. A command that would
// show such a key becomes a script (common/hidden_keys.h). The keys that a client's script makes up
// cannot be checked.
#pragma once

#include <string_view>

#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

inline constexpr std::string_view kReservedChannel =
    "ERR channels that begin with ~q:e: belong to quorate";

class ReservedKeyFilter final : public Filter {
 public:
  ReservedKeyFilter(Core& relay, OwnReplies& replies) : relay_(relay), replies_(replies) {}

  bool is_needed(const PoolPlan& pool) const override;
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  Core& relay_;
  OwnReplies& replies_;
};

}  // namespace quorate::redis
