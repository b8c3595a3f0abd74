// Key hashes: XXH3 for quorate's own rings, and twemproxy's twelve, bit for bit, for rings that
// existed before quorate did. Redis Cluster's slot number is a hash for quorum pools.
//
// Twemproxy's hashes deviate from the standard algorithms, but they determine where existing data
// is. So the deviations are kept, as in an x86 build (signed char; ARM differs on bytes >= 0x80):
//
//   one_at_a_time, fnv*   add each byte as a signed char
//   hsieh                 adds the last of three odd bytes as a signed char
//   fnv1_64, fnv1a_64     the low 32 bits of the 64-bit function
//   crc16                 is never cut to 16 bits: it is not Redis Cluster's
//   crc32                 15 bits of the true CRC-32, which is crc32a. As a ring's hash, it sends
//                         practically every key to one backend
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace quorate::ring {

enum class HashKind : uint8_t {
  kXxh3,
  kOneAtATime,
  kMd5,
  kCrc16,
  kCrc32,
  kCrc32a,
  kFnv1_64,
  kFnv1a_64,
  kFnv1_32,
  kFnv1a_32,
  kHsieh,
  kMurmur,
  kJenkins,
  kRedisCluster,  ///< CRC16 modulo kRedisClusterSlots
};

inline constexpr uint8_t kHashKinds = 14;

/// The number of slots in a Redis Cluster.
inline constexpr uint32_t kRedisClusterSlots = 16384;

constexpr bool is_twemproxy_hash(HashKind kind) {
  return kind != HashKind::kXxh3 && kind != HashKind::kRedisCluster;
}

/// Returns 64 bits for XXH3, 32 bits for twemproxy's hashes, and 14 bits for kRedisCluster.
uint64_t hash_of(HashKind kind, std::string_view key);
/// Returns XXH3 with a seed. Clients cannot make keys collide unless they know the seed.
uint64_t seeded_hash_of(uint64_t seed, std::string_view key);

/// Returns the position of a hash on a ring of 2^64 places. A shorter hash fills the high bits,
/// which preserves its order relative to tokens of its length.
constexpr uint64_t position_of(HashKind kind, uint64_t hash) {
  if (kind == HashKind::kXxh3) return hash;
  return hash << (kind == HashKind::kRedisCluster ? 50 : 32);
}

/// Returns the name used in the configuration: "xxh3", "fnv1a_64", …
std::string_view name_of(HashKind kind);
std::optional<HashKind> hash_named(std::string_view name);

}  // namespace quorate::ring
