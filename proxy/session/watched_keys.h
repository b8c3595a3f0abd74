// WatchedKeys: the keys that a client of a quorum pool watches, and their states at WATCH.
//
// A key is *unread* from add() until its state is known. The session's later commands wait for the
// reply to WATCH, so all unread keys belong to one WATCH. After a failed WATCH the states mean
// nothing, and the caller fails the next EXEC. The caller also bounds the keys.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/watched.h"

namespace quorate::session {

class WatchedKeys {
 public:
  bool empty() const { return keys_.empty(); }
  size_t size() const { return keys_.size(); }
  /// Returns the total size of the names.
  size_t name_bytes() const { return name_bytes_; }
  /// Returns the approximate memory of the keys.
  size_t held_bytes() const { return name_bytes_ + keys_.size() * kBytesOfEntry; }
  bool contains(std::string_view name) const { return keys_.contains(name); }

  /// REQUIRES: !contains(name).
  void add(std::string_view name) {
    keys_.emplace(name, std::nullopt);
    name_bytes_ += name.size();
  }
  /// Stores one state for each unread key, in the order of their names.
  void set_unread(std::span<const redis::Watched> states) {
    for (auto& [name, seen] : keys_) {
      if (seen || states.empty()) continue;
      seen = states.front();
      states = states.subspan(1);
    }
  }
  /// Returns the keys whose states are known.
  std::vector<redis::WatchedKey> list() const {
    std::vector<redis::WatchedKey> all;
    for (const auto& [name, seen] : keys_) {
      if (seen) all.push_back({name, *seen});
    }
    return all;
  }

 private:
  static constexpr size_t kBytesOfEntry = 128;

  std::map<std::string, std::optional<redis::Watched>, std::less<>> keys_;
  size_t name_bytes_ = 0;
};

}  // namespace quorate::session
