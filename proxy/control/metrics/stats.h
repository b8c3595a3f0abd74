// Stats: the recent rate, errors and latency of a pool, a backend or a command.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "backends/link/counters.h"
#include "proxy/admin/traffic_replies.h"

namespace quorate::control {

struct Stats {
  double rate = 0;                 ///< per second, as the two rates below
  double error_rate = 0;           ///< the fleet's fault, unknown outcomes included
  double client_error_rate = 0;    ///< the client's own fault
  std::optional<uint64_t> p50_us;  ///< nullopt if nothing was answered
  std::optional<uint64_t> p99_us;
};

/// Returns true for an error that is about the request, such as WRONGTYPE.
bool is_clients_fault(link::ErrorCode code);
/// Returns false for these errors, and for redirections.
bool is_servers_fault(link::ErrorCode code);

/// Adds each count of `more` to the count at the same place in `sum`, which has the same size.
void add_each(std::span<uint64_t> sum, std::span<const uint64_t> more);

/// Returns `rate` with at most two decimals.
double rounded_rate(double rate);

/// Returns the stats with rounded rates.
admin::StatsReply reply_of(const Stats& stats);

}  // namespace quorate::control
