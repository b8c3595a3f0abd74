// The commands of `quorate drill`. Each returns the exit code. Only data goes to `out`: the report,
// or the plan of a dry run.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/drill/admin_ports.h"
#include "proxy/drill/plan/scenario.h"

namespace quorate::cli {

/// The command line as it was typed.
struct DrillOptions {
  using Given = std::optional<std::string>;

  std::string verb;  ///< "backend"
  std::vector<std::string> admins;
  std::vector<std::string> targets;
  std::string file;
  Given endpoint;
  uint64_t number = 0;

  bool frozen = false;
  bool corrupt = false;
  bool rollback = false;
  Given slow;
  Given flaky;
  Given clients;
  Given length;

  Given max_lost;
  Given max_pause;
  Given max_errors;
  Given healthy_within;
  std::vector<std::string> abort_if;
  Given warm_up;
  Given recovery;
  Given rate;

  bool dry_run = false;
  bool yes = false;
  bool allows_outage = false;
  std::string output;  ///< "json" …; empty for a person
  std::string folder = ".";
  std::string junit_file;
  std::string markdown_file;
};

/// Plans a drill, asks, runs it and reports.
int run_drill(const DrillOptions& options, std::ostream& out, std::ostream& err);
int run_drill_list(const DrillOptions& options, std::ostream& out, std::ostream& err);
int run_drill_show(const DrillOptions& options, std::ostream& out, std::ostream& err);
int run_drill_stop(const DrillOptions& options, std::ostream& out, std::ostream& err);

/// Returns what an earlier drill did. Its commands come from the network, and deserve no trust.
DrillResult<drill::Scenario> kept_scenario(AdminPorts& ports, uint64_t number);

/// Prints the problem, and returns its exit code.
int print_problem(const DrillProblem& problem, std::ostream& err);

}  // namespace quorate::cli
