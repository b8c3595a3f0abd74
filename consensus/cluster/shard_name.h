// The name under which people see a shard. The ring hashes Shard::name, which is usually the
// address of the shard's first server. That address misleads once another server is the primary.
//
// The shown name places no key. So the file alone decides the ring, in every release and in a
// cluster that is founded again.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "consensus/cluster/cluster_map.h"
#include "consensus/ring/hash.h"

namespace quorate::cluster {

inline bool looks_like_address(std::string_view name) {
  return name.find_first_of(":/") != std::string_view::npos || name.find('.') != name.rfind('.');
}

inline std::string numbered_shard_name(size_t number) { return "shard-" + std::to_string(number); }

/// Returns a name such as "s-3fa9c1" if `ring_name` is an address, and otherwise `ring_name`.
inline std::string hashed_shard_name(std::string_view ring_name) {
  if (!looks_like_address(ring_name)) return std::string(ring_name);
  constexpr std::string_view kDigits = "0123456789abcdef";
  const uint64_t hash = ring::hash_of(ring::HashKind::kXxh3, ring_name);
  std::string name = "s-";
  for (int shift = 20; shift >= 0; shift -= 4) name += kDigits[(hash >> shift) & 0xf];
  return name;
}

/// Returns a name such as "shard-0". A shard that the file names, or that is older than cluster
/// version 4, has its hashed_shard_name(). The name stays when other shards come and go.
inline std::string shown_shard_name(const Pool& pool, std::string_view ring_name) {
  const auto& numbered = pool.numbered_shards;
  const auto found = std::find(numbered.begin(), numbered.end(), ring_name);
  if (ring_name.empty() || found == numbered.end()) return hashed_shard_name(ring_name);
  return numbered_shard_name(static_cast<size_t>(found - numbered.begin()));
}

}  // namespace quorate::cluster
