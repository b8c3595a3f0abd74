#include <ostream>

#include <nlohmann/json.hpp>

#include "proxy/cli/apply/apply_command.h"
#include "proxy/cli/apply/comparison.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

std::vector<std::string> lines_of_diff(const FileAndCluster& sides) {
  std::vector<std::string> lines;
  std::set<std::string> paths;
  const auto path_of = [](const std::string& line) { return line.substr(0, line.find(": ")); };
  for (const auto& one : control::differences_to_apply(sides.file, sides.map, sides.context)) {
    lines.push_back(one.text());
    paths.insert(path_of(lines.back()));
  }
  const bool has_differences = !lines.empty();
  for (const std::string& line : sides.context.reload_lines) {
    if (line == kNotReloaded ? !has_differences : !paths.contains(path_of(line)))
      lines.push_back(line);
  }
  lines.insert(lines.end(), sides.needs_restart.begin(), sides.needs_restart.end());
  return lines;
}

}  // namespace

int run_diff(const ApplyOptions& options, std::ostream& out, std::ostream& err) {
  const auto sides = read_file_and_cluster(options, err);
  // Exit code 1 must mean differences, and nothing else.
  if (!sides.ok()) return sides.error() == kExitFailed ? kExitUnreachable : sides.error();
  const std::vector<std::string> lines = lines_of_diff(sides.value());
  if (options.change.form == OutputForm::kJson) {
    const nlohmann::ordered_json result{{"differences", lines}, {"notes", sides.value().notes}};
    out << result.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) << "\n";
  } else {
    for (const std::string& line : lines) out << config::printable(line) << "\n";
    for (const std::string& note : sides.value().notes) err << "note: " << note << "\n";
    if (lines.empty()) err << "no differences\n";
  }
  return lines.empty() ? kExitOk : kExitFailed;
}

}  // namespace quorate::cli
