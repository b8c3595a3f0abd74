// Ketama's points, as twemproxy and libmemcached place them. The two differ only in the names that
// they hash and in how they break ties; the caller's order of the servers breaks ties here.
//
// The originals' single-precision rounding error is reproduced: with 25, 47, 50, 55, 61, 71, 94,
// 100 … servers of equal weight, each server has 156 points instead of 160.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "consensus/ring/hash.h"
#include "consensus/ring/ring.h"

namespace quorate::ring {

struct KetamaServer {
  std::string_view name;
  uint32_t weight;
  uint32_t node;
};

/// Returns a server's number of points: 0 if its weight is below 1/40 of the average.
uint32_t ketama_point_count(uint32_t weight, uint32_t total_weight, uint32_t servers);

/// Returns the sorted points of all `servers`; in a tie the earlier server comes first. The caller
/// leaves out servers that are off the ring, which can change the other servers' point counts.
/// REQUIRES: weights > 0, and their sum is below 2^32.
std::vector<RingPoint> ketama_points(std::span<const KetamaServer> servers);

/// Returns the sorted points of libmemcached's unweighted ketama: 100 for each server, made with
/// the hash of the keys. If any weight is above 1, libmemcached switches to ketama_points(), and so
/// does this function.
std::vector<RingPoint> consistent_points(std::span<const KetamaServer> servers, HashKind hash);

/// Returns the last 64-bit place whose high half is `token`, so the token owns that whole range.
constexpr uint64_t ketama_place(uint32_t token) { return uint64_t{token} << 32 | UINT32_MAX; }
constexpr uint32_t ketama_token(uint64_t place) { return static_cast<uint32_t>(place >> 32); }

}  // namespace quorate::ring
