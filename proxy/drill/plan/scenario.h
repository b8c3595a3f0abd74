// Scenario: what a drill shall do, as the command line or a drill file says it. A scenario knows
// nothing about the fleet; drill_plan.h brings the two together.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/control/faults/fault.h"
#include "proxy/drill/plan/abort_condition.h"
#include "proxy/drill/report/drill_record.h"

namespace quorate::drill {

inline constexpr base::Duration kDefaultFaultLength = std::chrono::seconds(30);
inline constexpr base::Duration kDefaultCommandTimeout = std::chrono::seconds(30);
inline constexpr base::Duration kDefaultWarmUp = std::chrono::seconds(3);
inline constexpr uint32_t kDefaultCanaryRate = 200;

struct Step {
  enum class Kind : uint8_t {
    kFault,    ///< the proxies inject `fault`
    kCommand,  ///< the shell runs `run`, and later `undo`; `fault` may say what the commands do
    kPause,
  };

  Kind kind = Kind::kFault;
  control::Fault fault;      ///< `fault.length` is the length of a step of any kind
  bool hits_leader = false;  ///< the target is the proxy that is the leader when the step begins
  std::string name;          ///< stands for `run` in the report
  std::string run;
  std::string undo;
  base::Duration timeout = kDefaultCommandTimeout;  ///< of `run`, and of `undo`
  bool waits_until_healthy = true;                  ///< before the next step begins

  bool has_target() const;
  bool operator==(const Step&) const = default;
};

struct Scenario {
  std::string title;      ///< empty: the steps give the title
  std::string kind;       ///< drills of one kind are compared; empty: the first step gives the kind
  Hypothesis hypothesis;  ///< overrides the defaults of every pool
  std::map<std::string, Hypothesis> pool_hypotheses;  ///< overrides `hypothesis`
  std::vector<AbortCondition> abort_if;
  base::Duration warm_up = kDefaultWarmUp;  ///< the canaries run so long before the first step
  /// The longest wait until all is healthy again. Nullopt: as long as the hypothesis allows.
  std::optional<base::Duration> recovery;
  uint32_t rate = kDefaultCanaryRate;  ///< the canaries' commands per second, in each pool
  std::vector<Step> steps;

  bool has_commands() const;
};

/// Returns words such as "backend 10.0.1.1:6379 dead", without the step's length.
std::string describe(const Step& step);
std::string title_of(const Scenario& scenario);
std::string kind_of(const Scenario& scenario);
/// Returns the scenario as a drill file.
std::string scenario_toml(const Scenario& scenario);

/// Returns `base` with the limits that `overrides` sets.
Hypothesis overridden(Hypothesis base, const Hypothesis& overrides);

/// These three return a value as a drill file has it: 1500ms, 0.1%, "a\nb". The quoted text shows
/// every character that a terminal would hide or obey as an escape.
std::string written_time(base::Duration time);
std::string written_share(double share);
std::string written_text(std::string_view text);

}  // namespace quorate::drill
