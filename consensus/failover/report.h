// What the group's leader knows about a Redis server of a shard beyond the map, for operators.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "consensus/base/time.h"
#include "consensus/cluster/data_mark.h"

namespace quorate::failover {

struct Lag {
  uint64_t bytes = 0;
  base::Duration time{};  ///< the age of the oldest offset of the primary that the replica lacks
};

struct ServerReport {
  /// Why the server is neither a replica nor the primary, or why its last join failed; else empty.
  /// The words continue the server's name, and stay the same while the reason does.
  std::string join_refusal;
  uint32_t failed_joins = 0;                  ///< in a row
  base::Instant next_attempt = base::kNever;  ///< kNever unless a failed join waits
  cluster::DataMark foreign{};                ///< see JoinRefusal
  std::string warning{};
  bool is_mark_changed = false;
  cluster::Origin ignored{};      ///< see JoinRefusal
  std::optional<Lag> lag{};       ///< only for a replica whose link is up
  uint32_t newer_generation = 0;  ///< not 0 if the server proves that one has taken the shard
};

}  // namespace quorate::failover
