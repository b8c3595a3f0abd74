// The faults that the search places (search.h), and Path: the name of one run of it.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "tests/simulation/shards/scheduler.h"

namespace quorate::shard_simulation {

inline constexpr size_t kSearchedServers = 3;
inline constexpr size_t kMaxPlacements = 3;

enum class FaultKind : uint8_t {
  kRestartEmpty,
  kRestartOld,  ///< with the snapshot of the time when the shard was first healthy, or with its log
  kCrash,       ///< the server comes back late, with all its data
  kFreeze,
  kCutLink,
  kBreakLink,
  kDetach,     ///< an operator sends REPLICAOF NO ONE
  kCutLeader,  ///< from this server
  kPower,      ///< the whole site; this server has the newest file, and boots last
  kIsolate,    ///< the primary loses all its replicas
  kEject,      ///< the voters cannot reach the primary, but the proxies can
  kEvict,      ///< the mark
  kDrain,
  kKillLeader,
  kDepose,  ///< the former leader goes on, and the network holds its requests back at first
  kDeafen,  ///< the first proxy keeps its map; the next three also strike that proxy
  kLoseLink,
  kLoseFeeds,
  kDelay,  ///< the network holds the requests back
  kAsync,  ///< an operator changes the mode, and later changes it back
  kNone,
};

struct FaultTraits {
  enum Target : uint8_t { kEachServer, kEachReplica, kPrimary, kNoServer };

  std::string_view name;
  Target target;
  Duration length;
};

/// In the order of FaultKind.
inline constexpr auto kFaultTraits = std::to_array<FaultTraits>({
    {"restart-empty", FaultTraits::kEachServer, 100ms},
    {"restart-old", FaultTraits::kEachServer, 100ms},
    {"crash", FaultTraits::kEachServer, 4500ms},
    {"freeze", FaultTraits::kEachServer, 1500ms},
    {"cut-link", FaultTraits::kEachReplica, 1500ms},
    {"break-link", FaultTraits::kEachReplica, 0ms},
    {"detach", FaultTraits::kEachReplica, 0ms},
    {"cut-leader", FaultTraits::kEachServer, 1500ms},
    {"power", FaultTraits::kEachServer, 2500ms},
    {"isolate", FaultTraits::kPrimary, 1500ms},
    {"eject", FaultTraits::kPrimary, 1500ms},
    {"evict", FaultTraits::kPrimary, 0ms},
    {"drain", FaultTraits::kPrimary, 3500ms},
    {"kill-leader", FaultTraits::kNoServer, 0ms},
    {"depose", FaultTraits::kNoServer, 2500ms},
    {"deafen", FaultTraits::kNoServer, 4000ms},
    {"lose-link", FaultTraits::kNoServer, 0ms},
    {"lose-feeds", FaultTraits::kNoServer, 0ms},
    {"delay", FaultTraits::kNoServer, 2000ms},
    {"async", FaultTraits::kNoServer, 1500ms},
    {"none", FaultTraits::kNoServer, 4000ms},
});
static_assert(kFaultTraits.size() == static_cast<size_t>(FaultKind::kNone) + 1);

/// A fault is a kind and a server. Its number is below this, so that a set of faults is one word.
inline constexpr size_t kFaultNumbers = kFaultTraits.size() * kSearchedServers;
static_assert(kFaultNumbers <= 64);

struct Placement {
  uint32_t event = 0;  ///< the fault strikes when so many events have run
  uint8_t fault = 0;

  FaultKind kind() const { return static_cast<FaultKind>(fault / kSearchedServers); }
  const FaultTraits& traits() const { return kFaultTraits.at(fault / kSearchedServers); }
  size_t server() const { return fault % kSearchedServers; }
};

struct Path {
  bool appends = false;  ///< the servers have append-only files; otherwise snapshots
  uint8_t size = 0;
  std::array<Placement, kMaxPlacements> placements{};
};

/// Returns a text such as "log,412:crash:1,980:depose:0".
std::string to_text(const Path& path);
std::optional<Path> parse_path(std::string_view text);

}  // namespace quorate::shard_simulation
