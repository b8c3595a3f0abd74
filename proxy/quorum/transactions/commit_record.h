// The commit record: the value whose write commits a transaction. It holds the step that ends each
// lock, so any later transaction coordinator can finish the transaction.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/quorum_command.h"

namespace quorate::quorum {

/// REQUIRES: there is at least one step; all end locks of the same transaction.
std::string encode_record(const std::vector<redis::QuorumCommand>& steps);
/// Returns nullopt unless encode_record() could have made `bytes`.
std::optional<std::vector<redis::QuorumCommand>> decode_record(std::string_view bytes);

}  // namespace quorate::quorum
