// The reply of /api/v1/top, and the stats and counts that /api/v1/status shares with it. The
// proxy fills them in control/metrics and control/fleet.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/common/json_fields.h"

namespace quorate::admin {

/// The members are those of control::Stats.
struct StatsReply {
  double rate = 0;
  double error_rate = 0;
  double client_error_rate = 0;
  std::optional<uint64_t> p50_us{};
  std::optional<uint64_t> p99_us{};

  JSON_FIELDS(rate, error_rate, client_error_rate, p50_us, p99_us)
};

struct FleetReply {
  struct Proxy {
    std::string name{};
    bool observer = false;
    std::optional<std::string> slow_pool{};
    uint64_t clients = 0;
    StatsReply stats{};

    JSON_FIELDS(name, observer, slow_pool, clients, stats)
  };
  struct Missing {
    std::string name{};
    std::string why{};

    JSON_FIELDS(name, why)
  };
  struct Pool {
    std::string name{};
    uint64_t clients = 0;
    StatsReply stats{};

    JSON_FIELDS(name, clients, stats)
  };

  std::vector<Proxy> proxies{};
  std::vector<Missing> missing{};
  std::vector<Pool> pools{};

  JSON_FIELDS(proxies, missing, pools)
};

struct ValuesReply {
  uint64_t compression_input_bytes = 0;
  uint64_t compression_output_bytes = 0;
  common::JsonObject<uint64_t> decode_errors{};  ///< by link::kDecodeErrorNames

  JSON_FIELDS(compression_input_bytes, compression_output_bytes, decode_errors)
};

struct LeasesReply {
  uint64_t waits = 0;
  common::JsonObject<uint64_t> fills{};  ///< by link::kFillOutcomeNames

  JSON_FIELDS(waits, fills)
};

struct NearCacheReply {
  std::optional<double> hit_rate{};  ///< of the last seconds
  uint64_t hits = 0;
  uint64_t misses = 0;
  uint64_t invalidations = 0;
  uint64_t evictions = 0;
  uint64_t entries = 0;
  uint64_t bytes = 0;

  JSON_FIELDS(hit_rate, hits, misses, invalidations, evictions, entries, bytes)
};

/// What the key policies of a pool have done since the process began.
struct PolicyCountsReply {
  std::optional<ValuesReply> values{};
  std::optional<LeasesReply> leases{};
  std::optional<NearCacheReply> near_cache{};

  JSON_FIELDS(omit_empty(values), omit_empty(leases), omit_empty(near_cache))
};

struct TopPoolReply {
  struct Backend {
    std::string address{};
    StatsReply stats{};

    JSON_FIELDS(address, stats)
  };
  struct Command {
    std::string name{};
    std::string command_class{};
    StatsReply stats{};

    JSON_FIELDS(name, named("class", command_class), stats)
  };
  struct HotKey {
    std::string key{};
    double rate = 0;
    double share = 0;
    std::optional<std::string> backend{};

    JSON_FIELDS(key, rate, share, backend)
  };
  struct LargeKey {
    std::string key{};
    uint64_t bytes = 0;
    std::string command{};

    JSON_FIELDS(key, bytes, command)
  };
  struct Keys {
    std::vector<HotKey> hot_keys{};
    std::vector<LargeKey> large_keys{};

    JSON_FIELDS(hot_keys, large_keys)
  };
  struct Advice {
    std::string pool{};
    std::string line{};
    std::string price{};

    JSON_FIELDS(pool, line, price)
  };

  std::string name{};
  StatsReply stats{};
  std::vector<Backend> backends{};
  std::vector<Command> commands{};
  std::optional<Keys> keys{};  ///< only with the token
  PolicyCountsReply counts{};
  std::vector<Advice> near_cache_advice{};

  JSON_FIELDS(name, stats, backends, commands, flatten(keys), flatten(counts),
              omit_empty(near_cache_advice))
};

struct TopReply {
  bool keys_shown = false;
  FleetReply fleet{};
  std::vector<TopPoolReply> pools{};

  JSON_FIELDS(keys_shown, fleet, pools)
};

/// Who a client is. This is client data, so only a reader with the token gets it.
struct ClientReply {
  std::string address{};
  std::string name{};
  std::string user{};

  JSON_FIELDS(address, name, user)
};

}  // namespace quorate::admin
