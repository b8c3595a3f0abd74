// CanaryResults: what the checked traffic of a drill (the canaries) has seen in one pool.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::drill {

/// The canaries' commands that ended within one interval.
struct CanarySample {
  int64_t time_ms = 0;  ///< the start of the interval, in ms since 1970
  uint32_t commands = 0;
  uint32_t errors = 0;
  uint32_t unknown = 0;
  uint32_t p50_us = 0;
  uint32_t p99_us = 0;
};

/// An acknowledged write that is not there any more.
struct LostWrite {
  std::string key;
  std::string command;  ///< such as "SADD ~q:d:7:set:3 c2-1041"
  int64_t acknowledged_ms = 0;
};

struct CanaryResults {
  std::string pool;
  uint64_t commands = 0;
  uint64_t acknowledged = 0;  ///< writes that succeeded
  uint64_t unknown = 0;       ///< commands with an unknown outcome
  uint64_t errors = 0;        ///< commands that certainly failed
  std::map<std::string, uint64_t> errors_by_kind;

  uint64_t lost = 0;       ///< acknowledged writes that are missing
  uint64_t unchecked = 0;  ///< acknowledged writes whose keys could not be read afterwards
  /// Acknowledged writes whose keys a cache has forgotten: by eviction, a restart or a rehash.
  uint64_t missed = 0;
  std::vector<LostWrite> lost_writes;  ///< the first of `lost`
  /// Reads that missed a write that was acknowledged before them, and that is not lost.
  uint64_t stale_reads = 0;
  /// Writes that took effect although they had failed, or took effect twice.
  uint64_t unexpected = 0;
  /// Replies that lacked an acknowledged write, or showed what no write explains.
  uint64_t wrong_replies = 0;
  bool checks_linearizability = false;
  /// Nullopt if the history was not checked, or the search gave up.
  std::optional<bool> linearizable;
  std::string violation;  ///< describes the first history that is not linearizable

  /// The longest time in which a key had no successful command, although commands were sent.
  /// After a write has failed, only a successful write ends the pause.
  base::Duration longest_pause{};
  int64_t longest_pause_began_ms = 0;
  std::vector<CanarySample> samples;  ///< ascending by time; the interval grows in a long drill

  /// Returns the acknowledged writes that were found.
  uint64_t verified() const { return acknowledged - lost - missed - unchecked; }
};

}  // namespace quorate::drill
