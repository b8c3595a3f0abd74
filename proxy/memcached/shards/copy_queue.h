// CopyQueue: the keys that wait for a copy, oldest first, each once however often it was added.
// At a bound the oldest keys are dropped: the replica has forgotten them, and they stay misses.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

namespace quorate::memcached {

class CopyQueue {
 public:
  static constexpr size_t kMaxKeys = 100'000;

  struct Entry {
    std::string key;
    std::optional<size_t> size;  ///< of the value, when it was last seen
  };

  void set_bound(size_t bytes) { max_bytes_ = bytes; }
  size_t size() const { return order_.size(); }
  bool empty() const { return order_.empty(); }

  /// Returns false if a key was dropped.
  bool add(std::string_view key, std::optional<size_t> value_size) {
    const auto [entry, is_new] = sizes_.insert_or_assign(std::string(key), value_size);
    if (!is_new) return true;
    order_.push_back(&entry->first);
    bytes_ += key.size() + kBytesOfEntry;
    const size_t count = order_.size();
    while (order_.size() > kMaxKeys || bytes_ > max_bytes_) take();
    return order_.size() == count;
  }

  /// REQUIRES: !empty().
  Entry take() {
    auto node = sizes_.extract(*order_.front());
    order_.pop_front();
    bytes_ -= node.key().size() + kBytesOfEntry;
    if (order_.empty() && sizes_.bucket_count() > kKeptBuckets) sizes_.rehash(0);
    return {std::move(node.key()), node.mapped()};
  }

 private:
  static constexpr size_t kBytesOfEntry = 128;
  static constexpr size_t kKeptBuckets = 1024;

  std::unordered_map<std::string, std::optional<size_t>> sizes_;
  std::deque<const std::string*> order_;
  size_t bytes_ = 0;
  size_t max_bytes_ = 0;
};

}  // namespace quorate::memcached
