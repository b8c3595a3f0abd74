// Checks that keep a command from reporting success although it has used the wrong server, or has
// missed keys. Each throws an Error.
#pragma once

#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_access.h"

namespace quorate::backup {

/// Returns the pool, if its address leads to the proxy and require_all_backends() holds.
PoolAccess open_pool(const Options& options, RetryPolicy& retry_policy);

/// Other backends may own the keys of an ejected one. Then a listing lacks its keys without an
/// error, and a key that is written is lost when the backend returns.
void require_all_backends(const PoolAccess& pool);

/// Throws if keys may have been lost since the status `before`.
void require_same_backends(const PoolAccess& before, const Options& options,
                           const RetryPolicy& retry_policy);

}  // namespace quorate::backup
