#include "backends/redis/server_release.h"

#include <algorithm>

#include "consensus/base/text.h"

namespace quorate::redis {

uint32_t release_in(std::string_view version) {
  const uint32_t first = base::parse_integer<uint16_t>(base::cut_at(version, '.')).value_or(0);
  return first * 100 + base::parse_integer<uint16_t>(base::cut_at(version, '.')).value_or(0);
}

ServerRelease ServerRelease::of(std::string_view name, std::string_view version) {
  constexpr uint32_t kFirstWithOwnName = 800;
  const uint32_t ancestor = release_in(kRedisVersionOfValkey);
  if (name == "valkey") return {ancestor, std::max(release_in(version), kFirstWithOwnName)};
  // A Valkey with extended-redis-compatibility reports this version. Its clients keep its options.
  if (version == kRedisVersionOfValkey) return {ancestor, kFirstWithOwnName};
  return {.redis = release_in(version)};
}

}  // namespace quorate::redis
