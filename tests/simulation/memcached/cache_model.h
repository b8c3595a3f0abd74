// CacheModel: one memcached server, as far as quorate's own requests use it. Its clock moves in
// whole seconds, and each process counts its tokens from 1, as in memcached.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::memcached_simulation {

/// The wall clock at Instant{}.
inline constexpr std::chrono::seconds kEpoch{1'700'000'000};

struct Item {
  std::string value;
  uint64_t flags = 0;
  uint64_t token = 0;
  base::Instant expires = base::kNever;
  bool is_stale = false;
  bool is_won = false;
  // For the oracle.
  bool is_won_by_warmer = false;
  int unchecked_by = -1;  ///< the proxy that has stored this copy and has not confirmed it
  base::Instant stored{};
};

class CacheModel {
 public:
  /// `phase` is the offset of the clock's seconds. Values above `largest` bytes are refused.
  CacheModel(uint32_t pid, base::Duration phase, size_t largest)
      : pid_(pid), phase_(phase), largest_(largest) {}

  /// Returns the replies to the requests of `proxy`.
  std::vector<std::string> execute(std::string_view requests, int proxy, base::Instant now);

  /// Returns nullptr if the item is missing or has expired.
  Item* find(const std::string& key, base::Instant now);
  Item& store(const std::string& key, std::string value, int64_t lifetime, base::Instant now);
  void invalidate(Item& item);
  void remove(const std::string& key) { items_.erase(key); }
  void flush() {
    items_.clear();
    ++flushes_;
  }
  uint32_t flushes() const { return flushes_; }
  base::Instant expiry_of(int64_t lifetime, base::Instant now) const;

  /// A new process keeps the items if it was started with a memory file.
  void restart(bool keeps_items);
  std::string run_id() const { return std::to_string(pid_) + "@1000"; }
  size_t largest() const { return largest_; }

 private:
  struct Meta;

  std::string meta_get(const Meta& meta, base::Instant now);
  std::string meta_set(const Meta& meta, std::string_view value, int proxy, base::Instant now);
  std::string meta_delete(const Meta& meta, base::Instant now);
  int64_t second_of(base::Instant time) const;

  uint32_t pid_;
  base::Duration phase_;
  size_t largest_;
  uint64_t last_token_ = 0;
  uint32_t flushes_ = 0;
  std::map<std::string, Item> items_;
};

}  // namespace quorate::memcached_simulation
