// The script that runs a command on keys with leases (scripts/lease.lua), and its records. Pure.
//
// A command is an EVAL. So a server needs no preparation, and no -NOSCRIPT can make a DEL fail.
// Only the miss of a GET is an EVALSHA, because LeaseWaits can send it again.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/link/pool_limits.h"
#include "consensus/cluster/cluster_version.h"
#include "consensus/cluster/key_policies.h"

namespace quorate::redis {

/// The record of a key has this prefix and the key's name. It is on the server of that key.
inline constexpr std::string_view kLeaseRecordPrefix = "~q:lease:";
inline constexpr std::string_view kLeaseSumEnd = "~q:sum";

/// Returns the key that has the size of a prefix's records on one server, and that stays there.
inline std::string lease_sum_key(std::string_view prefix) {
  return std::string(kLeaseRecordPrefix).append(prefix.substr(0, UINT8_MAX)).append(kLeaseSumEnd);
}
inline bool is_lease_sum_key(std::string_view name) {
  return name.starts_with(kLeaseRecordPrefix) && name.ends_with(kLeaseSumEnd);
}

/// A script for a server that takes keys over. KEYS[1] is a sum, and ARGV[1] its field `full` at
/// the former server. Each key may have been deleted there.
inline constexpr std::string_view kTakeUncountedMisses =
    "local clock, full = redis.call('TIME'), tonumber(ARGV[1]) "
    "local now = clock[1] * 1000 + math.floor(clock[2] / 1000) "
    "if full <= now then return end "
    "full = math.max(full, tonumber(redis.call('HGET', KEYS[1], 'full')) or 0) "
    "redis.call('HSET', KEYS[1], 'full', full, 'all', now) "
    "redis.call('PEXPIREAT', KEYS[1], math.max(full, now + redis.call('PTTL', KEYS[1])))";

/// Returns the key whose place on the ring decides the server of `name`.
inline std::string_view placing_key(std::string_view name) {
  return name.starts_with(kLeaseRecordPrefix) ? name.substr(kLeaseRecordPrefix.size()) : name;
}

enum class LeaseCall : uint8_t {
  kCommand,     ///< EVAL of lease.lua
  kMiss,        ///< EVALSHA of first_miss.lua and lease.lua; only for `miss`, `get` and `count`
  kMissByText,  ///< EVAL of the same, after which the server knows the SHA1
};

/// Appends the call that runs `command`: a command that the script knows, with its name.
/// REQUIRES: the key has leases, unless the command is MGET, MSET, DEL or UNLINK.
/// The records have bounds from cluster version 4 on: an older script knows no uncounted miss.
void append_lease_call(std::string& out, const cluster::KeyPolicies& policies,
                       const link::PoolLimits& limits, cluster::ClusterVersion version,
                       std::span<const std::string_view> command, LeaseCall call);

/// Returns the command inside a request of append_lease_call(), or nullopt for any other request.
std::optional<std::span<const std::string_view>> command_in_lease_call(
    std::span<const std::string_view> request);

}  // namespace quorate::redis
