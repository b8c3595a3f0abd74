// KeyTable: the keys that have operations, and the keys whose newest state the owner caches. A Key
// has a stable address and keeps its memory when it is reused.
//
// The idle keys form a bounded LRU list. After a key is evicted, its next write must read the
// replicas first. A key with an operation is never evicted.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/write_plan.h"
#include "proxy/quorum/operation.h"

namespace quorate::quorum {

struct Key {
  std::string name;
  uint64_t hash = 0;
  uint16_t slot = 0;
  uint16_t group_members = 0;   ///< see Executor::adapt_group_size()
  bool is_known = false;        ///< `base` is the newest chosen state under `known_term`
  bool is_exclusive = false;    ///< `first` is running and is not a direct read
  bool is_private = false;      ///< see KeyTable::make_private()
  bool may_have_steps = false;  ///< a step that passes the queue may be waiting in it
  bool is_woken = false;        ///< see Operations::wake()
  base::Term known_term;
  redis::BaseState base;
  Operation* first = nullptr;  ///< the queue of operations
  Operation* last = nullptr;
  Operation* unstarted = nullptr;  ///< the first operation that has not started
  /// the newest result of a direct read since the key was idle
  base::Version newest_read;
  Key* chain = nullptr;  ///< the next key in the hash bucket
  Key* older = nullptr;  ///< the neighbours in the LRU list
  Key* newer = nullptr;
  bool is_idle = false;

  bool has_operations() const { return first != nullptr; }
};

class KeyTable {
 public:
  /// The table keeps at most `remembered` idle keys, which take at most `max_bytes`.
  explicit KeyTable(uint32_t remembered, size_t max_bytes = SIZE_MAX)
      : remembered_(remembered), max_bytes_(max_bytes), buckets_(1024) {}

  /// Returns the key, which is created or taken out of the LRU list if necessary.
  Key& use(std::string_view name, uint64_t hash, uint16_t slot);
  /// Returns nullptr if the key is neither in use nor cached.
  Key* find(std::string_view name, uint64_t hash) const;
  /// Returns a key that is not in the table, so that its queue is apart from that of its name.
  Key& make_private(std::string_view name, uint16_t slot);
  /// Releases a key without operations. The key stays cached if its state is known and its name is
  /// short.
  void rest(Key& key);
  uint32_t size() const { return size_; }

 private:
  Key& make(std::string_view name, uint16_t slot);
  void unlink_idle(Key& key);
  void remove(Key& key);
  void grow();

  const uint32_t remembered_;
  const size_t max_bytes_;
  std::vector<Key*> buckets_;
  std::vector<std::unique_ptr<Key>> memory_;
  Key* free_ = nullptr;
  Key* oldest_ = nullptr;
  Key* newest_ = nullptr;
  uint32_t idle_ = 0;
  size_t idle_bytes_ = 0;
  uint32_t size_ = 0;
};

}  // namespace quorate::quorum
