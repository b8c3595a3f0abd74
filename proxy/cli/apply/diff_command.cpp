#include <ostream>

#include "proxy/cli/apply/apply_command.h"
#include "proxy/cli/apply/comparison.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

/// What `quorate diff --output json` prints.
struct DiffResult {
  std::vector<std::string> differences;
  std::vector<std::string> notes;

  JSON_FIELDS(differences, notes)
};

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
    out << common::write_json(DiffResult{lines, sides.value().notes}, 2) << "\n";
  } else {
    for (const std::string& line : lines) out << config::printable(line) << "\n";
    for (const std::string& note : sides.value().notes) err << "note: " << note << "\n";
    if (lines.empty()) err << "no differences\n";
  }
  return lines.empty() ? kExitOk : kExitFailed;
}

}  // namespace quorate::cli
