// The name under which people see a shard. The ring hashes Shard::name, which is usually the
// address of the shard's first server. That address misleads once another server is the primary.
#pragma once

#include <fmt/format.h>

#include <string>
#include <string_view>

#include "consensus/cluster/hash.h"

namespace quorate::control {

/// Returns a name such as "s-3fa9c1" if `ring_name` is an address, and otherwise `ring_name`. The
/// name is the same at every proxy, and stays when other shards come and go.
inline std::string shown_shard_name(std::string_view ring_name) {
  const bool is_address = ring_name.find_first_of(":/") != std::string_view::npos ||
                          ring_name.find('.') != ring_name.rfind('.');
  if (!is_address) return std::string(ring_name);
  return fmt::format("s-{:06x}", cluster::hash_of(cluster::HashKind::kXxh3, ring_name) & 0xffffff);
}

}  // namespace quorate::control
