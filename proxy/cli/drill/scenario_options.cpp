#include "proxy/cli/drill/scenario_options.h"

#include <string_view>
#include <vector>

#include "proxy/cli/drill/drill_values.h"

namespace quorate::cli {

namespace {

/// Parses options, and keeps the first error.
struct OptionParser {
  template <typename T, typename Into>
  void operator()(std::string_view option, const DrillOptions::Given& given,
                  Parsed<T> (*parser)(std::string_view), Into& into) {
    if (!given || !problem.empty()) return;
    const Parsed<T> parsed = parser(*given);
    if (parsed.ok()) {
      into = parsed.value();
    } else {
      problem = std::string(option) + ": " + parsed.error();
    }
  }

  std::string problem;
};

std::vector<std::string> split_at_commas(const std::vector<std::string>& words) {
  std::vector<std::string> names;
  for (const std::string& word : words) {
    names.emplace_back();
    for (const char letter : word) {
      if (letter == ',') {
        names.emplace_back();
      } else {
        names.back() += letter;
      }
    }
  }
  return names;
}

drill::Step step_of(const DrillOptions& options, OptionParser& parse) {
  drill::Step step{.hits_leader = options.verb == "leader"};
  control::Fault& fault = step.fault;
  if (options.verb == "backend") fault.backends = split_at_commas(options.targets);
  if (options.verb == "zone") fault.zone = options.targets.front();
  if (options.verb == "proxy") fault.proxies = split_at_commas(options.targets);
  if (options.verb == "cut") {
    fault.side_a = split_at_commas({options.targets.front()});
    fault.side_b = split_at_commas({options.targets.back()});
  }
  fault.kind = options.frozen  ? control::FaultKind::kFrozen
               : options.slow  ? control::FaultKind::kSlow
               : options.flaky ? control::FaultKind::kFlaky
                               : control::FaultKind::kDead;
  fault.length = drill::kDefaultFaultLength;
  parse("--slow", options.slow, parse_drill_length, fault.delay);
  parse("--flaky", options.flaky, parse_some_percentage, fault.failing);
  parse("--clients", options.clients, parse_some_percentage, fault.clients);
  parse("--for", options.length, parse_drill_length, fault.length);
  if (parse.problem.empty()) {
    parse.problem = step.has_target() ? step_problem(step) : "the zone's name is empty";
  }
  return step;
}

}  // namespace

std::string apply_options(const DrillOptions& options, drill::Scenario& scenario) {
  OptionParser parse;
  if (scenario.steps.empty()) scenario.steps.push_back(step_of(options, parse));
  drill::Hypothesis overrides;
  parse("--max-lost", options.max_lost, parse_drill_count, overrides.lost_writes);
  parse("--max-pause", options.max_pause, parse_drill_time, overrides.longest_pause);
  parse("--max-errors", options.max_errors, parse_percentage, overrides.errors);
  parse("--healthy-within", options.healthy_within, parse_drill_length, overrides.healthy_within);
  scenario.hypothesis = drill::overridden(scenario.hypothesis, overrides);
  for (auto& [pool, own] : scenario.pool_hypotheses) own = drill::overridden(own, overrides);
  for (const std::string& condition : options.abort_if) {
    parse("--abort-if", condition, parse_abort_condition, scenario.abort_if.emplace_back());
  }
  parse("--warm-up", options.warm_up, parse_drill_time, scenario.warm_up);
  parse("--recovery", options.recovery, parse_drill_length, scenario.recovery);
  parse("--rate", options.rate, parse_canary_rate, scenario.rate);
  return parse.problem;
}

}  // namespace quorate::cli
