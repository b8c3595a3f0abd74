// ReportSync: the kept reports of this proxy. With a data_dir, each is also in drills/NUMBER.json.
// The writes run in the thread pool, one batch at a time, so the loop never waits for the disk. A
// failure is logged; the report stays in memory.
//
// A drill's command sends its report to one proxy. Around each drill, that proxy and the members
// offer their reports, and every proxy fetches what it lacks:
//
//   "reports" the numbers ──►      ◄── "fetch" one number      "report" the JSON ──►
//
// A drill that ends without a report is kept as abandoned, until its report comes. A proxy with
// only observer_secret neither gives nor gets reports. Runs on the control loop.
#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proxy/config/settings.h"
#include "proxy/control/plan/running_drill.h"
#include "proxy/drill/report/report_store.h"
#include "proxy/member/membership.h"

namespace quorate::drill {

class ReportSync {
 public:
  /// Reads the reports of data_dir. This object must live until the loop has ended, and
  /// `membership` must outlive it.
  ReportSync(uv_loop_t* loop, const config::ClusterSettings& settings,
             member::Membership& membership);

  /// Called when a drill begins or ends, and ten times a second.
  void update(const std::optional<control::RunningDrill>& running, base::Instant now);
  void on_message(const member::DrillMessage& message, base::Instant now);
  /// Returns why the report is refused, or nullopt. Offers the report to all proxies.
  std::optional<std::string> publish(std::string report, base::Instant now);

  const ReportStore& store() const { return store_; }
  /// Returns the highest number of a drill that this proxy has kept or seen, or 0.
  uint64_t highest_number() const;

 private:
  struct Awaited {
    ReportSummary heading;
    base::Instant until{};
  };

  /// Returns the report's number, or why it is refused. Deletes the files of the dropped reports.
  base::Result<uint64_t, std::string> store_report(std::string report);
  /// Stores and saves the report. Returns why it is refused, or nullopt.
  std::optional<std::string> keep(std::string report);
  void save(uint64_t number, const std::string& report);
  void write_unsaved();
  void offer(base::Instant now);
  void fetch_next(base::Instant now);
  void hand_out(const member::DrillMessage& message);

  uv_loop_t* loop_;
  member::Membership& membership_;
  const bool is_member_;
  ReportStore store_;
  std::string folder_;  ///< empty without a data_dir
  std::map<uint64_t, std::string> unsaved_;
  bool is_writing_ = false;
  std::map<uint64_t, Awaited> awaited_;  ///< drills that run or have just ended, by number

  base::Instant offer_until_{};
  base::Instant next_offer_{};
  size_t bytes_to_observers_ = 0;  ///< since the last offer

  std::string source_;            ///< the proxy from which reports are being fetched
  std::vector<uint64_t> wanted_;  ///< ascending
  base::Instant source_until_{};  ///< another proxy's offer counts after this time
};

}  // namespace quorate::drill
