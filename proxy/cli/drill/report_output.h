// The files that a drill leaves: drill-N.json and drill-N.html, and JUnit and Markdown on request.
// An earlier drill-N.json is never replaced: the new files are then drill-N-2.json and so on.
// "-" in place of the folder or of a file is standard output.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/drill/drill_command.h"

namespace quorate::cli {

/// Creates the folder. Returns why a report could not be written, or nullopt.
std::optional<std::string> prepare_report_files(const DrillOptions& options);
/// Appends the paths of the files to `written`. Returns false, and prints why, if one has failed.
bool write_report_files(const DrillOptions& options, uint64_t number, const std::string& report,
                        std::vector<std::string>& written, std::ostream& err);

/// Returns true if an option names standard output. Then only printed_report() goes there.
bool prints_report(const DrillOptions& options);
/// Returns the report as JUnit or Markdown if that file is "-", and else as JSON.
std::string printed_report(const DrillOptions& options, const std::string& report);

/// Returns the highest N of the files drill-N.json in `folder`, or 0.
uint64_t highest_report_in(const std::string& folder);
/// Returns the newest report of this kind that has passed or failed, or an empty string.
std::string last_report_in(const std::string& folder, const std::string& kind);

}  // namespace quorate::cli
