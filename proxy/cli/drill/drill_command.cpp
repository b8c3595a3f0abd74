#include "proxy/cli/drill/drill_command.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <iostream>
#include <memory>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/cli/admin_access.h"
#include "proxy/cli/drill/canary/endpoint_url.h"
#include "proxy/cli/drill/drill_run.h"
#include "proxy/cli/drill/drill_targets.h"
#include "proxy/cli/drill/drill_values.h"
#include "proxy/cli/drill/report_output.h"
#include "proxy/cli/drill/scenario_file.h"
#include "proxy/cli/output_form.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/parser/document.h"
#include "proxy/config/substitution.h"
#include "proxy/config/utf8.h"
#include "proxy/drill/plan/scenario.h"
#include "proxy/drill/report/report.h"

namespace quorate::cli {

namespace {

struct PlannedHypothesis : drill::Hypothesis {
  JSON_FIELDS(lost_writes, named("longest_pause_ms", longest_pause), errors,
              named("healthy_within_ms", healthy_within))
};

struct PlannedPool {
  std::string name;
  double keys_hit = 0;
  std::string expected;
  PlannedHypothesis hypothesis;

  JSON_FIELDS(name, keys_hit, expected, hypothesis)
};

/// The plan of a drill, for `--output json`.
struct PlannedDrill {
  bool ok = false;
  std::string title;
  std::vector<std::string> refusals;
  std::vector<PlannedPool> pools;
  std::vector<std::string> lines;

  JSON_FIELDS(ok, title, refusals, pools, lines)
};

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
    std::istringstream list(word + ",");  // so that an empty last name counts, too
    for (std::string name; std::getline(list, name, ',');) names.push_back(name);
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
  fault.kind = options.frozen     ? control::FaultKind::kFrozen
               : options.slow     ? control::FaultKind::kSlow
               : options.flaky    ? control::FaultKind::kFlaky
               : options.corrupt  ? control::FaultKind::kCorrupt
               : options.rollback ? control::FaultKind::kRollback
                                  : control::FaultKind::kDead;
  fault.length = drill::kDefaultFaultLength;
  parse("--slow", options.slow, parse_drill_length, fault.delay);
  parse("--flaky", options.flaky, parse_some_percentage, fault.failing);
  parse("--clients", options.clients, parse_some_percentage, fault.clients);
  parse("--for", options.length, parse_drill_length, fault.length);
  if (parse.problem.empty()) {
    parse.problem =
        step.has_target() ? step_problem(step).value_or("") : "the zone's name is empty";
  }
  return step;
}

/// Adds the options to `scenario`, whose limits they override. A scenario without steps gets the
/// step that the verb and the targets name. Returns an error message, or an empty string.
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

base::Result<std::string, std::string> read_standard_input() {
  std::string text;
  for (char next = 0; std::cin.get(next); text += next) {
    if (text.size() == config::kLargestDocument) return base::Failure{std::string("too large")};
  }
  return text;
}

/// One command from its options to its exit code. Each stage returns kExitOk to go on.
class DrillCall {
 public:
  DrillCall(const DrillOptions& options, std::ostream& out, std::ostream& err)
      : options_(options), out_(out), err_(err), ports_(options.admins) {}

  int run() {
    int code = read();
    if (code == kExitOk) code = options_.endpoint ? plan_at_endpoint() : plan_at_fleet();
    if (code == kExitOk) code = review();
    if (code != kExitOk || options_.dry_run) return code;
    code = confirm();
    return code == kExitOk ? conduct() : code;
  }

 private:
  int fail(int exit_code, std::string text) {
    return print_problem({exit_code, std::move(text)}, err_);
  }

  int read() {
    const std::array printed{options_.junit_file == kStandardStream,
                             options_.markdown_file == kStandardStream, options_.output == "json"};
    if (std::ranges::count(printed, true) > 1) {
      return fail(kExitUsage,
                  "only one of --junit -, --markdown - and --output json can have standard output");
    }
    if (options_.verb == "run") {
      if (const int code = read_drill_file()) return code;
    } else if (options_.verb == "repeat") {
      auto kept = kept_scenario(ports_, options_.number);
      if (!kept.ok()) return print_problem(kept.error(), err_);
      scenario_ = std::move(kept).value();
    }
    const std::string problem = apply_options(options_, scenario_);
    return problem.empty() ? kExitOk : fail(kExitUsage, problem);
  }

  int read_drill_file() {
    const auto text = options_.file == kStandardStream
                          ? read_standard_input()
                          : config::read_file(options_.file, config::kLargestDocument);
    if (!text.ok()) return fail(kExitConfiguration, options_.file + ": " + text.error());
    auto scenario = read_scenario(text.value(), options_.file);
    if (!scenario.ok()) {
      err_ << config::render(scenario.error(), error_colour());
      return kExitConfiguration;
    }
    scenario_ = std::move(scenario).value();
    if (scenario_.kind.empty()) scenario_.kind = std::filesystem::path(options_.file).filename();
    return kExitOk;
  }

  int plan_at_endpoint() {
    const auto injected =
        std::ranges::find(scenario_.steps, drill::Step::Kind::kFault, &drill::Step::kind);
    if (injected != scenario_.steps.end()) {
      return fail(kExitUsage, fmt::format("step {}: only quorate can inject a fault; with "
                                          "--endpoint, a step needs run and undo",
                                          injected - scenario_.steps.begin() + 1));
    }
    const auto url = canaries::parse_endpoint_url(*options_.endpoint);
    if (!url.ok()) return fail(kExitUsage, "--endpoint: " + url.error());
    if (has_tls_options() && !url.value().has_tls) {
      return fail(kExitUsage,
                  "--endpoint: with options for TLS, the URL must begin with rediss://, "
                  "rediss+sentinel:// or memcached+tls://");
    }
    const std::string name = public_url(*options_.endpoint);
    scenario_.kind += " at " + name;
    plan_ = drill::plan_for_endpoint(scenario_, name);
    environment_ = endpoint_environment(*options_.endpoint, options_.folder);
    return kExitOk;
  }

  int plan_at_fleet() {
    auto surveyed = read_fleet_info(ports_);
    if (!surveyed.ok()) return print_problem(surveyed.error(), err_);
    FleetInfo fleet_info = std::move(surveyed).value();
    for (const std::string& warning : fleet_info.warnings) {
      err_ << "warning: " << config::printable(warning) << "\n";
    }
    if (!fleet_info.running.empty()) {
      return fail(kExitFailed,
                  "refused: " + fleet_info.running + " still runs; `quorate drill stop` ends it");
    }
    const auto unknown = resolve_targets(scenario_, fleet_info.fleet);
    if (unknown) return fail(kExitFailed, *unknown);
    plan_ = drill::plan_drill(scenario_, fleet_info.fleet);
    for (drill::PoolRecord& pool : plan_.pools) {
      if (fleet_info.listeners.contains(pool.name)) continue;
      pool.without_canaries = "the pool has no listener that this machine reaches";
    }
    environment_ = fleet_environment(ports_, std::move(fleet_info), options_.allows_outage);
    return kExitOk;
  }

  /// Shows the plan, and refuses it if it goes too far.
  int review() {
    const std::vector<std::string> lines = drill::plan_lines(scenario_, plan_);
    const std::vector<std::string> refusals = plan_.refusals();
    const bool is_refused = !refusals.empty() && !options_.allows_outage;
    const bool is_json = options_.output == "json";
    if (is_json && (options_.dry_run || is_refused)) {
      out_ << plan_json(lines, is_refused) << "\n";
    } else {
      std::ostream& stream = options_.dry_run && !prints_report(options_) ? out_ : err_;
      for (const std::string& line : lines) stream << config::printable(line) << "\n";
      stream << std::flush;
    }
    for (const std::string& refusal : refusals) {
      err_ << (is_refused ? "quorate: refused: " : "warning: an outage is allowed: ")
           << config::printable(refusal) << "\n";
    }
    if (is_refused) return fail(kExitFailed, "nothing was done; --allow-outage does it anyway");
    const auto problem = options_.dry_run ? std::nullopt : prepare_report_files(options_);
    return problem ? fail(kExitFailed, *problem) : kExitOk;
  }

  std::string plan_json(const std::vector<std::string>& lines, bool is_refused) const {
    PlannedDrill planned{!is_refused, drill::title_of(scenario_), plan_.refusals(), {}, lines};
    for (const drill::PoolRecord& pool : plan_.pools) {
      planned.pools.push_back({pool.name, pool.keys_hit, pool.expected, {pool.hypothesis}});
    }
    return common::write_json(planned, 2);
  }

  int confirm() {
    const bool is_foreign = options_.verb == "repeat" && scenario_.has_commands();
    if (options_.yes && !is_foreign) return kExitOk;
    if (!is_terminal(STDIN_FILENO)) {
      if (!is_foreign) return fail(kExitUsage, "nothing was done; --yes does it without asking");
      return fail(kExitUsage,
                  fmt::format("nothing was done: the commands above come from a proxy, and --yes "
                              "does not cover them; answer on a terminal, or save `quorate drill "
                              "show {} -o toml`, read that file and run it",
                              options_.number));
    }
    if (is_foreign) err_ << "the commands above come from a proxy; read them before you answer\n";
    err_ << "do it? [y/N] " << std::flush;
    std::string reply;
    std::getline(std::cin, reply);
    if (reply == "y" || reply == "yes") return kExitOk;
    err_ << "nothing was done\n";
    return kExitFailed;
  }

  int conduct() {
    const Interruptions interruptions;
    const auto ran = conduct_drill({scenario_, plan_, *environment_, interruptions}, err_);
    if (!ran.ok()) return print_problem(ran.error(), err_);
    const DrillOutcome& outcome = ran.value();
    std::vector<std::string> files;
    const bool is_written =
        write_report_files(options_, outcome.number, outcome.report, files, err_);
    const bool is_json = options_.output == "json";
    const bool is_printed = is_json || prints_report(options_);
    if (is_printed) out_ << printed_report(options_, outcome.report) << std::flush;
    std::ostream& stream = is_printed ? err_ : out_;
    if (!is_json)
      stream << "\n" + drill::render_text(outcome.report, !is_printed && stdout_has_colour());
    if (!files.empty()) stream << fmt::format("  full report: {}\n", fmt::join(files, "  "));
    if (!options_.endpoint)
      stream << "  to repeat it: quorate drill repeat " << outcome.number << "\n";
    if (!out_.flush()) err_ << "quorate: cannot write to standard output\n";
    return outcome.exit_code == kExitOk && !(is_written && out_) ? kExitFailed : outcome.exit_code;
  }

  const DrillOptions& options_;
  std::ostream& out_;
  std::ostream& err_;
  AdminPorts ports_;
  drill::Scenario scenario_;
  drill::DrillPlan plan_;
  std::unique_ptr<DrillEnvironment> environment_;
};

}  // namespace

int run_drill(const DrillOptions& options, std::ostream& out, std::ostream& err) {
  return DrillCall(options, out, err).run();
}

}  // namespace quorate::cli
