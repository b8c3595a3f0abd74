// Checks that keep a command from reporting success although it has used the wrong server, or has
// missed keys. Each throws an Error.
#pragma once

#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_access.h"

namespace quorate::backup {

/// Returns the pool, if its address leads to the proxy, the proxy has its encryption keys, and
/// require_all_backends() holds.
PoolAccess open_pool(const Options& options, RetryPolicy& retry_policy);

/// Makes the later connections to the pool hide their keyspace events. `listed_prefix` is set if
/// they rewrite values. Returns a warning if subscribers may get such events.
std::optional<std::string> hide_own_events(PoolAccess& pool, RetryPolicy& retry_policy,
                                           const std::optional<std::string>& listed_prefix = {});
/// Returns a key that begins with `prefix`, and that nobody uses.
std::string trial_key(const std::string& prefix);

/// Other backends may own the keys of an ejected one. Then a listing lacks its keys without an
/// error, and a key that is written is lost when the backend returns.
void require_all_backends(const PoolAccess& pool);

/// The listing of a memcached pool has only the keys of the client's own pool.
void require_own_listener(const PoolAccess& pool);

/// Throws if keys may have been lost since the status `before`.
void require_same_backends(const PoolAccess& before, const Options& options,
                           const RetryPolicy& retry_policy);

/// Throws if the pool may have lost acknowledged writes since the status `before`.
void require_no_lost_writes(const PoolAccess& before, const Options& options,
                            const RetryPolicy& retry_policy);

/// Throws if keys have got other owners, so that a listing may have missed them.
void require_same_ring(const PoolAccess& before, const PoolAccess& after);

/// Throws if `file` exists while the pool has an unacknowledged loss: the file may have the only
/// copy of the lost keys.
void require_replaceable(const std::string& file, const PoolAccess& pool);

/// Throws if the pool's prefixes, their stages or its encryption keys have changed.
void require_same_policies(const PoolAccess& before, const PoolAccess& after);

/// Throws for a record that the pool would refuse: encryption and a byzantine pool take only
/// strings, and the latter only small ones.
void require_storable(const PoolAccess& pool, const Record& record);
/// Returns true if the pool can write and read the key in parts.
bool takes_parts(const PoolAccess& pool, const keys::LargeKey& large);

}  // namespace quorate::backup
