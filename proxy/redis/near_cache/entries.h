// Entries: the replies that one worker has cached for one pool, in the order of their last use. A
// key has one entry for each read: GET, HGETALL, and HGET of each field. The class only stores.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "backends/link/counters.h"
#include "backends/wire/redis_commands.h"
#include "consensus/base/slab.h"
#include "consensus/base/time.h"

namespace quorate::redis {

/// A read of one key that the near cache can answer.
struct CachedRead {
  CachedRead(wire::RedisCommand its_command, std::string_view its_key, std::string_view its_field);

  wire::RedisCommand command;
  std::string_view key;
  std::string_view field;  ///< only for HGET
  uint64_t key_hash;
  uint64_t hash;  ///< of the whole read
};

struct CacheEntry {
  CacheEntry(base::SlabId own_id, const CachedRead& read)
      : id(own_id),
        command(read.command),
        key_hash(read.key_hash),
        hash(read.hash),
        key(read.key),
        field(read.field) {}

  bool is_filled() const { return !reply.empty(); }
  bool is_being_read() const { return renew_if_busy == base::kNever; }
  /// Returns the memory that the entry takes, with its places in the indexes.
  size_t bytes() const;

  const base::SlabId id;
  const wire::RedisCommand command;
  const uint64_t key_hash;
  const uint64_t hash;
  const std::string key;
  const std::string field;
  std::string reply;  ///< the server's bytes, in RESP3

  // These are noted before the first request is sent.
  uint32_t backend = 0;
  uint32_t writes = 0;      ///< of WriteCounters::of_key()
  uint32_t generation = 0;  ///< of WriteCounters
  uint32_t plan = 0;        ///< the last plan under which the entry was found to be allowed

  uint32_t hits = 0;
  uint32_t recent_hits = 0;  ///< since the server was last read
  base::Instant expires = base::kNever;
  base::Instant renew_if_busy = base::kNever;  ///< kNever while the server is being read
  base::Instant renew_if_used = base::kNever;
  base::Instant next_expires = base::kNever;  ///< by the last PTTL
  base::Instant ttl_due{};                    ///< a fill before this time needs no PTTL

  CacheEntry* newer = nullptr;
  CacheEntry* older = nullptr;
};

class Entries {
 public:
  /// `salt` keeps clients from choosing keys of one bucket. The class sets the gauges of
  /// `counters`.
  Entries(link::NearCacheCounters& counters, uint64_t salt) : counters_(counters), salt_(salt) {}

  CacheEntry* find(const CachedRead& read) const;
  CacheEntry* find(base::SlabId id) { return slab_.find(id); }
  /// Returns any entry whose key has this hash, or nullptr.
  CacheEntry* find_by_key(uint64_t key_hash) const;
  CacheEntry* oldest() const { return oldest_; }
  size_t size() const { return slab_.size(); }
  size_t bytes() const { return bytes_; }

  /// Adds an entry without a reply, as the newest.
  CacheEntry& add(const CachedRead& read);
  void set_reply(CacheEntry& entry, std::string_view reply);
  void make_newest(CacheEntry& entry);
  void erase(CacheEntry& entry);
  void clear();

 private:
  void link_as_newest(CacheEntry& entry);
  void unlink(CacheEntry& entry);
  void set_bytes(size_t bytes);

  link::NearCacheCounters& counters_;
  const uint64_t salt_;
  base::Slab<CacheEntry> slab_;
  std::unordered_map<uint64_t, CacheEntry*> by_hash_;  // by the hash xor salt_
  std::set<std::pair<uint64_t, uint64_t>> by_key_;     // key_hash and hash
  CacheEntry* newest_ = nullptr;
  CacheEntry* oldest_ = nullptr;
  size_t bytes_ = 0;
};

}  // namespace quorate::redis
