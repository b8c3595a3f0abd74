// The counters of one worker. They are not atomic: only that worker reads them, and other threads
// get copies.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "consensus/base/time.h"

namespace quorate::link {

/// Latencies in buckets that double: up to 16 µs, 32 µs, … 16.8 s, and longer.
struct LatencyHistogram {
  static constexpr size_t kBounds = 21;
  /// Returns the upper bound of bucket `i`, in microseconds.
  static constexpr uint64_t bound_us(size_t i) { return uint64_t{16} << i; }

  void record(base::Duration latency) {
    const uint64_t us = static_cast<uint64_t>(std::max<int64_t>(latency.count(), 0)) / 1000;
    const size_t bucket = us <= 16 ? 0 : static_cast<size_t>(std::bit_width((us - 1) >> 4));
    ++buckets[std::min(bucket, kBounds)];
    sum_us += us;
  }

  std::array<uint64_t, kBounds + 1> buckets{};  ///< the last bucket has no upper bound
  uint64_t sum_us = 0;
};

struct BackendCounters {
  uint64_t requests = 0;  ///< sent or queued
  uint64_t replies = 0;   ///< answered in time
  uint64_t request_bytes = 0;
  uint64_t reply_bytes = 0;
  uint64_t unavailable = 0;       ///< refused: certainly not executed
  uint64_t unknown = 0;           ///< writes sent and not answered
  uint64_t unknown_pops = 0;      ///< the blocking commands among `unknown`
  uint64_t timed_out = 0;         ///< reads not answered in time
  uint64_t retried = 0;           ///< reads sent a second time
  uint64_t connects = 0;          ///< connections that became ready
  uint64_t reply_mismatches = 0;  ///< times that replies did not match their requests
  uint64_t connect_failures = 0;
  uint64_t connections_lost = 0;
  uint64_t failures_in_a_row = 0;  ///< gauge: failed connections and timeouts since the last reply
  uint64_t in_flight = 0;          ///< gauge: requests without a reply
  uint64_t connected = 0;          ///< gauge: ready connections
  uint64_t waiting_replies = 0;    ///< gauge: a primary's replies that wait for its followers
  uint64_t rounds = 0;             ///< times that a primary's followers were asked for an echo
  uint64_t repeated_rounds = 0;    ///< rounds that were sent because an earlier round had failed
  LatencyHistogram latency;
};

/// Limits that a client can run into, and their keys in quorate.toml.
enum class ClientLimit : uint8_t {
  kMaxClientOutput,
  kSideConnections,
  kPinnedConnections,
  kMaxSplit,
  kMaxMemory,
  kUnfinishedTimeout,
};
inline constexpr std::array<std::string_view, 6> kClientLimitKeys = {
    "max_client_output", "side_connections", "pinned_connections",
    "max_split",         "max_memory",       "unfinished_timeout"};

struct PoolCounters {
  uint64_t clients = 0;  ///< gauge: connected clients
  uint64_t blocked = 0;  ///< gauge: clients in a blocking command
  uint64_t clients_accepted = 0;
  uint64_t clients_refused = 0;  ///< above max_clients, or without memory
  uint64_t clients_cut_off = 0;  ///< closed because too much was held for them
  uint64_t commands = 0;
  uint64_t own_errors = 0;  ///< error replies that this proxy made itself
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
  uint64_t auth_failures = 0;                 ///< logins with a wrong user or password
  uint64_t scripts_without_keys = 0;          ///< see redis::UndeclaredKeys
  uint64_t scripts_with_undeclared_keys = 0;  ///< see redis::UndeclaredKeys
  std::array<uint64_t, kClientLimitKeys.size()> limits_reached{};  ///< by ClientLimit
};

}  // namespace quorate::link
