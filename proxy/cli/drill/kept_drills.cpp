// The reports that the proxies keep: `quorate drill list`, `show` and `stop`.
#include <fmt/format.h>

#include <ostream>
#include <utility>

#include "consensus/base/format.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/drill/drill_command.h"
#include "proxy/cli/drill/scenario_file.h"
#include "proxy/cli/table.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/utf8.h"
#include "proxy/drill/report/report.h"

namespace quorate::cli {

namespace {

DrillResult<std::string> kept_report(AdminPorts& ports, uint64_t number) {
  const auto answer = ports.get_with_client_data(fmt::format("/api/v1/drills/{}", number));
  if (answer.ok()) {
    if (drill::read_summary(answer.value())) return answer.value();
    return base::Failure{
        DrillProblem{.text = "the admin port's reply is not the report of a drill"}};
  }
  if (answer.error().exit_code != kExitFailed) return base::Failure{answer.error()};
  return base::Failure{DrillProblem{
      .text = fmt::format("no report of drill {} is kept; see `quorate drill list`", number)}};
}

}  // namespace

int print_problem(const DrillProblem& problem, std::ostream& err) {
  err << "quorate: " << config::printable(problem.text) << "\n";
  return problem.exit_code;
}

DrillResult<drill::Scenario> kept_scenario(AdminPorts& ports, uint64_t number) {
  const auto report = kept_report(ports, number);
  if (!report.ok()) return base::Failure{report.error()};
  const drill::ReportSummary heading =
      drill::read_summary(report.value()).value_or(drill::ReportSummary{});
  auto scenario = read_scenario(heading.scenario, "");
  if (scenario.ok()) return std::move(scenario).value();
  return base::Failure{
      DrillProblem{.text = fmt::format(
                       "the report of drill {} does not say what the drill did{}", number,
                       heading.scenario.empty() ? "" : ": " + scenario.error().front().message)}};
}

int run_drill_list(const DrillOptions& options, std::ostream& out, std::ostream& err) {
  const auto answer = AdminPorts(options.admins).get("/api/v1/drills");
  if (!answer.ok()) return print_problem(answer.error(), err);
  Table table({"DRILL", "VERDICT", "BEGAN", "BY", "TITLE"});
  const auto list = common::read_json_loosely<drill::DrillList>(answer.value());
  for (const drill::ReportSummary& row : list.drills) {
    const auto text = [](const std::string& words) { return config::printable(cell_of(words)); };
    table.add({std::to_string(row.number), text(row.verdict.name),
               base::format_date_ms(row.began_ms), text(row.by), text(row.title)});
  }
  write(table, list.drills, options.output == "json" ? OutputForm::kJson : form_for_people(), out);
  return kExitOk;
}

int run_drill_show(const DrillOptions& options, std::ostream& out, std::ostream& err) {
  AdminPorts ports(options.admins);
  if (options.output == "toml") {
    const auto scenario = kept_scenario(ports, options.number);
    if (!scenario.ok()) return print_problem(scenario.error(), err);
    out << drill::scenario_toml(scenario.value());
    return kExitOk;
  }
  const auto kept = kept_report(ports, options.number);
  if (!kept.ok()) return print_problem(kept.error(), err);
  const std::string& report = kept.value();
  out << (options.output == "json"       ? report + "\n"
          : options.output == "html"     ? drill::report_page(report)
          : options.output == "markdown" ? drill::render_markdown(report)
          : options.output == "junit"    ? drill::render_junit(report)
                                         : drill::render_text(report, stdout_has_colour()));
  return kExitOk;
}

int run_drill_stop(const DrillOptions& options, std::ostream& out, std::ostream& err) {
  const auto answer =
      AdminPorts(options.admins)
          .post_drill({.kind = drill::DrillRequest::Kind::kStop, .by = operator_name()});
  if (!answer.ok()) return print_problem(answer.error(), err);
  const auto ended = common::read_json_loosely<drill::DrillEnded>(answer.value());
  if (ended.text.empty()) {
    return print_problem({.text = "the admin port's reply does not say that the drill has ended"},
                         err);
  }
  out << (options.output == "json" ? answer.value() : config::printable(ended.text)) << "\n";
  return kExitOk;
}

}  // namespace quorate::cli
