// Consistency: the mode in which a pool keeps copies of its keys. The configuration, the cluster
// map, the serving plan and the sessions all use this one enumeration.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::cluster {

/// The values are stored in the Raft log.
enum class Consistency : uint8_t { kNone, kAsync, kAll, kQuorum, kByzantine };

/// Returns true if the pool has slots, and a coordinator writes versions of each key to replicas.
constexpr bool is_quorum(Consistency mode) { return mode >= Consistency::kQuorum; }

/// Returns false if one server of each slot may answer anything.
constexpr bool trusts_servers(Consistency mode) { return mode != Consistency::kByzantine; }

/// The only size of a byzantine slot. Two majorities of four share a correct server.
inline constexpr uint32_t kByzantineReplicas = 4;

/// Returns true if each shard has a primary whose replicas copy it by the servers' own
/// replication.
constexpr bool has_shard_replicas(Consistency mode) {
  return mode == Consistency::kAsync || mode == Consistency::kAll;
}

/// Returns true if a key has more than one copy, by either method.
constexpr bool keeps_copies(Consistency mode) {
  return is_quorum(mode) || has_shard_replicas(mode);
}

constexpr const char* to_string(Consistency mode) {
  switch (mode) {
    case Consistency::kNone: return "none";
    case Consistency::kAsync: return "async";
    case Consistency::kAll: return "all";
    case Consistency::kQuorum: return "quorum";
    case Consistency::kByzantine: return "byzantine";
  }
  return "?";
}

/// Returns the words for a pool in an error reply: pool 'store', whose consistency is "quorum"
inline std::string describe_pool(std::string_view name, Consistency mode) {
  return "pool '" + std::string(name) + "', whose consistency is \"" + to_string(mode) + '"';
}

}  // namespace quorate::cluster
