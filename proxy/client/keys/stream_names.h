// StreamNames: the keys that a copy has seen as streams. Redis reports no change of a consumer
// group (XREADGROUP, XACK, XCLAIM, XGROUP), so the copy must look at these keys again. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proxy/client/keys/record.h"

namespace quorate::keys {

class StreamNames {
 public:
  explicit StreamNames(size_t max_bytes) : max_bytes_(max_bytes) {}

  void add(uint32_t database, const std::string& key);
  void remove(uint32_t database, const std::string& key);
  bool contains(uint32_t database, const std::string& key) const {
    return names_.contains({database, key});
  }
  /// Returns false if the names have exceeded the bound. Then any key may be a stream.
  bool is_complete() const { return bytes_ <= max_bytes_; }
  /// Returns the names in small groups, each with its database.
  std::vector<std::pair<uint32_t, Words>> pages() const;

 private:
  size_t max_bytes_;
  size_t bytes_ = 0;
  std::set<std::pair<uint32_t, std::string>> names_;
};

}  // namespace quorate::keys
