// The script that runs a command on keys with leases (scripts/lease.lua), and its records. Pure.
//
// Each call is an EVAL. So a server needs no preparation, and no -NOSCRIPT can make a DEL fail.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/link/pool_limits.h"
#include "consensus/cluster/key_policies.h"

namespace quorate::redis {

/// The record of a key has this prefix and the key's name. It is on the server of that key.
inline constexpr std::string_view kLeaseRecordPrefix = "~q:lease:";

/// Returns the key whose place on the ring decides the server of `name`.
inline std::string_view placing_key(std::string_view name) {
  return name.starts_with(kLeaseRecordPrefix) ? name.substr(kLeaseRecordPrefix.size()) : name;
}

/// Appends the call that runs `command`: a command that the script knows, with its name.
/// REQUIRES: the key has leases, unless the command is MGET, MSET, DEL or UNLINK.
void append_lease_call(std::string& out, const cluster::KeyPolicies& policies,
                       const link::PoolLimits& limits, std::span<const std::string_view> command);

/// Returns the command inside a request of append_lease_call(), or nullopt for any other request.
std::optional<std::span<const std::string_view>> command_in_lease_call(
    std::span<const std::string_view> request);

}  // namespace quorate::redis
