// DrillRecord: everything that a drill has planned and seen. The report is made from the record
// alone.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/drill/canary/canary_results.h"

namespace quorate::drill {

/// What must hold for a drill to pass. A limit that is not set is not evaluated.
struct Hypothesis {
  std::optional<uint64_t> lost_writes;  ///< at most so many acknowledged writes are lost
  std::optional<base::Duration> longest_pause;
  std::optional<double> errors;                  ///< the largest share of failed commands; 0 to 1
  std::optional<base::Duration> healthy_within;  ///< counted from the end of the last fault
};

/// The time in which one fault was active, in ms since 1970.
struct FaultWindow {
  std::string what;  ///< such as "backend 10.0.1.1:6379 dead", or an operator's command
  int64_t began_ms = 0;
  int64_t ended_ms = 0;
  std::vector<std::string> backends;  ///< the addresses of the servers that were hit
  std::vector<std::string> proxies;   ///< the names of the proxies that were hit
  bool changes_answers = false;       ///< the fault is corrupt or rollback
};

struct PoolRecord {
  std::string name;
  std::string consistency;  ///< as in quorate.toml; empty for an endpoint that is not quorate
  std::string on_eject;
  bool is_discovered = false;   ///< Sentinel or Redis Cluster manages the pool's servers
  bool has_async_keys = false;  ///< a prefix rule makes some keys async
  double keys_hit = 0;          ///< the share of the keys with a copy on a failed backend; 0 to 1
  std::string expected;         ///< the plan's sentence, such as "every key keeps 2 of 3 copies"
  Hypothesis hypothesis;
  std::optional<CanaryResults> canaries;  ///< nullopt if none ran
  std::string without_canaries;           ///< why none ran
  /// The addresses of the servers whose answers a step changes. If there are any, no reply may be
  /// wrong, and the proxies must name exactly these servers.
  std::set<std::string> faulty_servers{};
};

struct DrillRecord {
  uint64_t number = 0;
  std::string title;     ///< such as "backend 10.0.1.1:6379 dead for 60s"
  std::string kind;      ///< drills of one kind are compared: "backend dead", "cut", a file's name
  std::string by;        ///< user@host
  std::string scenario;  ///< the drill as a TOML file, for `drill repeat`
  int64_t began_ms = 0;  ///< in ms since 1970
  int64_t ended_ms = 0;
  std::vector<FaultWindow> windows;
  std::optional<int64_t> healthy_ms;  ///< when all was as before; nullopt if that was not seen
  int64_t watched_until_ms = 0;       ///< nobody has polled the fleet after this time
  std::string aborted;                ///< why the drill ended early, or empty
  std::vector<PoolRecord> pools;
  std::string observations;  ///< the JSON of /api/v1/drill/observations; empty for another endpoint
};

}  // namespace quorate::drill
