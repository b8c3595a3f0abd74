// The keys that the proxies keep among the clients' keys. Clients can neither name nor see them.
// A feature reserves keys by one row of kReservedKeys. These parts read the table:
//
//              refuses commands                      hides keys
//   Redis      redis/filters/reserved_key_filter.h   redis/common/hidden_keys.h
//   memcached  Backends::for_client_key()            memcached/key_dumps.h (only prefixes)
//
// A quorum pool refuses and hides all of "~q:" by itself. Pure.
#pragma once

#include <algorithm>
#include <array>
#include <string_view>

#include "backends/memcached/own_requests.h"
#include "backends/redis/connection_names.h"
#include "backends/redis/lease_script.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/cluster/data_mark.h"
#include "consensus/cluster/prefix_rule.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::relay {

inline constexpr std::string_view kReservedKey =
    "ERR keys that begin with \"~q:\" are the proxy's own in a pool that keeps replicas";
/// In a cluster, a client can name no key with that prefix, also if no row is used. Any pool may
/// get a mark or a fence later, and its workers already look for these.
inline constexpr std::string_view kReservedInCluster =
    "ERR keys that begin with \"~q:\" are the proxy's own in a cluster";

struct ReservedKey {
  /// One key in database 0. With a colon at its end, the prefix of many keys.
  std::string_view name;
  bool (*is_used_in)(const PoolPlan& pool);
  /// While the pool uses the row, clients cannot name a key with this prefix.
  std::string_view refused_prefix;
  std::string_view error;  ///< for Redis clients, without the leading "-"
  /// Returns true if keys may be left from an earlier use. May be nullptr.
  bool (*may_remain)(const ServingPlan& plan, base::WallTime now) = nullptr;
  /// DBSIZE and INFO count the keys of this prefix. To leave them out, a server must visit all
  /// keys.
  bool is_counted = false;

  constexpr bool is_prefix() const { return name.ends_with(':'); }
  /// The mark's row only hides. Its prefix is refused by the next row, or by the rule of a cluster.
  bool refuses_in(const PoolPlan& pool) const {
    return name != cluster::kViewKey && is_used_in(pool);
  }
  bool may_exist(const ServingPlan& plan, const PoolPlan& pool, base::WallTime now) const {
    return is_used_in(pool) || (may_remain != nullptr && may_remain(plan, now));
  }
};

/// The first row that refuses a command gives the error.
inline constexpr auto kReservedKeys = std::to_array<ReservedKey>({
    {.name = cluster::kCanaryPrefix,
     .is_used_in = [](const PoolPlan& pool) { return pool.is_drilled; },
     .refused_prefix = cluster::kCanaryPrefix,
     .error = "ERR keys that begin with \"~q:d:\" belong to the drill that is running",
     .may_remain = [](const ServingPlan& plan,
                      base::WallTime now) { return plan.drill.may_have_keys(now); }},
    {.name = cluster::kViewKey,
     .is_used_in = [](const PoolPlan& pool) { return !pool.shards.empty() || pool.hides_data_ids; },
     .refused_prefix = cluster::kReservedKeyPrefix,
     .error = kReservedKey},
    {.name = cluster::kSequenceKey,
     .is_used_in = [](const PoolPlan& pool) { return !pool.shards.empty(); },
     .refused_prefix = cluster::kReservedKeyPrefix,
     .error = kReservedKey},
    {.name = redis::kMigrationFenceKey,
     .is_used_in =
         [](const PoolPlan& pool) { return pool.migration.has_fence_key() && !pool.is_quorum(); },
     .refused_prefix = redis::kMigrationFenceKey,
     .error = "ERR keys that begin with \"~q:fence\" are the proxy's own after a migration or a "
              "rollout"},
    // Only the lists of keys hide it, as they hide the copies of a migration.
    {.name = redis::kPartialKeyPrefix,
     .is_used_in = [](const PoolPlan&) { return false; },
     .refused_prefix = redis::kPartialKeyPrefix,
     .error = kReservedKey},
    {.name = memcached::kFenceItemPrefix,
     .is_used_in =
         [](const PoolPlan& pool) { return !pool.fence_item.empty() && pool.rollout.fence != 0; },
     .refused_prefix = memcached::kFenceItemPrefix,
     .error = kReservedKey},
    {.name = redis::kLeaseRecordPrefix,
     .is_used_in = [](const PoolPlan& pool) { return pool.has_leases(); },
     .refused_prefix = redis::kLeaseRecordPrefix,
     .error = "ERR keys that begin with \"~q:lease:\" are the proxy's own in a pool with leases",
     .is_counted = true},
});

inline bool uses_reserved_keys(const PoolPlan& pool) {
  return std::ranges::any_of(kReservedKeys,
                             [&](const ReservedKey& row) { return row.refuses_in(pool); });
}

inline bool has_reserved_keys(const PoolPlan& pool) {
  return pool.is_clustered || uses_reserved_keys(pool);
}

/// Returns true if a client of the pool cannot name the key.
inline bool is_refused_key(const PoolPlan& pool, std::string_view key) {
  if (pool.is_clustered) return key.starts_with(cluster::kReservedKeyPrefix);
  return key.starts_with('~') && std::ranges::any_of(kReservedKeys, [&](const ReservedKey& row) {
           return row.is_used_in(pool) && key.starts_with(row.refused_prefix);
         });
}

/// Returns true if the pool's lists of keys must be searched with has_hidden_prefix().
inline bool may_have_hidden_prefix(const ServingPlan& plan, const PoolPlan& pool,
                                   base::WallTime now) {
  return std::ranges::any_of(kReservedKeys, [&](const ReservedKey& row) {
    return row.is_prefix() && row.may_exist(plan, pool, now);
  });
}

inline bool has_hidden_prefix(std::string_view key) {
  return std::ranges::any_of(kReservedKeys, [key](const ReservedKey& row) {
    return row.is_prefix() && key.starts_with(row.name);
  });
}

/// Returns true if clients must not see this key of the pool's database 0.
inline bool is_hidden_key(const PoolPlan& pool, std::string_view key) {
  return std::ranges::any_of(kReservedKeys, [&](const ReservedKey& row) {
    return row.is_prefix() ? key.starts_with(row.name) : key == row.name && row.is_used_in(pool);
  });
}

/// Returns the number of rows that are no prefix, and that the pool uses. The sequence number does
/// not count, because only some shards have it (ShardPlan::has_sequence).
inline size_t count_single_keys(const PoolPlan& pool) {
  return static_cast<size_t>(std::ranges::count_if(kReservedKeys, [&](const ReservedKey& row) {
    return !row.is_prefix() && row.name != cluster::kSequenceKey && row.is_used_in(pool);
  }));
}

}  // namespace quorate::relay
