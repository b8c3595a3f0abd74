// LargeReads: the reads to which one backend has lately given a large reply. The relay sends such a
// read on a side link the next time, so that no other client waits behind its reply.
//
// The table knows a read by a hash of its command and keys. So HGETALL of a hash may be large while
// HGET is not. It is only a hint: a wrong entry chooses another link, and changes no reply.
//
// The table is a set-associative cache of 8 KiB, which exists only while it has entries.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "backends/link/reply_framer.h"
#include "consensus/base/time.h"

namespace quorate::link {

class LargeReads {
 public:
  static constexpr size_t kSets = 256;
  static constexpr size_t kWays = 4;
  /// The table is dropped if no reply was large for this long.
  static constexpr base::Duration kLifetime = std::chrono::minutes(10);

  bool empty() const { return sets_ == nullptr; }
  /// Returns the size of the last reply to `request` if that reply was large, or else 0.
  size_t reply_size(Flavor flavor, std::string_view request) const;
  /// Adds the request if `size` is above limits::kReadBytes, and removes it otherwise.
  void on_reply(Flavor flavor, std::string_view request, size_t size, base::Instant now);
  void expire(base::Instant now);

 private:
  struct Entry {
    uint32_t tag = 0;
    uint32_t size = 0;  // 0 if the entry is free
  };
  using Set = std::array<Entry, kWays>;  // the latest entry is first, and free ones are last

  std::unique_ptr<std::array<Set, kSets>> sets_;
  size_t count_ = 0;
  base::Instant last_large_{};
};

}  // namespace quorate::link
