// PostponedReads: reads of one client whose large replies were dropped, because too much was held
// for that client already. The commands are kept, and are sent again as the client reads. They are
// commands in flight, so max_pipeline bounds them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "backends/link/link.h"
#include "backends/link/pending.h"

namespace quorate::session {

class PostponedReads {
 public:
  struct Read {
    link::Pending pending;
    uint32_t backend;
    link::Flavor flavor;
    std::string request;
    std::optional<uint64_t> fence;  ///< the migration fence under which it was routed, if known
  };

  bool empty() const { return by_slot_.empty(); }
  size_t bytes() const { return bytes_; }
  void add(Read read) {
    bytes_ += sizeof(Read) + read.request.size();
    const uint32_t slot = read.pending.slot;
    by_slot_.emplace(slot, std::move(read));
  }
  /// Returns the reply slot of the oldest read. REQUIRES: !empty().
  uint32_t first_slot() const { return by_slot_.begin()->first; }
  /// REQUIRES: !empty().
  Read take_first() {
    Read read = std::move(by_slot_.extract(by_slot_.begin()).mapped());
    bytes_ -= sizeof(Read) + read.request.size();
    return read;
  }

 private:
  struct IsOlder {  // slot numbers wrap around
    bool operator()(uint32_t a, uint32_t b) const { return static_cast<int32_t>(a - b) < 0; }
  };

  std::map<uint32_t, Read, IsOlder> by_slot_;
  size_t bytes_ = 0;
};

}  // namespace quorate::session
