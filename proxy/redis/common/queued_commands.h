// The memory of the commands that a transaction queues in the proxy, in pools of every mode. They
// are bounded by max_split, max_memory and unfinished_timeout.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// The memory of a queued command besides its bytes: its entry here, and later on the link.
inline constexpr size_t kBytesOfQueued = 96;

/// Returns how many copies of a command exist at the same time while the pool executes it.
size_t copies_of_command(const PoolPlan& pool);

/// Returns the client's error if the transaction may not hold its commands; they are then dropped.
/// Call this whenever the transaction has grown.
std::optional<std::string_view> admit_queued_commands(Core& relay, Session& session);

/// Frees the queued commands, and makes EXEC fail with a reason that names `limit`.
void drop_queued_commands(Core& relay, Session& session, link::ClientLimit limit);

/// Returns the error for the EXEC of an aborted transaction, without the leading "-".
std::string abort_error(const session::Transaction& transaction);

}  // namespace quorate::redis
