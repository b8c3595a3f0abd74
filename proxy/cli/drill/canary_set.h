// CanarySet: the canaries of all pools that a drill hits.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/drill/canary/canaries.h"
#include "proxy/cli/drill/fleet_reader.h"
#include "proxy/drill/plan/abort_condition.h"
#include "proxy/drill/plan/scenario.h"
#include "proxy/drill/report/drill_record.h"

namespace quorate::cli {

class CanarySet {
 public:
  /// Returns why the canaries cannot start, or nullopt.
  std::optional<std::string> start(const CanaryOptions& options);

  /// Returns what the canaries of each pool have seen so far.
  std::map<std::string, drill::TrafficReading> readings() const;
  /// Looks for every acknowledged write, and puts the results into `pools`. `shift_ms` turns this
  /// machine's time into the cluster's.
  void finish(std::vector<drill::PoolRecord>& pools, base::Duration max_wait, int64_t shift_ms);

 private:
  std::map<std::string, std::unique_ptr<Canaries>> canaries_;
};

/// Returns the options that the canaries of all pools share. The drill lasts at most `length`.
CanaryOptions common_canary_options(const drill::Scenario& scenario, base::Duration length);
/// Returns `options` with what a pool of the fleet needs. `fleet_info` must outlive the canaries.
/// REQUIRES: the pool has a listener.
CanaryOptions canary_options(CanaryOptions options, const std::string& pool,
                             const FleetInfo& fleet_info);

}  // namespace quorate::cli
