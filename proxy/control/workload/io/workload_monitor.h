// WorkloadMonitor: collects the workloads of the workers, shares them with the other proxies, keeps
// their sum in the data_dir, and logs the first refusal of each kind. A component of Process.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "proxy/config/settings.h"
#include "proxy/control/fleet/io/fleet_monitor.h"
#include "proxy/control/io/state_file.h"
#include "proxy/control/workload/refusal_history.h"
#include "proxy/control/workload/workload_gossip.h"

namespace quorate::control {

/// The references must outlive the monitor.
struct WorkloadMonitorDependencies {
  const config::Settings& settings_;
  const relay::ProcessFacts& facts_;
  const Topology& topology_;
  const Workers& workers_;
  WorkerQueries& queries_;
  FleetMonitor& fleet_;
};

class WorkloadMonitor final : public Component, WorkloadMonitorDependencies {
 public:
  WorkloadMonitor(const WorkloadMonitorDependencies& dependencies, uv_loop_t* loop,
                  std::function<bool()> owns_data_dir);

  void set_membership(member::Membership& membership) override;
  void on_tick(const Tick& tick) override;
  /// REQUIRES: the membership is still open, and the threads of the workers have ended.
  void close() override;

  /// Adds the encoded sum of an earlier process. Returns false if it is malformed.
  bool inherit(std::string_view encoded);
  /// Calls `then` later, when sum() has all commands of the workers so far.
  void collect(std::function<void()> then);
  /// Calls `answer` later. The result has all commands of this proxy so far. Those of other proxies
  /// come within about two seconds.
  void fetch(std::function<void(const FleetWorkload&)> answer);
  /// Returns what this proxy knows now. An observer knows only its own traffic.
  const FleetWorkload& sum() const { return gossip_.sum(); }
  /// Returns the result of RefusalHistory::repeated() for each pool that has one.
  std::map<std::string, std::vector<CommandUse>> repeated_refusals() const;

 private:
  void add_own(const relay::Workloads& pools);
  void on_report(const member::StatsPeer& from, const WorkloadReport& report);
  void add_news(const std::string& pool, const relay::Workload& news, bool passes_on);
  void log_first_refusals(const std::string& pool, const relay::Workload& news);
  void share();
  void send(const std::vector<WorkloadGossip::Message>& messages);
  std::vector<uint64_t> links() const;
  FleetWorkload with_gaps() const;
  bool has_pool(const std::string& name) const;
  std::span<const std::string> accepted_in(const std::string& pool) const;

  member::Membership* membership_ = nullptr;  ///< nullptr again after close()
  WorkloadGossip gossip_;
  std::map<std::string, RefusalHistory> refusals_;       ///< by pool
  std::map<std::string, std::set<std::string>> logged_;  ///< by pool
  base::Instant next_second_{};
  bool is_asking_ = false;
  StateFile file_;
  base::Instant saved_at_{};
  bool has_unsaved_rows_ = false;
  bool has_unsaved_counts_ = false;
};

}  // namespace quorate::control
