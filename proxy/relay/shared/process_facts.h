// ProcessFacts: the state that all workers share: the process-wide stats for INFO and HELLO, and
// the scripts that clients have loaded. The control thread writes the stats; workers add to the
// counters with relaxed atomics.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "backends/codec/value_codec.h"
#include "consensus/base/limits.h"
#include "consensus/base/time.h"
#include "proxy/relay/shared/audited_commands.h"
#include "proxy/relay/shared/busy_script_list.h"
#include "proxy/relay/shared/ended_scripts.h"
#include "proxy/relay/shared/login_failures.h"
#include "proxy/relay/shared/memory_budget.h"
#include "proxy/relay/shared/pop_order.h"
#include "proxy/relay/shared/script_cache.h"
#include "proxy/relay/shared/shard_facts.h"
#include "proxy/relay/shared/slow_log.h"
#include "proxy/relay/shared/subscriber_counts.h"

namespace quorate::relay {

/// This proxy's state in its group (proxy/member/membership.h), for QUORATE STATUS.
struct GroupFacts {
  std::string role;
  std::string member;
  std::string cluster;
  std::string leader;
  uint64_t term = 0;
  uint64_t applied = 0;
  uint64_t behind = 0;
  bool has_leader = true;
  std::map<std::string, std::string> incidents{};  ///< the worst of each pool that has one

  bool operator==(const GroupFacts&) const = default;
};

class WriteCounters;
std::shared_ptr<WriteCounters> make_write_counters();
class KeptDeletes;
std::shared_ptr<KeptDeletes> make_kept_deletes();

struct ProcessFacts {
  std::string version;  ///< quorate's version
  std::string run_id;   ///< 40 hexadecimal digits, new for every process
  std::string os;
  int64_t process_id = 0;
  uint32_t workers = 1;
  base::WallTime started{};
  codec::NonceSource nonces = nullptr;  ///< only a simulation replaces OpenSSL's source
  /// The cluster's time minus the monotonic clock (peer/cluster_clock.h); 0 outside a cluster.
  std::atomic<int64_t> cluster_offset_us{0};

  /// The control thread replaces the whole value. Never nullptr.
  std::atomic<std::shared_ptr<const GroupFacts>> group{std::make_shared<const GroupFacts>()};
  std::atomic<bool> has_leader{true};  ///< a copy of group->has_leader that is cheap to read
  /// The last time at which the process had a leader, and that leader's map (fence_lease.h).
  std::atomic<base::Instant> up_to_date_at{};
  /// The control thread replaces the whole value. Never nullptr.
  std::atomic<std::shared_ptr<const ShardFacts>> shards{std::make_shared<const ShardFacts>()};

  std::atomic<uint64_t> connections_received{0};
  std::atomic<uint64_t> commands_processed{0};
  std::atomic<uint64_t> bytes_in{0};
  std::atomic<uint64_t> bytes_out{0};
  /// The counters at the last CONFIG RESETSTAT. INFO subtracts these values; metrics do not.
  struct Before {
    std::atomic<uint64_t> connections_received{0};
    std::atomic<uint64_t> commands_processed{0};
    std::atomic<uint64_t> bytes_in{0};
    std::atomic<uint64_t> bytes_out{0};
  };
  Before before;
  std::atomic<uint64_t> next_client_id{1};
  std::atomic<bool> awaits_clients{false};  ///< from the old process of an upgrade
  std::array<std::atomic<uint32_t>, limits::kPools> pool_clients{};   ///< connected now, by PoolId
  std::array<std::atomic<uint32_t>, limits::kPools> pool_blocked{};   ///< in a blocking command
  std::array<std::atomic<uint32_t>, limits::kPools> pool_tracking{};  ///< CLIENT TRACKING is on
  std::array<std::atomic<uint32_t>, limits::kPools> pool_monitors{};  ///< running MONITOR
  /// The shards, summed over the workers, whose last replies have waited in vain for replica acks.
  std::array<std::atomic<uint32_t>, limits::kPools> pool_unacked{};
  mutable SubscriberCounts subscriber_counts;  ///< for all workers; has its own lock

  MemoryBudget memory;
  ScriptCache scripts{memory};
  BusyScriptList busy_scripts;
  EndedScripts ended_scripts;
  /// A server's last bytes at any worker, by BackendId modulo the size. A worker notes them when it
  /// checks its timeouts, so at the latest link::kLateReply after a slow reply.
  std::array<std::atomic<base::Instant>, 4096> heard_from{};
  LoginFailures login_failures;
  AuditedCommands audited_commands;
  PopOrder pop_order;
  SlowLog slow_log;
  const std::shared_ptr<KeptDeletes> kept_deletes = make_kept_deletes();  ///< has its own lock
  const std::shared_ptr<WriteCounters> writes = make_write_counters();    ///< for the near cache

  /// Runs CONFIG RESETSTAT.
  void reset_statistics() {
    before.connections_received = connections_received.load();
    before.commands_processed = commands_processed.load();
    before.bytes_in = bytes_in.load();
    before.bytes_out = bytes_out.load();
  }
};

}  // namespace quorate::relay
