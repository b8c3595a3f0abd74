// Report: the fields of a drill's report. make_report() writes them, and the renderers read them.
// A kept report may be damaged or hostile, so it is read by common::read_json_loosely().
//
// Times are in ms since 1970.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proxy/common/json_fields.h"
#include "proxy/drill/report/measurements.h"
#include "proxy/drill/report/report.h"
#include "proxy/drill/report/verdict.h"

namespace quorate::drill {

JSON_NAMES(CheckOutcome, "passed", "unproven", "failed")
JSON_FIELDS_OF(ReportLine, self.label, self.text, omit_empty(self.client_data))
JSON_FIELDS_OF(FaultWindow, self.what, self.began_ms, self.ended_ms, self.backends, self.proxies)
JSON_FIELDS_OF(LostWrite, self.key, self.command, self.acknowledged_ms)

struct ReportedCounts {
  uint64_t commands = 0;
  uint64_t errors = 0;
  uint64_t unknown = 0;
  uint64_t p50_us = 0;
  uint64_t p99_us = 0;

  JSON_FIELDS(commands, errors, unknown, p50_us, p99_us)
};

struct SeriesPoint {
  int64_t time_ms = 0;
  int64_t length_ms = 0;
  ReportedCounts counts{};

  JSON_FIELDS(time_ms, length_ms, flatten(counts))
};

/// What the real clients of a pool have seen.
struct ReportedClients {
  ReportedCounts total{};
  std::map<std::string, uint64_t> errors_by_kind{};
  uint64_t longest_pause_us = 0;
  // Each phase is nullopt if it had no command.
  std::optional<ReportedCounts> before{};
  std::optional<ReportedCounts> during{};
  std::optional<ReportedCounts> after{};
  std::vector<AffectedClient> worst{};
  std::vector<SeriesPoint> series{};

  JSON_FIELDS(flatten(total), errors_by_kind, longest_pause_us, before, during, after, worst,
              series)
};

struct ReportedCanaries : CanaryResults {
  int64_t longest_pause_us = 0;
  std::vector<SeriesPoint> series{};

  JSON_FIELDS(commands, acknowledged, lost, missed, unchecked, errors, unknown, errors_by_kind,
              stale_reads, unexpected, wrong_replies, linearizable, violation, longest_pause_us,
              longest_pause_began_ms, lost_writes, series)
};

/// The writes that one failover has lost.
struct ReportedLoss {
  int64_t time_ms = 0;
  uint64_t count = 0;
  bool is_exact = false;
  std::vector<std::string> keys{};
  std::string file{};
  std::string proxy{};       ///< the proxy that has the file
  bool keys_hidden = false;  ///< set by admin::without_client_data()

  JSON_FIELDS(time_ms, count, is_exact, keys, file, proxy, omit_empty(keys_hidden))
};

struct ReportedEvent : ObservedEvent {
  int64_t time_ms = 0;  ///< of the first occurrence

  JSON_FIELDS(time_ms, last_ms, kind, pool, backend, member, epoch, text, proxies, seen)
};

struct ReportedExpectation {
  std::string name{};
  std::string wanted{};
  std::string found{};
  common::OpenEnum<CheckOutcome> outcome{};

  JSON_FIELDS(name, wanted, found, outcome)
};

struct ReportedPool {
  std::string name{};
  std::string consistency{};
  std::string on_eject{};
  double keys_hit = 0;
  std::string plan{};
  common::OpenEnum<Verdict> verdict{};
  std::vector<ReportedExpectation> expectations{};
  std::optional<uint64_t> longest_pause_us{};
  std::optional<uint64_t> lost_writes{};  ///< nullopt if nobody has counted them
  /// Absent unless the pool had faulty servers; null unless each of them was named.
  std::optional<std::optional<int64_t>> named_after_ms{};

  bool has_details = false;  ///< the fields below are written
  std::optional<ReportedClients> clients{};
  std::optional<ReportedCanaries> canaries{};
  std::string without_canaries{};
  std::vector<ReportedLoss> writes_lost{};
  std::vector<ReportLine> lines{};

  JSON_FIELDS(name, consistency, on_eject, keys_hit, plan, verdict, expectations, longest_pause_us,
              lost_writes, omit_empty(named_after_ms), only_if(has_details, clients),
              only_if(has_details, canaries), only_if(has_details, without_canaries),
              only_if(has_details, writes_lost), only_if(has_details, lines))
};

/// The last drill of the same kind.
struct EarlierDrill {
  uint64_t number = 0;
  int64_t began_ms = 0;
  std::string verdict{};

  JSON_FIELDS(number, began_ms, verdict)
};

struct Report {
  uint64_t format = 0;
  uint64_t number = 0;
  std::string title{};
  std::string kind{};
  std::string by{};
  common::OpenEnum<Verdict> verdict{};  ///< has no name if the text is not a report
  std::vector<std::string> reasons{};
  int64_t began_ms = 0;
  int64_t ended_ms = 0;
  std::optional<int64_t> healthy_after_ms{};
  std::string aborted{};
  std::string scenario{};
  std::vector<FaultWindow> windows{};
  std::vector<std::string> reported_by{};
  std::set<std::string> silent{};
  std::vector<ReportLine> lines{};
  std::vector<ReportedPool> pools{};
  std::vector<ReportedEvent> events{};
  std::optional<EarlierDrill> earlier{};

  JSON_FIELDS(format, number, title, kind, by, verdict, reasons, began_ms, ended_ms,
              healthy_after_ms, aborted, scenario, windows, reported_by, silent, lines,
              at_most_items(Observations::kMaxPools, pools),
              at_most_items(Observations::kMaxEvents, events), earlier)
};

}  // namespace quorate::drill
