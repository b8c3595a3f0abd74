// Computes the most file descriptors that a configuration can need. Pure.
#pragma once

#include <cstdint>

#include "proxy/config/settings.h"

namespace quorate::control {

struct DescriptorNeed {
  uint64_t clients = 0;  ///< max_clients of all pools
  uint64_t lent = 0;     ///< pinned connections, at most one for each client
  uint64_t others = 0;   ///< descriptors that do not depend on clients
  /// A lower limit deserves a warning. A limit that the file sets counts in full. The defaults are
  /// ceilings that few pools reach, so only a part of them counts.
  uint64_t expected = 0;

  uint64_t all() const { return clients + lent + others; }
};

DescriptorNeed descriptors_needed(const config::Settings& settings, uint32_t workers);

}  // namespace quorate::control
