#include "proxy/drill/report/report_store.h"

#include <utility>

#include "consensus/base/limits.h"
#include "proxy/common/json_fields.h"

namespace quorate::drill {

base::Result<ReportStore::Change, std::string> ReportStore::keep(std::string report) {
  const auto refuse = [](const char* why) { return base::Failure{std::string(why)}; };
  if (report.size() > limits::kMaxReportBytes) return refuse("the report is larger than 1 MiB");
  std::optional<ReportSummary> heading = read_summary(report);
  if (!heading) return refuse("this is not a drill's report");
  const uint64_t number = heading->number;
  if (number == 0 || number > kHighestNumber) return refuse("the report has no valid number");
  if (number <= highest_dropped_) return refuse("the report is older than all that are kept");
  heading->scenario = {};
  Kept& place = reports_[number];
  bytes_ = bytes_ - place.report.size() + report.size();
  place = {std::move(*heading), std::move(report)};
  Change change{.kept = number, .dropped = {}};
  while (reports_.size() > kMaxReports || bytes_ > kMaxBytes) {
    const auto oldest = reports_.extract(reports_.begin());
    bytes_ -= oldest.mapped().report.size();
    highest_dropped_ = oldest.key();
    change.dropped.push_back(oldest.key());
  }
  return change;
}

const std::string* ReportStore::find(uint64_t number) const {
  const auto found = reports_.find(number);
  return found == reports_.end() ? nullptr : &found->second.report;
}

std::string ReportStore::list() const {
  DrillList list;
  for (auto kept = reports_.rbegin(); kept != reports_.rend(); ++kept) {
    list.drills.push_back(kept->second.heading);
  }
  return common::write_json(list) + "\n";
}

std::vector<uint64_t> ReportStore::offer() const {
  std::vector<uint64_t> numbers;
  for (const auto& [number, kept] : reports_) {
    if (!lacks(number)) numbers.push_back(number);
  }
  return numbers;
}

bool ReportStore::lacks(uint64_t number) const {
  if (number <= highest_dropped_ || number > kHighestNumber) return false;
  const auto found = reports_.find(number);
  return found == reports_.end() || found->second.heading.verdict == Verdict::kAbandoned;
}

}  // namespace quorate::drill
