// PoolCache: one worker's near cache of one pool. It joins Entries and Admission, keeps the bound
// on memory, and counts. NearCache decides what is a hit, and TrackingLinks talks to the servers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/near_cache/admission.h"
#include "proxy/redis/near_cache/entries.h"

namespace quorate::redis {

class PoolCache {
 public:
  PoolCache(PoolRuntime& pool, const relay::Turn& turn, uint64_t salt)
      : entries(pool.counters.near_cache, salt), pool_(pool), turn_(turn) {}

  bool is_on() const { return capacity_ != 0; }
  /// Sets the bound in bytes. 0 turns the cache off.
  void set_capacity(size_t bytes);

  /// Returns true if the read should get an entry. Counts a miss of the read.
  bool admits(const CachedRead& read);
  /// Returns a new entry without a reply, or nullptr if even that is too large.
  CacheEntry* add(const CachedRead& read);
  /// Stores the entry's reply. That may evict any entry, also this one.
  void store(CacheEntry& entry, std::string_view reply);
  /// Ends an entry whose reply is too large.
  void reject(CacheEntry& entry);
  /// Ends an entry that has expired, or whose reply cannot be stored.
  void end(CacheEntry& entry);
  /// Ends an entry whose key may have changed.
  void invalidate(CacheEntry& entry);
  void invalidate_key(std::string_view key);
  void invalidate_backend(uint32_t backend);
  /// Returns the bytes of the entries, which are all dropped.
  size_t clear();

  Entries entries;

 private:
  uint32_t admit_after() const { return pool_.plan->limits.near_cache_admit_after; }
  link::NearCacheCounters& counters() { return pool_.counters.near_cache; }
  void evict_to_capacity();

  PoolRuntime& pool_;
  const relay::Turn& turn_;
  Admission admission_;
  size_t capacity_ = 0;
};

/// By PoolId. A cache stays when it is turned off, because requests may still name its entries.
using PoolCaches = std::vector<std::unique_ptr<PoolCache>>;

}  // namespace quorate::redis
