// The counters of one worker. They are not atomic: only that worker reads them, and other threads
// get copies.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "backends/link/histogram.h"

namespace quorate::link {

/// The codes of a backend's error replies. An error of memcached has the Redis code of the same
/// meaning, if there is one.
enum class ErrorCode : uint8_t {
  kOom,
  kReadonly,
  kLoading,
  kMisconf,
  kBusy,
  kMasterdown,
  kNoreplicas,
  kClusterdown,
  kTryagain,
  kMoved,
  kAsk,
  kNoauth,
  kNoperm,
  kWrongpass,
  kWrongtype,
  kNoscript,
  kExecabort,
  kErr,
  kServerError,
  kClientError,
  kTooLarge,
  kOther,
};
inline constexpr auto kErrorCodeNames = std::to_array<std::string_view>(
    {"OOM",          "READONLY",     "LOADING",   "MISCONF",  "BUSY",      "MASTERDOWN",
     "NOREPLICAS",   "CLUSTERDOWN",  "TRYAGAIN",  "MOVED",    "ASK",       "NOAUTH",
     "NOPERM",       "WRONGPASS",    "WRONGTYPE", "NOSCRIPT", "EXECABORT", "ERR",
     "SERVER_ERROR", "CLIENT_ERROR", "TOO_LARGE", "other"});
static_assert(kErrorCodeNames.size() == static_cast<size_t>(ErrorCode::kOther) + 1);

/// Returns true if the code describes the server's state, and not the command.
constexpr bool is_about_server(ErrorCode code) {
  return code <= ErrorCode::kNoauth || code == ErrorCode::kServerError;
}

/// The ways in which a client's command fails.
enum class Failure : uint8_t {
  // The fleet's fault. The command certainly had no effect.
  kUnavailable,
  kTimeout,
  kTryagain,
  kClusterdown,
  kOom,
  kRefused,  ///< READONLY, LOADING, MISCONF, BUSY, MASTERDOWN, NOREPLICAS, SERVER_ERROR
  // The fleet's fault. The command may have had an effect.
  kUnknown,
  kUnknownClosed,  ///< the proxy closed the client's connection before the reply
  // The client's own fault.
  kClientWrongtype,
  kClientDenied,
  kClientNoscript,
  kClientExecabort,  ///< a queued command has failed, and was counted with its own kind
  kClientError,
  // A refusal (refusals.h). Nothing has failed, and a plain server would have run the command.
  kIncompatible,
};
inline constexpr auto kFailureNames = std::to_array<std::string_view>(
    {"unavailable", "timeout", "tryagain", "clusterdown", "oom", "refused", "unknown",
     "unknown_closed", "client_wrongtype", "client_denied", "client_noscript", "client_execabort",
     "client_error", "incompatible"});
static_assert(kFailureNames.size() == static_cast<size_t>(Failure::kIncompatible) + 1);

constexpr bool is_fleet_failure(Failure failure) { return failure < Failure::kClientWrongtype; }
constexpr bool is_clients_own(Failure failure) {
  return !is_fleet_failure(failure) && failure != Failure::kIncompatible;
}
constexpr bool is_unknown(Failure failure) {
  return failure == Failure::kUnknown || failure == Failure::kUnknownClosed;
}

using Failures = std::array<uint64_t, kFailureNames.size()>;  ///< by Failure

/// Returns the failures that are the fleet's fault, unknown outcomes included.
constexpr uint64_t fleet_failures(const Failures& failures) {
  uint64_t sum = 0;
  for (size_t i = 0; is_fleet_failure(static_cast<Failure>(i)); ++i) sum += failures[i];
  return sum;
}
constexpr uint64_t unknown_failures(const Failures& failures) {
  return failures[static_cast<size_t>(Failure::kUnknown)] +
         failures[static_cast<size_t>(Failure::kUnknownClosed)];
}

/// Why quorate refuses a command (refusals.h). Proxies send these numbers to each other.
enum class RefusalReason : uint8_t {
  kCrossShard,
  kUndeclaredKey,
  kCrossPool,
  kConsistency,
  kCompression,
  kEncryption,
  kLeases,
  kDatabase,
  kAdminCommand,
  kReservedName,
  kLimit,
  kUnsupported,
};
inline constexpr auto kRefusalReasonNames = std::to_array<std::string_view>(
    {"cross_shard", "undeclared_key", "cross_pool", "consistency", "compression", "encryption",
     "leases", "database", "admin_command", "reserved_name", "limit", "unsupported"});
static_assert(kRefusalReasonNames.size() == static_cast<size_t>(RefusalReason::kUnsupported) + 1);

constexpr std::string_view name_of(RefusalReason reason) {
  return kRefusalReasonNames[static_cast<size_t>(reason)];
}

enum class CommandClass : uint8_t { kRead, kWrite, kScript, kTransaction, kBlocking, kOther };
inline constexpr auto kCommandClassNames = std::to_array<std::string_view>(
    {"read", "write", "script", "transaction", "blocking", "other"});

struct BackendCounters {
  uint64_t requests = 0;  ///< sent or queued
  uint64_t replies = 0;   ///< answered in time
  uint64_t request_bytes = 0;
  uint64_t reply_bytes = 0;
  uint64_t unavailable = 0;       ///< refused: certainly not executed
  uint64_t unknown = 0;           ///< writes sent and not answered
  uint64_t unknown_pops = 0;      ///< the blocking commands among `unknown`
  uint64_t settled = 0;           ///< commands in doubt that were answered or sent again
  uint64_t timed_out = 0;         ///< reads not answered in time
  uint64_t retried = 0;           ///< reads sent a second time
  uint64_t connects = 0;          ///< connections that became ready
  uint64_t own_requests = 0;      ///< those of `requests` that no client has caused
  uint64_t reply_mismatches = 0;  ///< times that replies did not match their requests
  uint64_t connect_failures = 0;
  uint64_t connections_lost = 0;
  uint64_t failures_in_a_row = 0;  ///< gauge: failed connections and timeouts since the last reply
  uint64_t in_flight = 0;          ///< gauge: requests without a reply
  uint64_t connected = 0;          ///< gauge: ready connections
  uint64_t waiting_replies = 0;    ///< gauge: a primary's replies that wait for its replicas
  uint64_t rounds = 0;             ///< times that a primary's replicas were asked for an ack
  uint64_t repeated_rounds = 0;    ///< rounds that were sent because an earlier round had failed
  LatencyHistogram latency;
  std::array<uint64_t, kErrorCodeNames.size()> error_replies{};  ///< by ErrorCode
  /// By ErrorCode: the requests of the quorum protocol that the server has refused. The errors of
  /// clients' commands are not among them.
  std::array<uint64_t, kErrorCodeNames.size()> refused_requests{};

  void count_error(ErrorCode code) { ++error_replies[static_cast<size_t>(code)]; }
};

/// Limits that a client can run into, and their keys in quorate.toml.
enum class ClientLimit : uint8_t {
  kMaxClientOutput,
  kSideConnections,
  kPinnedConnections,
  kMaxSplit,
  kMaxMemory,
  kUnfinishedTimeout,
  kDatabase,
};
inline constexpr std::array<std::string_view, 7> kClientLimitKeys = {
    "max_client_output",  "side_connections", "pinned_connections", "max_split", "max_memory",
    "unfinished_timeout", "database"};

/// The reasons why a stored value cannot be decoded, by codec::DecodeError.
inline constexpr auto kDecodeErrorNames =
    std::to_array<std::string_view>({"malformed", "not_authentic", "unknown_key", "not_encrypted"});

/// What becomes of a SET under lease_prefixes. scripts/lease.lua has these numbers.
enum class FillOutcome : uint8_t {
  kStored,
  kDropped,   ///< a DEL has just revoked the leases, or the key is locked
  kShort,     ///< stored for lease_wait, because a revoked lease may still be open
  kUnleased,  ///< no miss came before it, so the key was deleted
};
inline constexpr auto kFillOutcomeNames =
    std::to_array<std::string_view>({"stored", "dropped", "short", "unleased"});
using FillCounts = std::array<uint64_t, kFillOutcomeNames.size()>;  ///< by FillOutcome

struct NearCacheCounters {
  uint64_t hits = 0;    ///< reads of listed keys that the proxy has answered
  uint64_t misses = 0;  ///< the other reads of listed keys
  uint64_t invalidations = 0;
  uint64_t evictions = 0;
  uint64_t entries = 0;            ///< gauge
  uint64_t bytes = 0;              ///< gauge
  uint64_t tracking_bypasses = 0;  ///< the misses while a client had CLIENT TRACKING on
  uint64_t tracking_refusals = 0;  ///< times that a server has refused CLIENT TRACKING or RESP3
};

struct PoolCounters {
  uint64_t clients = 0;  ///< gauge: connected clients
  uint64_t blocked = 0;  ///< gauge: clients in a blocking command
  uint64_t clients_accepted = 0;
  uint64_t clients_refused = 0;  ///< above max_clients, or without memory
  uint64_t clients_cut_off = 0;  ///< closed because too much was held for them
  uint64_t commands = 0;
  uint64_t canary_commands = 0;  ///< those of `commands` that a drill has sent
  uint64_t own_errors = 0;       ///< error replies that this proxy made itself
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
  uint64_t auth_failures = 0;                 ///< logins with a wrong user or password
  uint64_t user_connection_waits = 0;         ///< see relay::UserLinks
  uint64_t scripts_without_keys = 0;          ///< see redis::UndeclaredKeys
  uint64_t scripts_with_undeclared_keys = 0;  ///< see redis::UndeclaredKeys
  std::array<uint64_t, kClientLimitKeys.size()> limits_reached{};  ///< by ClientLimit
  std::array<uint64_t, kRefusalReasonNames.size()> refusals{};     ///< by RefusalReason
  uint64_t compression_input_bytes = 0;   ///< the values that clients wrote under compress_prefixes
  uint64_t compression_output_bytes = 0;  ///< the same values, as they were stored
  std::array<uint64_t, kDecodeErrorNames.size()> decode_errors{};
  uint64_t lease_waits = 0;                       ///< times that a GET has waited for a fill
  std::map<std::string, FillCounts> lease_fills;  ///< by entry of lease_prefixes
  NearCacheCounters near_cache;
  uint64_t kept_deletes = 0;  ///< gauge: only in the report of worker 0, for the whole process
  uint64_t replayed_deletes = 0;
  uint64_t kept_delete_overflows = 0;
  Failures failures{};
  /// As the clients see it, by CommandClass. relay/meter.h says how the commands are sampled.
  std::array<LatencyHistogram, kCommandClassNames.size()> latency_by_class;
  FineHistogram latency;  ///< of all classes but the blocking commands
};

}  // namespace quorate::link
