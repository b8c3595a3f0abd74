// Identifies the process of a Redis server, and checks that the server may hold replicas. The only
// source is INFO, with the field names of Redis 7.0, because CONFIG may be forbidden.
//
// A replica's data can be trusted for one process only. A restarted server may have old data and a
// valid fence, and only its run_id shows the restart. So every connection checks the identity
// before it carries an acceptor request.
//
// The code does no I/O. The callers are the handshake of such connections, admission, and health
// checks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "backends/link/greeting.h"
#include "backends/redis/info.h"

namespace quorate::redis {

struct Identity {
  std::string run_id;
  /// The origin of the data: the run_id. If the server was a replica and became a primary again,
  /// '+' and its new replication id follow. The server forgets such a change after an hour.
  std::string process;
  std::string role;
  std::string replication_id;
  std::string second_replication_id;  ///< not all zeros if the data came from another server
  std::string eviction_policy;
  uint32_t release = 0;  ///< 700 for "7.0.15"; older releases may not read this server's dumps
  uint64_t evicted_keys = 0;
  uint64_t keys = 0;      ///< the number of keys in database 0
  uint64_t all_keys = 0;  ///< in all databases
  bool loading = false;
  bool has_log = false;  ///< the process has started from its append-only file, and still writes it
};

/// Returns true if the process has begun a rewrite of its append-only file. `CONFIG SET appendonly
/// yes` always begins one, so such a process may have started from a snapshot.
bool has_begun_log_rewrite(const Info& info);

/// Parses the reply to INFO, in RESP2 or RESP3.
Identity read_identity(std::string_view info);

/// Returns nullopt if the server can hold replicas, else the reason, for the operator.
std::optional<std::string> refusal_for(const Identity& identity);

/// Returns the handshake of a RESP3 connection for acceptor requests: INFO, then the first
/// `scripts` scripts of the acceptor.
link::Greeting replica_greeting(const link::Credentials& credentials, size_t scripts);
/// Judges the next reply of that handshake. `left` counts down from the number of replies to 1. The
/// reply to INFO fills in `who`.
link::GreetingVerdict judge_replica_greeting(uint32_t left, std::string_view reply, Identity& who,
                                             size_t scripts);
/// Returns nullopt if `who` is the admitted `process`, else the reason.
std::optional<std::string> mismatch(const Identity& who, std::string_view process);

}  // namespace quorate::redis
