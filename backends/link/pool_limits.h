// PoolLimits: the timeouts, connection counts and maxima of one pool, with their defaults.
//
// The struct is copied whole from the configuration to the serving plan, and from there to each
// link::Backend. A new limit needs a field here, a row in proxy/config/schema.cpp and a line in
// conf/quorate.toml, which also explains every field.
#pragma once

#include <algorithm>
#include <cstdint>

#include "consensus/base/limits.h"
#include "consensus/base/time.h"

namespace quorate::link {

inline constexpr uint32_t kLongestSlowLog = 10'000;
/// An observer is idle after so long without a request, a waiter or a subscriber.
inline constexpr base::Duration kIdleAfter = std::chrono::minutes(1);

struct PoolLimits {
  base::Duration connect_timeout = std::chrono::milliseconds(500);
  /// The longest time that a backend may be silent. Never zero.
  base::Duration busy_timeout = std::chrono::seconds(5);
  base::Duration request_timeout{0};                    ///< zero turns it off
  base::Duration keepalive = std::chrono::seconds(60);  ///< whole seconds; zero turns it off
  base::Duration client_idle_timeout{0};                ///< zero turns it off
  base::Duration unfinished_timeout = std::chrono::seconds(30);  ///< zero turns it off

  // Connections are counted from each worker to each backend.
  uint32_t connections = 1;            ///< shared by all clients
  uint32_t user_connections = 128;     ///< with several users: their own `connections`, in sum
  uint32_t side_connections = 32;      ///< lent for large values
  uint32_t pinned_connections = 1024;  ///< lent for transactions and blocking commands
  bool preconnect = true;
  base::Duration reconnect_backoff = std::chrono::milliseconds(50);
  base::Duration reconnect_backoff_max = std::chrono::seconds(2);

  uint32_t max_clients = 10'000;
  uint32_t wrong_password_rate = 10;  ///< per second, host and user; zero turns the limit off
  uint32_t max_pipeline = 1024;
  uint64_t max_value = 512 * limits::kMiB;
  uint64_t max_split = 64 * limits::kMiB;
  uint64_t max_client_output = 64 * limits::kMiB;
  uint32_t sweep_rate = 20'000;  ///< keys per second and worker

  base::Duration slowlog_log_slower_than = std::chrono::milliseconds(10);
  uint32_t slowlog_max_len = 128;  ///< zero turns it off

  bool check_script_keys = true;
  uint32_t database = 0;  ///< the number that clients SELECT in a pool with only one database

  base::Duration lease_wait = std::chrono::milliseconds(100);
  base::Duration lease_timeout = std::chrono::seconds(10);
  bool replay_deletes = false;  ///< memcached; Redis replays the deletes of keys with leases

  uint64_t near_cache_size = 64 * limits::kMiB;  ///< for all workers together
  base::Duration near_cache_max_staleness = std::chrono::milliseconds(100);
  uint32_t near_cache_admit_after = 32;  ///< misses of one key

  /// Returns the size of the largest reply that is collected for a hook, or made by one.
  uint64_t max_hooked_reply() const { return std::min(max_split, max_client_output / 2); }
  bool operator==(const PoolLimits&) const = default;

  /// Returns how long a command may wait for a side connection.
  base::Duration side_wait() const {
    const bool is_sooner =
        request_timeout > base::Duration::zero() && request_timeout < busy_timeout;
    return is_sooner ? request_timeout : busy_timeout;
  }
  /// Returns how long a command waits for a backend that makes no progress. Never zero.
  base::Duration wait_limit() const {
    return request_timeout > base::Duration::zero() ? request_timeout : busy_timeout;
  }
};

}  // namespace quorate::link
