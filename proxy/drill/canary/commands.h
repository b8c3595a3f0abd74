// The canaries' commands and replies in the Redis protocol and in memcached's text protocol.
//
// Every write brings its key's time to live along, so no key stays for ever: a second command in
// the same request does that where the write cannot. Replies are hostile. An error counts as
// "certainly not applied" only if its sender guarantees that; any other error is an unknown
// outcome.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/topology.h"
#include "proxy/drill/canary/operation.h"

namespace quorate::canary {

struct Request {
  std::vector<std::string> commands;  ///< each gets one reply
  size_t main = 0;                    ///< the command whose reply tells the outcome
};

Request request_for(cluster::Protocol protocol, const Operation& operation,
                    std::chrono::seconds life);

/// Returns a write as an operator would type it, such as "SADD ~q:d:7:set:3 k3w11".
std::string describe_write(cluster::Protocol protocol, const Key& key, uint32_t write);

/// Returns the size of the first reply in `bytes`, 0 if it is incomplete, or nullopt if the bytes
/// are no reply.
std::optional<size_t> reply_size(cluster::Protocol protocol, std::string_view bytes);

/// `bytes` is one whole reply. `is_quorate` says that the errors follow quorate's guarantee.
Reply read_reply(cluster::Protocol protocol, const Operation& operation, std::string_view bytes,
                 bool is_quorate);

/// Returns the outcome of an operation that was sent and got no usable reply.
Reply no_reply(const Operation& operation, std::string why);

}  // namespace quorate::canary
