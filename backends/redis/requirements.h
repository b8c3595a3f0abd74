// The commands that a pool's mode needs of a Redis server, now or after a failure. `quorate check
// --online` and the cluster's leader both try this one list.
//
// A server checks a command's name and the user's rights when it queues the command. So the trial
// is a transaction that is discarded:
//
//   MULTI ─► (only if it was accepted) each command · DISCARD · what cannot be queued
//
// The replies may be hostile. The code does no I/O.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/redis/pipeline.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "consensus/cluster/consistency.h"
#include "consensus/cluster/key_policies.h"
#include "consensus/failover/server_state.h"

namespace quorate::redis {

/// The first request of a trial.
inline const std::string kBeginTrial = wire::encode_command({wire::own_spelling("MULTI")});

/// Returns why the trial cannot go on after `reply` to kBeginTrial, or nullopt.
std::optional<std::string> refusal_of_trial(std::string_view reply);

/// Returns the rest of the trial: for a quorum pool, or else for a server of a shard.
Pipeline trial_commands(cluster::Consistency mode, const CommandNames& names);
/// REQUIRES: `replies` has one RESP2 or RESP3 reply for each of trial_commands(mode).
failover::Capabilities read_trial(cluster::Consistency mode, std::span<const std::string> replies);

/// Returns commands that try what the pool's lease_prefixes and near_cache_prefixes need. They run
/// without MULTI, change no data, and may leave the connection in RESP3.
Pipeline list_trial_commands(const cluster::KeyPolicies& policies);
/// Returns what the server refuses, or nullopt. REQUIRES: `replies` has one reply for each command.
std::optional<std::string> read_list_trial(const Pipeline& commands,
                                           std::span<const std::string> replies);

/// What a step of an operator's change does at a server.
enum class ServerTask : uint8_t {
  kFence,
  kFunctions,
  kRewrite,
  kRewriteHashes,
  kSave,
  kSaveLog,
  kSwitchover,
  kMigration
};

/// Returns the commands that try a task. Unless a MULTI has them queued, they run and change no
/// data; the connection is then of no use after kMigration.
Pipeline task_trial_commands(ServerTask task, const CommandNames& names, bool is_queued);
/// Returns what the server refuses, with the remedy. A task with MULTI also needs EXEC, which the
/// caller has tried. REQUIRES: each command has its reply.
std::optional<std::string> read_task_trial(ServerTask task, std::span<const std::string> replies,
                                           bool refuses_exec);

}  // namespace quorate::redis
