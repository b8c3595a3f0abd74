#include "proxy/redis/near_cache/entries.h"

#include <bit>

#include "consensus/base/release.h"
#include "proxy/relay/shared/write_counters.h"

namespace quorate::redis {

CachedRead::CachedRead(wire::RedisCommand its_command, std::string_view its_key,
                       std::string_view its_field)
    : command(its_command),
      key(its_key),
      field(its_field),
      key_hash(relay::WriteCounters::hash_of(key)),
      hash(key_hash) {
  if (command == wire::RedisCommand::kGet) return;
  hash = std::rotl(hash, 21) + relay::WriteCounters::hash_of(field) + static_cast<size_t>(command);
}

size_t CacheEntry::bytes() const {
  constexpr size_t kIndexBytes = 160;
  return sizeof(CacheEntry) + kIndexBytes + key.size() + field.size() + reply.size();
}

CacheEntry* Entries::find(const CachedRead& read) const {
  const auto found = by_hash_.find(read.hash ^ salt_);
  if (found == by_hash_.end()) return nullptr;
  CacheEntry* entry = found->second;
  const bool is_it =
      entry->command == read.command && entry->key == read.key && entry->field == read.field;
  return is_it ? entry : nullptr;
}

CacheEntry* Entries::find_by_key(uint64_t key_hash) const {
  const auto first = by_key_.lower_bound({key_hash, 0});
  if (first == by_key_.end() || first->first != key_hash) return nullptr;
  return by_hash_.at(first->second ^ salt_);
}

CacheEntry& Entries::add(const CachedRead& read) {
  if (const auto same = by_hash_.find(read.hash ^ salt_); same != by_hash_.end())
    erase(*same->second);
  CacheEntry& entry = slab_.emplace(read);
  by_hash_.emplace(read.hash ^ salt_, &entry);
  by_key_.emplace(read.key_hash, read.hash);
  link_as_newest(entry);
  set_bytes(bytes_ + entry.bytes());
  return entry;
}

void Entries::set_reply(CacheEntry& entry, std::string_view reply) {
  if (entry.reply == reply) return;
  set_bytes(bytes_ - entry.reply.size() + reply.size());
  std::string(reply).swap(entry.reply);  // an assignment would keep the former capacity
}

void Entries::make_newest(CacheEntry& entry) {
  unlink(entry);
  link_as_newest(entry);
}

void Entries::erase(CacheEntry& entry) {
  const size_t bytes = entry.bytes();
  unlink(entry);
  by_hash_.erase(entry.hash ^ salt_);
  by_key_.erase({entry.key_hash, entry.hash});
  slab_.erase(entry.id);
  set_bytes(bytes_ - bytes);
}

void Entries::clear() {
  while (oldest_ != nullptr) erase(*oldest_);
  base::release(by_hash_);
}

void Entries::link_as_newest(CacheEntry& entry) {
  entry.newer = nullptr;
  entry.older = newest_;
  (newest_ != nullptr ? newest_->newer : oldest_) = &entry;
  newest_ = &entry;
}

void Entries::unlink(CacheEntry& entry) {
  (entry.newer != nullptr ? entry.newer->older : newest_) = entry.older;
  (entry.older != nullptr ? entry.older->newer : oldest_) = entry.newer;
}

void Entries::set_bytes(size_t bytes) {
  counters_.bytes = bytes_ = bytes;
  counters_.entries = slab_.size();
}

}  // namespace quorate::redis
