// Advice: which settings work for a pool's workload, and the lists of prefixes that avoid the
// conflicts. Each verdict and each list is checked by the code that checks plans. Does no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/admin/status_reply.h"
#include "proxy/control/workload/conflicts.h"

namespace quorate::cli {

/// The verdict on one setting.
struct Compatibility {
  enum class Works : uint8_t { kUnknown, kYes, kNo };

  Works works = Works::kUnknown;
  std::vector<std::string> commands{};   ///< the names of those in the way
  std::vector<std::string> conflicts{};  ///< a sentence for each
  std::vector<std::string> notes{};

  JSON_FIELDS(works, commands, conflicts, notes)
};
JSON_NAMES(Compatibility::Works, "unknown", "yes", "no")

struct PrefixAdvice {
  std::string prefix{};  ///< "cache:*", or a whole key
  uint64_t commands = 0;
  Compatibility shards{};
  Compatibility compression{};
  Compatibility encryption{};
  std::optional<Compatibility> leases{};  ///< only for Redis

  JSON_FIELDS(prefix, commands, shards, compression, encryption, omit_empty(leases))
};

struct Advice {
  std::string pool{};
  uint64_t commands = 0;
  uint64_t watched_ms = 0;
  std::vector<std::string> notes{};
  Compatibility shards{};
  std::optional<Compatibility> quorum{};  ///< only for Redis
  std::vector<PrefixAdvice> prefixes{};   ///< a prefix comes before those under it
  std::vector<admin::RefusalReply> refusals{};
  /// The proposed lists by their keys in the file. `toml` has the optional ones as comments.
  common::JsonObject<std::vector<std::string>> settings{};
  std::string toml{};  ///< empty without traffic

  JSON_FIELDS(pool, commands, watched_ms, notes, shards, omit_empty(quorum), prefixes, refusals,
              settings, toml)
};

/// `pool` has the present settings. A pool with discovery has no ring of its own.
Advice advise(const relay::Workload& workload, const cluster::PoolSpec& pool, uint64_t now_ms,
              bool has_own_ring);

}  // namespace quorate::cli
