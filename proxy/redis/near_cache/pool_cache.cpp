#include "proxy/redis/near_cache/pool_cache.h"

#include "proxy/redis/near_cache/mutation.h"
#include "proxy/relay/shared/write_counters.h"

namespace quorate::redis {

namespace {

/// A fill costs the server two commands, and each hit saves one.
constexpr uint32_t kUsefulHits = 2;

}  // namespace

void PoolCache::set_capacity(size_t bytes) {
  capacity_ = bytes;
  if (!is_on()) clear();
  evict_to_capacity();
}

bool PoolCache::admits(const CachedRead& read) {
  if (!admission_.on_miss(read.hash, admit_after(), turn_.now())) return false;
  const CacheEntry* oldest = entries.oldest();
  const bool is_full =
      oldest != nullptr && entries.bytes() + entries.bytes() / entries.size() > capacity_;
  return !is_full || admit_after() == 1 ||
         admission_.misses(oldest->hash) < admission_.misses(read.hash);
}

CacheEntry* PoolCache::add(const CachedRead& read) {
  const base::SlabId id = entries.add(read).id;
  evict_to_capacity();
  return entries.find(id);
}

void PoolCache::store(CacheEntry& entry, std::string_view reply) {
  if (reply.size() > capacity_ / 2) return reject(entry);
  entries.set_reply(entry, reply);
  evict_to_capacity();
}

void PoolCache::reject(CacheEntry& entry) {
  admission_.on_too_large(entry.hash);
  entries.erase(entry);
}

void PoolCache::end(CacheEntry& entry) {
  if (entry.hits >= kUsefulHits) {
    admission_.on_useful(entry.hash, admit_after(), turn_.now());
  } else {
    admission_.on_useless(entry.hash, admit_after());
  }
  entries.erase(entry);
}

void PoolCache::invalidate(CacheEntry& entry) {
  ++counters().invalidations;
  end(entry);
}

void PoolCache::invalidate_key(std::string_view key) {
  while (CacheEntry* entry = entries.find_by_key(relay::WriteCounters::hash_of(key))) {
    if (base::mutated(NearMutation::kIncompleteEntryStays) && !entry->is_filled()) return;
    invalidate(*entry);
  }
}

void PoolCache::invalidate_backend(uint32_t backend) {
  for (CacheEntry* next = entries.oldest(); next != nullptr;) {
    CacheEntry& entry = *next;
    next = entry.newer;
    if (entry.backend == backend) invalidate(entry);
  }
}

size_t PoolCache::clear() {
  const size_t bytes = entries.bytes();
  entries.clear();
  admission_ = {};
  return bytes;
}

void PoolCache::evict_to_capacity() {
  for (; entries.bytes() > capacity_; ++counters().evictions) entries.erase(*entries.oldest());
}

}  // namespace quorate::redis
