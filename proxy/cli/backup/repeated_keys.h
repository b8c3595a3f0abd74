// Finds the keys that a backup has more than once, because a listing has returned them twice.
#pragma once

#include <vector>

#include "proxy/cli/backup/archive.h"
#include "proxy/cli/backup/key_types.h"

namespace quorate::backup {

/// Returns for each record or item of the file whether a later one has the same key and database.
/// Throws if the file has anything else. Needs 24 MiB, or 3 bytes for each key if that is more.
std::vector<bool> find_repeated_keys(ArchiveReader& archive, const RetryPolicy& retry_policy);

}  // namespace quorate::backup
