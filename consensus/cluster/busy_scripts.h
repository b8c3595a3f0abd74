// BusyScripts: clients' scripts that keep a server busy, or may do so. Every proxy keeps them from
// the pool's other servers. proxy/redis/busy/script_watch.h finds them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::cluster {

inline constexpr size_t kMaxBusyScripts = 256;    ///< records, in all pools; the oldest gives way
inline constexpr size_t kMaxScriptPatterns = 16;  ///< in one record

/// Some or all calls of one script.
struct ScriptPattern {
  std::string name;        ///< the SHA-1 of a script, or a function's name, in lower case
  uint64_t keys = 0;       ///< a hash of the call's keys; 0 for any keys
  uint64_t arguments = 0;  ///< a hash of its keys and arguments; 0 for any arguments
  std::string user{};      ///< the calls of this user; empty for those of all users

  bool operator==(const ScriptPattern&) const = default;
};

struct BusyScripts {
  uint64_t id = 0;  ///< chosen at random by the proxy that has sent the scripts
  std::string pool;
  std::string backend;
  /// 0 if the server has answered -BUSY: the calls are refused until an operator allows them.
  /// Otherwise the server is only silent, and the calls wait, at most until this cluster time.
  uint64_t wait_until_ms = 0;
  std::vector<ScriptPattern> patterns;
  /// The record lasts only while the server is silent or busy. It also applies to each script of
  /// the patterns' users that has never ended normally.
  bool is_running = false;

  bool refuses() const { return wait_until_ms == 0; }
  bool names(std::string_view pool_name, std::string_view script) const {
    return pool == pool_name && std::ranges::contains(patterns, script, &ScriptPattern::name);
  }
  bool operator==(const BusyScripts&) const = default;
};

/// Returns the record as cluster version 3 knows it: for all users, and for no other scripts.
BusyScripts without_users(BusyScripts record);
/// Adds `record`, or replaces the record with its id. Keeps at most kMaxBusyScripts records.
void put(std::vector<BusyScripts>& records, const BusyScripts& record);
/// Removes the script from all records of the pool.
void allow_script(std::vector<BusyScripts>& records, std::string_view pool, std::string_view name);

}  // namespace quorate::cluster
