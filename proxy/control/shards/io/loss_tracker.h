// LossTracker: on the group's leader, finds out what each failover in the map has lost, and
// proposes the findings. The tracker first estimates, and later counts if the former primary
// answers again.
//
// All that must outlive a leader is in the map, so a new leader goes on where the last one stopped.
// A record that holds a server back (has_unread_writes) ends in bounded time once that server
// answers. One server is read at a time. Runs on the control loop.
#pragma once

#include <cstdint>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "proxy/config/settings.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/shards/io/read_back.h"
#include "proxy/control/shards/progress_history.h"
#include "proxy/control/shards/progress_table.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class LossTracker {
 public:
  /// All arguments must outlive the tracker.
  LossTracker(const config::Settings& settings, const Topology& topology,
              const ProgressTable& progress, const ProgressHistory& history)
      : settings_(settings), topology_(topology), progress_(progress), history_(history) {}

  /// REQUIRES: this member leads.
  void on_tick(member::Membership& membership, base::Instant now, uint64_t unix_seconds);
  /// Forgets what was found but not agreed, because the next leader may find more.
  void on_not_leading();
  void close() { reader_.request_stop(); }

  /// Returns some keys of the failover's lost writes, if this member has lately read them back.
  std::vector<std::string> lost_keys(cluster::PoolSerial pool, uint64_t number) const;

 private:
  using Key = std::pair<cluster::PoolSerial, uint64_t>;
  struct Measurement {
    base::Instant began;
    base::Instant next_reading;  ///< the server must have answered a poll since then
    base::Instant next_proposal{};
    uint32_t interruptions = 0;
    std::optional<ReadBack> result{};
    std::optional<uint64_t> successor_keys{};  ///< those with which the new primary has begun
  };
  using Findings = std::optional<cluster::LossFindings>;

  void collect_reading(base::Instant now);
  void note_successor_keys(const cluster::Loss& loss, Measurement& measurement) const;
  Findings estimate(const cluster::Pool& pool, const cluster::Loss& loss,
                    const Measurement& measurement, bool is_proxy_away, base::Instant now) const;
  bool add_bounds(const cluster::Pool& pool, const cluster::Loss& loss,
                  const Measurement& measurement, base::Instant now,
                  cluster::LossFindings& findings) const;
  Findings count(const cluster::Pool& pool, const cluster::Loss& loss,
                 const Measurement& measurement);
  cluster::LossFindings conclude(const cluster::Pool& pool, const cluster::Loss& loss,
                                 const ReadBack& result) const;

  const config::Settings& settings_;
  const Topology& topology_;
  const ProgressTable& progress_;
  const ProgressHistory& history_;
  std::map<Key, Measurement> measurements_;
  Key being_read_{};
  std::future<ReadBack> reading_;
  std::jthread reader_;
};

}  // namespace quorate::control
