// Filter: one step in the dispatch of a command. A filter refuses, answers, changes or passes the
// command. FilterChain keeps a list of filters for each pool, and Dispatcher runs two chains.
// Filters (parts/filters.h) owns the filters, and gives their order.
//
// The fast path of RedisDialect passes no filter. It takes a small command with one key that does
// not begin with '~'. A filter that must see such commands needs Session::restricted.
#pragma once

#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class Filter {
 public:
  /// The rest of the dispatch: the later filters of the chain, and then `last`.
  struct Next {
    std::span<Filter* const> filters;
    const std::function<DispatchResult(const Command&)>& last;

    DispatchResult operator()(const Command& command) const {
      if (filters.empty()) return last(command);
      return filters.front()->run(command, {filters.subspan(1), last});
    }
  };

  virtual ~Filter() = default;

  /// Returns true to join the pool's list. The filter stays in the list under later plans, because
  /// an open transaction may still need it. So run() must check for itself whether it has work.
  virtual bool is_needed(const PoolPlan& pool) const = 0;
  /// Ends the command, or calls `next` once with this or a changed command. A command that has to
  /// wait passes all filters again.
  virtual DispatchResult run(const Command& command, const Next& next) = 0;
};

class FilterChain final : public Receiver {
 public:
  /// A command passes `filters` in this order.
  FilterChain(Core& relay, std::vector<Filter*> filters)
      : Receiver(relay.receivers), pools_(relay.pools), filters_(std::move(filters)) {}

  /// Passes the command through the pool's filters, and then to `last`.
  template <class Last>
  DispatchResult run(cluster::PoolId pool, const Command& command, Last last) const {
    const std::vector<Filter*>& list = by_pool_[pool];
    if (list.empty()) return last(command);
    return Filter::Next{list, last}(command);
  }

  void on_plan() override;

 private:
  const relay::Pools& pools_;
  const std::vector<Filter*> filters_;
  std::vector<std::vector<Filter*>> by_pool_;  // by PoolId
};

}  // namespace quorate::redis
