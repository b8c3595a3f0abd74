// What `pool reencrypt`, a restore and an import do after their last write: they ask for
// `pool save`, and wait until the servers' files have these writes.
#pragma once

#include <string>

#include "proxy/cli/backup/command_run.h"
#include "proxy/cli/backup/pool_access.h"

namespace quorate::backup {

/// Throws unless the servers have saved. A server that cannot save ends the wait only if the save
/// `is_optional`. REQUIRES: `pool` is one of PoolAccess::saving_pools.
void await_saves(CommandRun& run, const std::string& pool, bool is_optional = false);

/// Waits for all PoolAccess::saving_pools. A failure is only a warning, because a restore and an
/// import leave their source as it is.
void try_to_save(CommandRun& run, const PoolAccess& pool);

}  // namespace quorate::backup
