// WriteFilter: finds the counters of relay::WriteCounters that a command must increment, and gives
// them to the session's OpenWrites. Output increments them before the reply leaves.
//
// The class is an early filter of the listener's pool, so it also sees the commands that a rule
// sends to other pools, whole or in parts. The two paths that pass no filter call it directly:
// RedisDialect for a session that needs no other filter, and LargeCommands for a value that
// streams.
#pragma once

#include <cstdint>
#include <vector>

#include "proxy/redis/filters/filter.h"
#include "proxy/session/open_writes.h"

namespace quorate::redis {

class WriteFilter final : public Filter, public Receiver {
 public:
  explicit WriteFilter(Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  /// Notes a command outside MULTI that has opened `slot`.
  void on_sent(const Command& command, uint32_t slot);
  /// Like on_sent(), for the start of a command whose rest streams.
  void on_upload(const Command& start, uint32_t slot);

  bool is_needed(const PoolPlan& pool) const override;
  DispatchResult run(const Command& command, const Next& next) override;
  void on_plan() override;
  void on_session_imported(Session&, const session::MovedClient&) override;
  void on_link_closing(const link::Link& link, relay::LinkLoss) override;

 private:
  using Counter = session::OpenWrites::Counter;

  /// Sets counters_. Without `has_all_keys`, further keys may follow.
  void find_counters(const Command& command, bool has_all_keys);
  /// Adds the counters of all pools that the session can write to.
  void add_pool_counters(const PoolPlan& listener_pool);
  void add_open(Session& session, uint32_t slot, const std::vector<Counter*>& counters);
  void add_queued(Session& session);
  /// Returns a hash of all that decides which writes are counted, or 0 if none are.
  uint64_t digest_of_plan() const;

  Core& relay_;
  uint64_t digest_ = 0;
  std::vector<Counter*> counters_;  // scratch buffer
};

}  // namespace quorate::redis
