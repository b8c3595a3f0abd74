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
#include <vector>

#include "proxy/common/json_fields.h"
#include "proxy/drill/report/drill_record.h"

namespace quorate::drill {

/// Returns the report as JSON, of at most limits::kMaxReportBytes. `earlier` is the last report of
/// the same kind, or is empty.
std::string make_report(const DrillRecord& record, std::string_view earlier = {});

enum class Verdict : uint8_t {
  kPassed,
  kInconclusive,
  kFailed,
  kAborted,    ///< the drill has ended early, and no expectation had failed
  kAbandoned,  ///< the drill's command never sent a report
};
JSON_NAMES(Verdict, "passed", "inconclusive", "failed", "aborted", "abandoned")

/// What `drill list` and `drill repeat` need from a report.
struct ReportSummary {
  uint64_t number = 0;
  std::string title;
  std::string kind;
  std::string by;
  common::OpenEnum<Verdict> verdict;
  int64_t began_ms = 0;
  std::string scenario;  ///< DrillRecord::scenario; a DrillList lacks it

  /// Returns true if a later drill of the same kind can be compared with this one.
  bool is_judged() const { return verdict == Verdict::kPassed || verdict == Verdict::kFailed; }

  JSON_FIELDS(number, defaulted(title), verdict, defaulted(by), defaulted(began_ms),
              defaulted(kind), omit_empty(scenario))
};

/// The reply to GET /api/v1/drills.
struct DrillList {
  std::vector<ReportSummary> drills;  ///< the newest first

  JSON_FIELDS(drills)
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
/// Returns one HTML file. Fields that are missing or have an unexpected type are left out.
std::string report_page(std::string_view report_json);

}  // namespace quorate::drill
