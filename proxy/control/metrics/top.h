// Top: adds up the workers' samples by command and by key. Pure.
//
// Time is cut into periods of five seconds. The keys come from the periods of the last minute, and
// the commands from the newest three periods. A period keeps at most kMaxKeys keys of all pools
// together: a full table drops the half that is neither hot nor large. So a key's count may be too
// low, but the table never raises it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/control/metrics/traffic.h"
#include "proxy/relay/shared/sample.h"

namespace quorate::control {

class Top {
 public:
  static constexpr size_t kMaxKeys = 1024;
  static constexpr size_t kShownKeys = 20;

  // A `key` below is plain ASCII: other bytes are \xHH, and a long key ends in "\...".
  struct HotKey {
    std::string key;
    double rate;          ///< uses per second
    double share;         ///< of all uses of the pool's keys; 0 to 1
    std::string start{};  ///< the key's own bytes, as far as a sample has them
    bool is_whole = false;
    /// True if the key is used often, is small, and nearly all uses are reads that a near cache
    /// answers.
    bool suits_near_cache = false;
  };
  struct LargeKey {
    std::string key;
    uint64_t bytes;  ///< of the largest request or reply
    std::string_view command;
  };

  /// Adds the samples that were taken since the previous call, about a second ago.
  void on_samples(const std::vector<relay::Sample>& samples, base::Instant now);
  void forget(cluster::PoolId pool);

  /// These two add the entries of the pool, whose name is `name`, to `traffic`.
  void add_commands(cluster::PoolId pool, const std::string& name, Traffic& traffic) const;
  void add_keys(cluster::PoolId pool, const std::string& name, Traffic& traffic) const;

  /// Each list begins with its highest entry.
  std::vector<HotKey> hot_keys(cluster::PoolId pool) const;
  std::vector<LargeKey> large_keys(cluster::PoolId pool) const;

 private:
  static constexpr base::Duration kPeriod = std::chrono::seconds(5);
  static constexpr base::Duration kKeysFor = std::chrono::minutes(1);
  static constexpr size_t kCommandPeriods = 3;

  struct CommandCount {
    link::CommandClass command_class = link::CommandClass::kOther;
    uint64_t errors = 0;
    uint64_t client_errors = 0;
    link::FineHistogram latency;
  };
  struct KeyCount {
    uint64_t uses = 0;
    uint64_t samples = 0;
    double variance = 0;  ///< of `uses`, by the Horvitz-Thompson estimator
    uint64_t bytes = 0;
    std::string_view command;  ///< the one with `bytes`
    uint64_t cacheable_uses = 0;
    std::string start{};
    bool is_whole = false;

    void add(const KeyCount& more);
  };
  struct Period {
    base::Instant begin{};
    std::map<std::pair<cluster::PoolId, std::string_view>, CommandCount> commands;
    std::map<std::pair<cluster::PoolId, std::string>, KeyCount> keys;
    std::map<cluster::PoolId, uint64_t> key_uses;
  };

  static void add(Period& period, const relay::Sample& sample);
  static void thin_out_keys(Period& period);
  std::map<std::string, KeyCount> keys_of(cluster::PoolId pool) const;
  uint64_t key_uses_of(cluster::PoolId pool) const;
  /// Returns the length of the periods from `first` on, and at least one second.
  double seconds_from(size_t first) const;

  std::deque<Period> periods_;  ///< the oldest first
  base::Instant end_{};
};

}  // namespace quorate::control
