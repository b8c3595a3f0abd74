// KeyBatch: as many keys of a listing as fit into a bound. memcached's listing has no cursor, so
// the rest needs further listings. Each batch has the keys whose hashes lie in one range, and so
// each key gets into exactly one batch, in whatever order the keys come. Pure; called by
// CacheCopier.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "consensus/ring/hash.h"

namespace quorate::control {

class KeyBatch {
 public:
  explicit KeyBatch(size_t max_bytes) : max_bytes_(max_bytes) {}

  const std::vector<std::string>& keys() const { return keys_; }
  bool is_first() const { return begin_ == 0; }

  /// Takes a key of the listing. At the bound, half of the range is left to later batches.
  void add(std::string key) {
    if (!covers(key)) return;
    bytes_ += bytes_of(key);
    keys_.push_back(std::move(key));
    while (bytes_ > max_bytes_ && end_ - begin_ > 1) {
      end_ = begin_ + (end_ - begin_) / 2;
      std::erase_if(keys_, [this](const std::string& one) { return !covers(one); });
      bytes_ = 0;
      for (const std::string& one : keys_) bytes_ += bytes_of(one);
    }
  }

  /// Empties the batch. Returns true if it needs another listing.
  bool next() {
    keys_ = {};
    bytes_ = 0;
    begin_ = std::exchange(end_, kRange);
    return begin_ != kRange;
  }

 private:
  static constexpr uint64_t kRange = uint64_t{1} << 32;

  /// A growing vector holds its entries up to three times.
  static size_t bytes_of(const std::string& key) { return 3 * sizeof(std::string) + key.size(); }
  bool covers(const std::string& key) const {
    const uint64_t hash = ring::hash_of(ring::HashKind::kXxh3, key) % kRange;
    return begin_ <= hash && hash < end_;
  }

  const size_t max_bytes_;
  std::vector<std::string> keys_;
  size_t bytes_ = 0;
  uint64_t begin_ = 0;
  uint64_t end_ = kRange;
};

}  // namespace quorate::control
