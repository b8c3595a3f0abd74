// The limit on one value in a backup, a restore or an import. Each keys::Input gets it.
#pragma once

#include <cstdint>

namespace quorate::backup {

/// Returns the memory that one key may take: a quarter of what this process may use. A key exists
/// up to three times while it is sent.
uint64_t max_value_bytes();

}  // namespace quorate::backup
