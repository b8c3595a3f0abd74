// The proxy's own requests that precede a client's script: SCRIPT LOAD, and the probes in pools
// that retry refused requests. A server refuses a probe for the same reasons as its script, and no
// script can write that reply (relay/backends/script_errors.h).
//
//   a Redis Cluster        EXISTS with the script's keys: MOVED, ASK, TRYAGAIN, CLUSTERDOWN
//   shards and Sentinel    a write that changes nothing: READONLY, NOREPLICAS, MASTERDOWN, LOADING
#pragma once

#include <cstddef>
#include <string_view>

#include "proxy/redis/common/command.h"

namespace quorate::redis {

/// Sends SCRIPT LOAD, and drops its reply.
void load_script_quietly(Core& relay, Session& session, link::Link& link, std::string_view body);
/// Sends the probe, if the pool needs one. The script must follow after `distance` other requests.
void probe_before_script(Core& relay, link::Link& link, const wire::CommandSpec& spec,
                         Arguments arguments, size_t distance = 0);
/// Like probe_before_script(), for a transaction that has `commands` before its EXEC.
void probe_before_transaction(Core& relay, link::Link& link, size_t commands);

}  // namespace quorate::redis
