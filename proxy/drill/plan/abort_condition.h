// AbortCondition: a limit, such as "errors > 1%", at which a drill ends its fault at once.
//
// A condition is evaluated for each kind of traffic by itself: the canaries of one pool, or its
// real clients. Errors and unknown outcomes count only in the last kAbortWindow, so a long quiet
// time before them does not hide them. As in a hypothesis, "errors" includes the unknown outcomes.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::drill {

inline constexpr base::Duration kAbortWindow = std::chrono::seconds(5);
/// A share of fewer commands says nothing, and is not evaluated.
inline constexpr uint64_t kFewestJudgedCommands = 20;

struct AbortCondition {
  enum class Metric : uint8_t { kErrors, kUnknown, kLost, kPause, kP99 };

  Metric metric = Metric::kErrors;
  bool is_share = false;  ///< only for kErrors and kUnknown
  double limit = 0;       ///< a share from 0 to 1, or a count
  base::Duration time{};  ///< the limit of kPause and kP99

  bool operator==(const AbortCondition&) const = default;
};

/// In the order of AbortCondition::Metric.
inline constexpr const char* kAbortMetrics[] = {"errors", "unknown", "lost", "pause", "p99"};

/// Returns the condition as an operator writes it.
std::string written(const AbortCondition& condition);

/// The stats of one kind of traffic since the drill began.
struct TrafficReading {
  uint64_t commands = 0;
  uint64_t errors = 0;
  uint64_t unknown = 0;
  uint64_t lost = 0;
  base::Duration longest_pause{};
  base::Duration p99{};
};

class AbortMonitor {
 public:
  explicit AbortMonitor(std::vector<AbortCondition> conditions)
      : conditions_(std::move(conditions)) {}

  /// Returns why the drill must end, or nullopt. `traffic` names who was read, such as "the
  /// canaries of pool cache".
  std::optional<std::string> evaluate(const std::string& traffic, const TrafficReading& reading,
                                      base::Instant now);

 private:
  struct Past {
    base::Instant time;
    TrafficReading reading;
  };

  std::vector<AbortCondition> conditions_;
  std::map<std::string, std::deque<Past>> pasts_;  // the first is the start of the window
};

}  // namespace quorate::drill
