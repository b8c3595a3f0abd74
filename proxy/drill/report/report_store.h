// ReportStore: the reports that a proxy keeps, by number. Pure.
//
// Invariant: there are at most kMaxReports, of at most kMaxBytes in sum. The lowest numbers leave
// first.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/drill/report/report.h"

namespace quorate::drill {

class ReportStore {
 public:
  static constexpr size_t kMaxReports = 100;
  static constexpr size_t kMaxBytes = size_t{8} << 20;
  /// A higher number could use up the numbers of later drills.
  static constexpr uint64_t kHighestNumber = 1'000'000'000;

  struct Change {
    uint64_t kept = 0;
    std::vector<uint64_t> dropped;
  };

  /// Returns what has changed, or why the report is refused. Replaces a report of the same number.
  base::Result<Change, std::string> keep(std::string report);

  /// Returns nullptr if there is no such report.
  const std::string* find(uint64_t number) const;
  /// Returns 0 if the store is empty.
  uint64_t highest_number() const { return reports_.empty() ? 0 : reports_.rbegin()->first; }
  /// Returns the JSON of /api/v1/drills, the newest drill first.
  std::string list() const;

  /// Returns the numbers that are worth copying to another proxy: all but abandoned drills.
  std::vector<uint64_t> offer() const;
  /// Returns true if another proxy's report of this number would be new here, and would stay.
  bool lacks(uint64_t number) const;

 private:
  struct Kept {
    ReportSummary heading;
    std::string report;
  };

  std::map<uint64_t, Kept> reports_;
  size_t bytes_ = 0;
  uint64_t highest_dropped_ = 0;
};

}  // namespace quorate::drill
