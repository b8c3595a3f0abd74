// ScriptCache: the Lua scripts that clients have sent (SCRIPT LOAD, EVAL). With these copies,
// EVALSHA works on every backend of a pool, even after a backend has lost its scripts.
//
// The process has one cache, behind a lock. A worker uses the cache only when a script is new to
// the worker or to a backend. Above its bound, a pool's oldest scripts are evicted. Otherwise only
// SCRIPT FLUSH removes a pool's scripts.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "proxy/relay/shared/memory_budget.h"

namespace quorate::relay {

inline constexpr size_t kScriptNameSize = 40;
/// Returns the script's name for EVALSHA: its SHA-1 in lower-case hexadecimal.
std::string script_name(std::string_view body);

class ScriptCache {
 public:
  explicit ScriptCache(const MemoryBudget& budget) : budget_(budget) {}

  void put(uint32_t pool, std::string_view body);
  /// Returns nullptr if the script is unknown. `name` has 40 lower-case hexadecimal digits.
  std::shared_ptr<const std::string> find(uint32_t pool, const std::string& name) const;
  /// Returns the names of the pool's scripts, the oldest first.
  std::vector<std::string> names(uint32_t pool) const;
  void flush(uint32_t pool);
  /// Returns the number of new scripts stored so far.
  uint64_t puts() const { return puts_.load(std::memory_order_acquire); }
  /// Returns the number of flushes so far. A worker drops its cached names when this number
  /// changes.
  uint64_t flushes() const { return flushes_.load(std::memory_order_acquire); }

 private:
  struct PoolScripts {
    std::unordered_map<std::string, std::shared_ptr<const std::string>> bodies;
    std::deque<std::string> by_age;
    size_t bytes = 0;
  };

  const MemoryBudget& budget_;
  mutable std::mutex mutex_;
  std::map<uint32_t, PoolScripts> pools_;
  std::atomic<uint64_t> puts_{0};
  std::atomic<uint64_t> flushes_{0};
};

}  // namespace quorate::relay
