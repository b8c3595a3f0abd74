// The verdict on one pool: each expectation of its hypothesis, against the measurements.
//
// An expectation holds only if it was checked. Without evidence it is unproven, which is no pass.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/drill/report/measurements.h"

namespace quorate::drill {

/// Ascending from good to bad.
enum class CheckOutcome : uint8_t { kPassed, kUnproven, kFailed };

struct Expectation {
  std::string name;    ///< such as "longest_pause"
  std::string wanted;  ///< such as "no pause over 500 ms"
  std::string found;   ///< the numbers, or why there are none
  CheckOutcome outcome = CheckOutcome::kPassed;
};

std::vector<Expectation> evaluate(const DrillRecord& record, const PoolMeasurements& measured);

/// Returns what a pass must not hide, such as "12 writes lost; 1 stale read", or nullopt.
std::optional<std::string> harm_to_writes(const PoolMeasurements& measured);

}  // namespace quorate::drill
