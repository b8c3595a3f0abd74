#include "proxy/drill/plan/abort_condition.h"

#include <fmt/format.h>

#include "proxy/drill/plan/scenario.h"

namespace quorate::drill {

namespace {

/// Returns the metric as text if it is above the condition's limit, or an empty string.
std::string excess(const AbortCondition& condition, const TrafficReading& first,
                   const TrafficReading& last) {
  using Metric = AbortCondition::Metric;
  if (condition.metric == Metric::kPause || condition.metric == Metric::kP99) {
    const base::Duration time = condition.metric == Metric::kPause ? last.longest_pause : last.p99;
    if (time <= condition.time) return {};
    return fmt::format("{:.1f} ms", std::chrono::duration<double, std::milli>(time).count());
  }
  uint64_t count = condition.metric == Metric::kLost ? last.lost : last.unknown - first.unknown;
  if (condition.metric == Metric::kErrors) count += last.errors - first.errors;
  if (!condition.is_share) {
    return static_cast<double>(count) > condition.limit ? std::to_string(count) : "";
  }
  const uint64_t commands = last.commands - first.commands;
  const bool exceeds = commands >= kFewestJudgedCommands &&
                       static_cast<double>(count) > condition.limit * static_cast<double>(commands);
  return exceeds ? fmt::format("{} of {} recent commands", count, commands) : "";
}

}  // namespace

std::string written(const AbortCondition& condition) {
  const bool is_time = condition.metric >= AbortCondition::Metric::kPause;
  return fmt::format("{} > {}", kAbortMetrics[static_cast<size_t>(condition.metric)],
                     is_time              ? written_time(condition.time)
                     : condition.is_share ? written_share(condition.limit)
                                          : fmt::format("{:.0f}", condition.limit));
}

std::optional<std::string> AbortMonitor::evaluate(const std::string& traffic,
                                                  const TrafficReading& reading,
                                                  base::Instant now) {
  std::deque<Past>& past = pasts_[traffic];
  if (past.empty()) past.push_back({now, {}});
  // A sum falls when one of its proxies does not answer. The window then starts again.
  const TrafficReading& before = past.back().reading;
  if (reading.commands < before.commands || reading.errors < before.errors ||
      reading.unknown < before.unknown) {
    past.clear();
  }
  past.push_back({now, reading});
  while (past.size() > 1 && past[1].time <= now - kAbortWindow) past.pop_front();
  for (const AbortCondition& condition : conditions_) {
    const std::string metric = excess(condition, past.front().reading, reading);
    if (!metric.empty()) return fmt::format("{}: {} at {}", written(condition), metric, traffic);
  }
  return std::nullopt;
}

}  // namespace quorate::drill
