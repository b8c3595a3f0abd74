// The name under which people see a shard. The ring hashes Shard::name, which is usually the
// address of the shard's first server. That address misleads once another server is the primary.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "consensus/ring/hash.h"

namespace quorate::cluster {

/// Returns a name such as "s-3fa9c1" if `ring_name` is an address, and otherwise `ring_name`. The
/// name is the same at every proxy, and stays when other shards come and go.
inline std::string shown_shard_name(std::string_view ring_name) {
  const bool is_address = ring_name.find_first_of(":/") != std::string_view::npos ||
                          ring_name.find('.') != ring_name.rfind('.');
  if (!is_address) return std::string(ring_name);
  constexpr std::string_view kDigits = "0123456789abcdef";
  const uint64_t hash = ring::hash_of(ring::HashKind::kXxh3, ring_name);
  std::string name = "s-";
  for (int shift = 20; shift >= 0; shift -= 4) name += kDigits[(hash >> shift) & 0xf];
  return name;
}

}  // namespace quorate::cluster
