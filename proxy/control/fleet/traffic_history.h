// TrafficHistory: ten minutes of the fleet's requests, errors and p99, for each pool. Pure.
//
// A step has the five seconds before it, so a report that is lost or overtaken hides no error.
// A pool costs 20 KiB, and is forgotten when no proxy has it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "proxy/common/json_fields.h"
#include "proxy/control/fleet/fleet_stats.h"

namespace quorate::control {

class TrafficHistory {
 public:
  static constexpr std::chrono::milliseconds kStep{1000};
  static constexpr size_t kSteps = 600;

  /// Called about once in kStep.
  void add(const FleetStats& fleet, base::Instant now);
  /// Returns the body of /api/v1/history. `now_ms` is `now` in ms since 1970.
  std::string json(base::Instant now, uint64_t now_ms) const;

 private:
  /// Each list has one value for each step, the oldest first.
  struct Pool {
    std::deque<double> requests;
    std::deque<double> errors;
    std::deque<std::optional<uint64_t>> p99_us;

    JSON_FIELDS(requests, errors, p99_us)
  };
  struct Reply;

  std::map<std::string, Pool> pools_;
  std::deque<size_t> missing_;  ///< how many proxies each step lacks
  std::optional<base::Instant> end_;
};

}  // namespace quorate::control
