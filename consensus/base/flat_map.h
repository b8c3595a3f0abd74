// FlatMap: a hash table with open addressing, from a 64-bit hash to a small value. It allocates
// only when it grows or shrinks. It consists of many small tables, so that no insertion has to
// move millions of entries.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace quorate::base {

/// The keys must be well mixed. The keys 0 and 1 count as the same key.
template <class Value>
class FlatMap {
 public:
  struct Entry {
    uint64_t key = 0;  ///< 0: the entry is free
    [[no_unique_address]] Value value{};
  };

  size_t size() const { return size_; }
  /// Returns the typical memory of the entries, which fill about half of the table.
  size_t bytes() const { return size_ * sizeof(Entry) * 2; }

  /// Returns nullptr if the key is missing. The pointer is valid until the next change.
  Value* find(uint64_t key) {
    if (size_ == 0) return nullptr;
    Shard& shard = shard_of(key);
    Entry& entry = shard.entries[shard.index_of(key)];
    return entry.key == 0 ? nullptr : &entry.value;
  }

  /// Returns false, and changes nothing, if the key is present.
  bool insert(uint64_t key, Value value = {}) {
    if (shards_.empty()) shards_.resize(kShards);
    Shard& shard = shard_of(key);
    if (shard.size * 4 >= shard.entries.size() * 3) shard.resize(shard.entries.size() * 2);
    Entry& entry = shard.entries[shard.index_of(key)];
    if (entry.key != 0) return false;
    entry = {stored(key), value};
    ++shard.size;
    ++size_;
    return true;
  }

  void erase(uint64_t key) {
    if (find(key) == nullptr) return;
    Shard& shard = shard_of(key);
    const size_t mask = shard.entries.size() - 1;
    size_t hole = shard.index_of(key);
    // Each later entry moves into the hole if the hole lies on its probe sequence.
    for (size_t i = (hole + 1) & mask; shard.entries[i].key != 0; i = (i + 1) & mask) {
      if (((i - shard.entries[i].key) & mask) < ((i - hole) & mask)) continue;
      shard.entries[std::exchange(hole, i)] = shard.entries[i];
    }
    shard.entries[hole] = {};
    --size_;
    if (--shard.size * 8 < mask && mask >= kSmallest) shard.resize(shard.entries.size() / 2);
  }

 private:
  static constexpr size_t kShards = 64;
  static constexpr size_t kSmallest = 16;

  struct Shard {
    std::vector<Entry> entries = std::vector<Entry>(kSmallest);
    size_t size = 0;

    /// Returns the index of the key's entry, or of the free entry that the key would get.
    size_t index_of(uint64_t key) const {
      const size_t mask = entries.size() - 1;
      size_t i = stored(key) & mask;
      while (entries[i].key != 0 && entries[i].key != stored(key)) i = (i + 1) & mask;
      return i;
    }
    void resize(size_t capacity) {
      for (const Entry& entry : std::exchange(entries, std::vector<Entry>(capacity))) {
        if (entry.key != 0) entries[index_of(entry.key)] = entry;
      }
    }
  };

  static uint64_t stored(uint64_t key) { return std::max<uint64_t>(key, 1); }
  Shard& shard_of(uint64_t key) { return shards_[(key >> 32) % kShards]; }

  std::vector<Shard> shards_;  // empty until the first insertion
  size_t size_ = 0;
};

}  // namespace quorate::base
