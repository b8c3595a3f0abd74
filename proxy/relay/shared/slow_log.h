// SlowLog: the latest slow commands of each pool, from all workers of this proxy. Tracer adds the
// entries. SLOWLOG and the admin port read them. Thread-safe; inline functions take no lock.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "backends/link/counters.h"
#include "consensus/base/limits.h"
#include "consensus/base/time.h"
#include "consensus/cluster/topology.h"

namespace quorate::relay {

/// What a dialect reads from the first bytes of a command. It never has a password.
struct CommandText {
  std::vector<std::string> name{};       ///< one word, or two with a subcommand
  std::vector<std::string> arguments{};  ///< the first ones; the last may be cut
  size_t argument_count = 0;             ///< of the whole command, without the name
  std::optional<std::string> key{};      ///< the first key
  bool is_known = true;                  ///< if false, `name` may be any bytes of the client
  bool is_meant_to_wait = false;         ///< as WAIT, although its session is not blocked
};

struct SlowCommand {
  uint64_t id = 0;        ///< counts from 0 in each pool
  base::WallTime time{};  ///< of the end
  base::Duration queue{};
  base::Duration server{};
  base::Duration replica_ack{};
  CommandText text{};
  std::string backend{};  ///< empty if no single server had the command
  std::optional<link::Failure> failure{};
  std::string client_address{};
  std::string client_name{};
  std::string user{};  ///< empty if the client has logged in again behind the command

  base::Duration duration() const { return queue + server + replica_ack; }
};

class SlowLog {
 public:
  using Entries = std::vector<std::shared_ptr<const SlowCommand>>;

  struct Settings {
    base::Duration threshold{};  ///< negative: no command is logged
    uint32_t max_length = 0;

    bool operator==(const Settings&) const = default;
  };

  /// Takes the settings of the file, if they have changed. Each worker calls this with each plan.
  void adopt(cluster::PoolId pool, Settings of_file);
  /// Overrides the settings until those of the file change.
  void set(cluster::PoolId pool, Settings settings);
  Settings settings(cluster::PoolId pool) const;
  /// Returns the least duration of a slow command; Duration::max() if the log is off.
  base::Duration threshold(cluster::PoolId pool) const {
    return thresholds_[pool].load(std::memory_order_relaxed);
  }
  /// Returns threshold(), but at most a second. So a client that is never idle notices a change.
  base::Duration check_after(cluster::PoolId pool) const {
    return checks_after_[pool].load(std::memory_order_relaxed);
  }

  /// Gives the entry its id. Drops the oldest entry of a full log.
  void add(cluster::PoolId pool, SlowCommand entry);
  /// Returns at most `count` entries, the newest first.
  Entries latest(cluster::PoolId pool, size_t count) const;
  size_t length(cluster::PoolId pool) const;
  void reset(cluster::PoolId pool);
  /// Prepares the id for another pool.
  void forget(cluster::PoolId pool);

 private:
  struct OfPool {
    std::optional<Settings> of_file;
    Settings settings;
    uint64_t next_id = 0;
    std::deque<std::shared_ptr<const SlowCommand>> entries;  ///< the newest first
  };

  /// REQUIRES: the caller has the lock.
  void apply(cluster::PoolId pool, Settings settings);

  mutable std::mutex mutex_;
  std::map<cluster::PoolId, OfPool> pools_;
  std::array<std::atomic<base::Duration>, limits::kPools> thresholds_{};
  std::array<std::atomic<base::Duration>, limits::kPools> checks_after_{};
};

}  // namespace quorate::relay
