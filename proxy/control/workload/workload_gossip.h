// WorkloadGossip: keeps the sum of the fleet's workloads, and decides what to tell other proxies.
// Pure.
//
//   observer ── its news ──► its voter ◄── the news of a member and its observers ──► each member
//
// News are counts to add, and may be lost. So each link also gets the whole sum, when it opens and
// then from time to time (anti-entropy). The receiver keeps the larger count of each row.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "proxy/control/fleet/stats_messages.h"
#include "proxy/control/workload/fleet_workload.h"

namespace quorate::control {

class WorkloadGossip {
 public:
  /// A weekly job is still known.
  static constexpr uint64_t kRetentionMs = uint64_t{8} * 24 * 3'600'000;
  /// Counts wait so long. A new row or a refusal leaves within a second.
  static constexpr uint32_t kSecondsBetweenNews = 10;
  static constexpr uint32_t kSecondsBetweenSums = 300;

  /// Returns true if the sum has a new row. `passes_on` is false for the news of another member.
  bool add_news(const std::string& pool, const relay::Workload& news, bool passes_on,
                uint64_t now_ms);
  /// Likewise, for the sum of another proxy or of the last process.
  bool add_sum(const std::string& pool, const relay::Workload& sum, uint64_t now_ms);
  /// Returns false if an observer's report must be dropped, because the thread also runs Raft. Each
  /// link has a small allowance of its own in each second, and all share a large one.
  bool admits(uint64_t link, size_t bytes);
  /// Returns true until the next sums have repaired a dropped report.
  bool lacks_reports() const { return seconds_ < repaired_at_; }
  /// Adds a second to the time for which a pool was watched.
  void count_second(const std::string& pool) { table_of(pool).watched_ms += 1000; }
  void forget(const std::string& pool);

  struct Message {
    uint64_t link = 0;
    WorkloadReport report{};
  };
  /// Called each second with the links to the other members, or to an observer's voter.
  std::vector<Message> on_second(std::span<const uint64_t> links, uint64_t now_ms);
  /// Returns the news that still wait.
  std::vector<Message> take_news(std::span<const uint64_t> links);

  const FleetWorkload& sum() const { return sum_; }

 private:
  /// A link gets one pool of the sum each second.
  struct Round {
    uint64_t begins_at = 0;  ///< in `seconds_`
    std::string last_pool{};
  };

  relay::Workload& table_of(const std::string& pool);

  FleetWorkload sum_;
  relay::Workloads news_;
  bool is_urgent_ = false;
  uint64_t seconds_ = 0;
  std::map<uint64_t, Round> rounds_;           // by link
  std::map<uint64_t, size_t> admitted_bytes_;  // by link, in this second
  size_t shared_bytes_ = 0;                    // likewise, of the large allowance
  uint64_t repaired_at_ = 0;                   // in `seconds_`
};

}  // namespace quorate::control
