// The report of a drill. The report is a JSON object that is made from the drill's record. All
// other forms are rendered from that JSON alone, so a kept report reads the same later.
//
// A drill passes only on evidence: an expectation that could not be checked makes the verdict
// "inconclusive". The renderers accept any bytes, because a kept report may be damaged.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/drill/report/drill_record.h"

namespace quorate::drill {

/// Returns the report as JSON, of at most limits::kMaxReportBytes. `earlier` is the last report of
/// the same kind, or is empty.
std::string make_report(const DrillRecord& record, std::string_view earlier = {});

/// What `drill list` and `drill repeat` need from a report.
struct ReportSummary {
  uint64_t number = 0;
  std::string title;
  std::string kind;
  std::string by;
  /// "passed", "failed", "inconclusive", "aborted" (ended early, and no expectation had failed), or
  /// "abandoned" (the drill's command never sent a report).
  std::string verdict;
  int64_t began_ms = 0;
  std::string scenario;  ///< DrillRecord::scenario

  bool passed() const { return verdict == "passed"; }
};

/// Returns the report of a drill whose command sent none.
std::string abandoned_report(const ReportSummary& drill);

/// Returns nullopt if `report` is not a report.
std::optional<ReportSummary> read_summary(std::string_view report);

/// Returns lines of at most 120 columns. The caller adds the names of the files that it wrote.
std::string render_text(std::string_view report, bool colour);
/// Returns JUnit XML, with one test case for each expectation.
std::string render_junit(std::string_view report);
std::string render_markdown(std::string_view report);

}  // namespace quorate::drill
