// What a server says about itself, and ten minutes of that and of its traffic. The server's bytes
// are hostile. They can cause an incident, but no change. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/cluster/topology.h"
#include "proxy/common/json_fields.h"
#include "proxy/control/metrics/stats.h"

namespace quorate::control {

/// Both protocols use the names of /api/v1/server. What the server does not tell is left out.
struct ServerInfo {
  struct Replica {
    std::string address;
    std::string state;
    uint64_t lag_bytes = 0;

    JSON_FIELDS(address, state, lag_bytes)
  };

  std::map<std::string_view, uint64_t> numbers;
  std::map<std::string_view, std::string> texts;
  std::vector<Replica> replicas;

  JSON_FIELDS(flatten(numbers), flatten(texts), omit_empty(replicas))
};

/// The server's answer, or why there is none.
using ServerReading = base::Result<ServerInfo, std::string>;

/// These two take the reply to INFO, and to memcached::append_stats().
ServerReading read_redis_info(std::string_view reply);
ServerReading read_memcached_stats(std::string_view reply);

/// Returns true if `text` has the error of a Redis or a memcached that has too many clients.
bool has_connection_limit_error(std::string_view text);

/// A server's connections at its last answer.
struct ConnectionUse {
  uint64_t connections = 0;
  uint64_t max = 0;  ///< 0 if the server does not tell
  bool is_replica = false;
  bool is_full = false;  ///< it has refused the last reading, because it has too many clients
};

/// Times are in ms since 1970. A server costs 10 KiB, and 25 KiB while somebody looks at it.
class ServerHistory {
 public:
  void add_reading(ServerReading reading, uint64_t now_ms);
  /// `missing` is the number of proxies that `stats` lacks.
  void add_traffic(const Stats& stats, size_t missing, uint64_t now_ms);
  ConnectionUse connection_use() const;
  /// Returns a number of ServerInfo, or nullopt if the last reading has failed or lacks it.
  std::optional<uint64_t> number(std::string_view name) const;
  /// Returns the body of /api/v1/server. After a failure, "info" is the last answer before it.
  std::string json(uint64_t now_ms) const;

 private:
  struct InfoPoint {
    uint64_t time_ms = 0;
    std::optional<uint64_t> memory_bytes{};
    std::optional<uint64_t> keys{};
    std::optional<double> eviction_rate{};

    JSON_FIELDS(time_ms, memory_bytes, keys, eviction_rate)
  };
  struct TrafficPoint {
    uint64_t time_ms;
    double rate;
    double error_rate;
    std::optional<uint64_t> p99_us;
    size_t missing;

    JSON_FIELDS(time_ms, rate, error_rate, p99_us, missing)
  };
  struct Reply;

  ServerInfo info_;
  uint64_t read_ms_ = 0;  ///< of `info_`; 0 before the first answer
  std::string problem_;
  std::deque<InfoPoint> readings_;
  std::deque<TrafficPoint> traffic_;
};

struct PolledServer {
  std::string_view pool;
  std::string_view address;
  const ServerHistory* history;
};

using PolledServers = std::map<cluster::BackendId, PolledServer>;

/// Returns the metrics quorate_server_*. A compact page leaves out the samples that are 0.
std::string render_server_metrics(const PolledServers& servers, bool is_compact);

}  // namespace quorate::control
