// The types that the canaries' pure part and their connections share: the workload's options, an
// operation that goes out, and a reply that comes back.
//
// A key gets at most kWritesPerKey writes, and each of them leaves a trace of its own: a register's
// value, a set's member, or one base-4 digit of a counter. So a value tells exactly which writes
// it holds, also beside writes with an unknown outcome.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "consensus/base/time.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/cluster/topology.h"
#include "proxy/drill/canary/history.h"

namespace quorate::canary {

/// A counter stays below 2^53, which every server and script can hold exactly.
inline constexpr uint32_t kWritesPerKey = 24;

/// Bit i stands for write i of a key.
using Writes = uint32_t;

/// memcached has no sets: there a set is a string, and a write appends to it.
enum class KeyType : uint8_t { kRegister, kCounter, kSet };
enum class Action : uint8_t { kWrite, kRead, kDelete };

struct Key {
  uint64_t number = 0;  ///< unique in one run
  std::string name;
  KeyType shape{};
};

struct Operation {
  Key key;
  Action action{};
  uint32_t write = 0;  ///< only for kWrite: the write's number within its key
  uint32_t client = 0;
  base::Instant began{};
  bool is_check = false;  ///< the key takes no more writes
  bool is_retry = false;  ///< an extra command after a failure, which finds the end of a pause
  uint32_t failures = 0;  ///< the failed attempts in the key's present pause
};

/// The content of a key, as one reply shows it.
struct ObservedValue {
  Writes once = 0;          ///< the writes that have taken effect
  Writes twice = 0;         ///< those of them that have taken effect again
  bool is_foreign = false;  ///< the value has a part that no write of this key has made

  bool operator==(const ObservedValue&) const = default;
};

struct Reply {
  EventOutcome known = EventOutcome::kFailed;  ///< never kOpen; only a write ends as kUnknown
  /// After a read or an increment: the key's content. After another write: `twice` at most.
  ObservedValue observed;
  std::string error;  ///< unless it succeeded: a code such as "READONLY", or "timeout"
};

constexpr int64_t amount_of(uint32_t write) { return int64_t{1} << (2 * write); }

/// A closed key costs about 1.5 KB in the program.
inline constexpr size_t kMaxKeys = 50'000;

/// The settings of one run of the canaries.
struct WorkloadOptions {
  cluster::Protocol protocol = cluster::Protocol::kRedis;
  std::string key_prefix;
  /// Returns the ring node of a key. May be empty.
  std::function<uint32_t(const std::string& key)> node_of;
  uint32_t node_count = 1;
  uint32_t rate = 200;
  /// A key that is this old is checked for the last time, and deleted.
  std::chrono::seconds watch_for = std::chrono::minutes(10);
  bool is_cache = false;
  bool checks_linearizability = false;
  /// No key is a set. A counter shows each of its writes as exactly as a set does.
  bool only_strings = false;

  std::chrono::seconds life() const { return watch_for + cluster::kSpareCanaryLife; }
  /// Returns true if a key may have expired, by a server's clock that is some minutes ahead.
  bool may_have_expired(base::Instant created, base::Instant now) const {
    return now - created > watch_for + cluster::kSpareCanaryLife / 2;
  }
};

}  // namespace quorate::canary
