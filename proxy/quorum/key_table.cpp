#include "proxy/quorum/key_table.h"

#include "consensus/base/assert.h"
#include "consensus/base/release.h"
#include "proxy/quorum/limits.h"

namespace quorate::quorum {

namespace {

/// A free key keeps the memory of a name up to this size.
constexpr size_t kKeptNameBytes = 128;

size_t bytes_of(const Key& key) { return sizeof(Key) + key.name.capacity(); }

}  // namespace

Key& KeyTable::use(std::string_view name, uint64_t hash, uint16_t slot) {
  if (Key* key = find(name, hash)) {
    if (key->is_idle) {
      unlink_idle(*key);
      key->newest_read = {};
    }
    return *key;
  }
  if (size_ >= buckets_.size()) grow();
  Key& key = make(name, slot);
  key.hash = hash;
  Key*& bucket = buckets_[hash & (buckets_.size() - 1)];
  key.chain = bucket;
  bucket = &key;
  ++size_;
  return key;
}

Key* KeyTable::find(std::string_view name, uint64_t hash) const {
  Key* key = buckets_[hash & (buckets_.size() - 1)];
  while (key != nullptr && (key->hash != hash || key->name != name)) key = key->chain;
  return key;
}

Key& KeyTable::make_private(std::string_view name, uint16_t slot) {
  Key& key = make(name, slot);
  key.is_private = true;
  return key;
}

Key& KeyTable::make(std::string_view name, uint16_t slot) {
  if (free_ == nullptr) {
    memory_.push_back(std::make_unique<Key>());
    free_ = memory_.back().get();
  }
  Key& key = *free_;
  free_ = key.chain;
  key.name.assign(name);
  key.slot = slot;
  key.group_members = limits::kFirstGroupMembers;
  key.is_known = false;
  key.base.version = {};
  key.is_exclusive = false;
  key.is_private = key.may_have_steps = false;
  key.newest_read = {};
  key.first = key.last = key.unstarted = nullptr;
  return key;
}

void KeyTable::rest(Key& key) {
  ASSERT(!key.has_operations() && !key.is_idle);
  if (!key.is_known || key.name.size() > limits::kKnownKeyBytes) return remove(key);
  key.is_idle = true;
  key.newer = nullptr;
  key.older = newest_;
  if (newest_ != nullptr) newest_->newer = &key;
  newest_ = &key;
  if (oldest_ == nullptr) oldest_ = &key;
  ++idle_;
  idle_bytes_ += bytes_of(key);
  while (idle_ > remembered_ || idle_bytes_ > max_bytes_) {
    Key& victim = *oldest_;
    unlink_idle(victim);
    remove(victim);
  }
}

void KeyTable::unlink_idle(Key& key) {
  (key.older != nullptr ? key.older->newer : oldest_) = key.newer;
  (key.newer != nullptr ? key.newer->older : newest_) = key.older;
  key.is_idle = false;
  --idle_;
  idle_bytes_ -= bytes_of(key);
}

void KeyTable::remove(Key& key) {
  if (!key.is_private) {
    Key** link = &buckets_[key.hash & (buckets_.size() - 1)];
    while (*link != &key) link = &(*link)->chain;
    *link = key.chain;
    --size_;
  }
  if (key.name.capacity() > kKeptNameBytes) base::release(key.name);
  key.chain = free_;
  free_ = &key;
}

void KeyTable::grow() {
  std::vector<Key*> buckets(buckets_.size() * 2);
  for (Key* key : buckets_) {
    while (key != nullptr) {
      Key* next = key->chain;
      Key*& bucket = buckets[key->hash & (buckets.size() - 1)];
      key->chain = bucket;
      bucket = key;
      key = next;
    }
  }
  buckets_ = std::move(buckets);
}

}  // namespace quorate::quorum
