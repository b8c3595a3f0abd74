// NearCache: answers GET, MGET, HGET and HGETALL of the keys under near_cache_prefixes from the
// worker's memory. A miss goes its usual way, and may start a fill, for which nobody waits.
// A read whose entry is only too old waits for one request on the tracking link, and is dispatched
// again. The usual way would cost a quiet server three: the read, a sync marker and a PING.
// docs/internals/near-cache.md has the promises, and says why each condition of a hit is needed.
//
//   WriteFilter --> WriteCounters --> NearCache --> TrackingLinks --> PoolCache
//   (all workers)                     (is it a hit?) (fills, invalidations) (Entries, Admission)
//
// The class is a filter of the serving pool. RedisDialect also calls it directly, for a session
// that needs no other filter.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/filters/filter.h"
#include "proxy/redis/near_cache/pool_cache.h"
#include "proxy/redis/near_cache/tracking_links.h"

namespace quorate::redis {

class NearCache final : public Filter, public Receiver {
 public:
  explicit NearCache(Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  /// Returns true if only the near cache keeps the session off the fast path.
  bool is_only_filter(const Session& session) const;
  /// Returns nothing if the command must go its usual way. Otherwise it has its reply, or waits.
  Stop answer(const Command& command);
  /// Counts a command that was not answered, once it has gone its usual way.
  void on_passed(const Command& command);

  bool is_needed(const PoolPlan& pool) const override { return pool.has_near_cache(); }
  DispatchResult run(const Command& command, const Next& next) override;
  void on_session_end(Session& session) override { waited_.erase(session.client_id); }
  void on_plan() override;
  size_t drop_caches() override;

 private:
  /// Returns nullptr unless the command is a read that the pool's cache may know.
  PoolCache* cache_for(const Command& command) const;
  bool may_use_cache(const Session& session) const;
  bool may_hit_now(const Session& session) const;
  /// Returns nullptr if the read has no entry. Ends an entry that is no longer valid, or whose
  /// lifetime has been over for `grace`.
  CacheEntry* find_valid(PoolCache& cache, PoolRuntime& pool, const CachedRead& read,
                         base::Duration grace = {});
  /// Returns nullptr unless the read has an entry that is a hit if it is fresh.
  CacheEntry* find_usable(PoolCache& cache, const Session& session, const CachedRead& read,
                          base::Duration grace = {});
  bool is_fresh(const CacheEntry& entry) const;
  /// Returns true if the present plan allows the entry.
  bool is_allowed(PoolRuntime& pool, const CacheEntry& entry);
  void use(PoolCache& cache, CacheEntry& entry);
  Stop answer_one(PoolCache& cache, const Command& command);
  Stop answer_mget(PoolCache& cache, const Command& command);
  DispatchResult reply(const Command& command, std::string_view bytes);
  /// Returns nothing if the read should not wait until these entries are fresh.
  Stop await(const Session& session, std::span<CacheEntry* const> entries);
  void on_miss(PoolCache& cache, const Session& session, const CachedRead& read);

  Core& relay_;
  PoolCaches caches_;
  TrackingLinks links_{relay_, caches_};
  uint32_t plan_ = 0;               // counts the plans
  std::set<uint64_t> waited_;       // the ids of the clients whose present read has waited
  std::vector<CacheEntry*> found_;  // scratch buffer
  std::string reply_;               // scratch buffer
};

}  // namespace quorate::redis
