// A poll of a Redis server of a shard, in RESP2: the commands, and what their replies mean. See
// consensus/failover/server_state.h. The replies may be hostile. The code does no I/O.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/redis/pipeline.h"
#include "consensus/base/result.h"
#include "consensus/failover/server_state.h"

namespace quorate::redis {

struct Seen {
  failover::ServerState server_state;
  /// True if the server has accepted MULTI, EXEC and WATCH, so that a ServerCommand is conditional.
  bool is_watched = false;
  bool has_migration_fence = false;  ///< ServerState::keys does not count that key
};

/// Returns the commands of a poll, without the prompt.
Pipeline commands_of(const failover::Poll& poll, const CommandNames& names = {});
/// Returns what the replies to commands_of(poll) show, or why they show nothing. The state has no
/// capabilities.
base::Result<Seen, std::string> read_poll(const failover::Poll& poll,
                                          std::span<const std::string> replies);

/// Appends the command whose reply mark_in() reads. It must run in database 0.
void ask_for_mark(std::string& out);
void ask_for_mark(Pipeline& commands);
/// Returns nullopt if the reply is an error, or if the key holds no mark.
std::optional<cluster::DataMark> mark_in(std::string_view reply);
/// Returns true for -BUSY, -LOADING and -MASTERDOWN. Such a reply does not show that a mark or a
/// fence is missing, and the server may run commands a moment later.
bool is_transient_error(std::string_view reply);

/// Adds the command whose reply the two functions below read. It must run in database 0.
void ask_for_migration_fence(Pipeline& commands);
bool has_migration_fence(std::string_view reply);
bool has_sequence_key(std::string_view reply);

/// Returns the commands that make a replica tell its offset to its primary. Only a refusal and the
/// last command get a reply, so the commands need a connection of their own.
Pipeline prompt_commands();

}  // namespace quorate::redis
