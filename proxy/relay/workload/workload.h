// Workload: which commands the clients of one pool send on which keys, and what these commands need
// from a pool. Each worker fills one, and the control thread adds them up for the fleet.
// docs/internals/workload.md shows the whole way. Pure.
//
// A full table merges rows into one with a shorter prefix. So it loses precision, but no command.
// Only a new row allocates.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/link/counters.h"
#include "proxy/relay/workload/key_pattern.h"

namespace quorate::relay {

/// What a command needs from its pool, as a set of bits. Proxies send these numbers to each other.
using Needs = uint32_t;
namespace need {
inline constexpr Needs kNoCompression = 1 << 0;
inline constexpr Needs kNoEncryption = 1 << 1;
inline constexpr Needs kNoLeases = 1 << 2;
inline constexpr Needs kNoQuorum = 1 << 3;
inline constexpr Needs kOneShard = 1 << 4;    ///< no hash tag ties the key to the other keys
inline constexpr Needs kHashTag = 1 << 5;     ///< a hash tag does
inline constexpr Needs kSameCodec = 1 << 6;   ///< a value moves between the key and another key
inline constexpr Needs kOneBackend = 1 << 7;  ///< the command is about all keys
inline constexpr Needs kMissBefore = 1 << 8;  ///< SET with NX, if its key has leases
inline constexpr Needs kOwnPool = 1 << 9;     ///< no prefix rule may send the key elsewhere
// The following bits say where a row comes from.
inline constexpr Needs kUndeclared = 1 << 10;  ///< the command uses keys that it does not declare
inline constexpr Needs kComputed = 1 << 11;    ///< it may do so: its script computes names of keys
inline constexpr Needs kListing = 1 << 12;     ///< the "key" is the pattern of KEYS or SCAN
inline constexpr Needs kDatabase = 1 << 13;    ///< the "key" is the number of SELECT
/// For these two, the "key" is the start of a script's SHA1, and `others` has its keys.
inline constexpr Needs kUnknownScript = 1 << 14;
inline constexpr Needs kKnownScript = 1 << 15;
/// The script loops over its KEYS, so a later call may have more than the one that was seen.
inline constexpr Needs kVariadic = 1 << 16;
/// The key's transaction has a command for which needs_default_shard() may be true.
inline constexpr Needs kDefaultShard = 1 << 17;
/// The script uses a global that each guard hides, such as `_G`.
inline constexpr Needs kNoGuard = 1 << 18;

inline constexpr Needs kGuessed = kComputed | kVariadic;
inline constexpr Needs kNoPolicy = kNoCompression | kNoEncryption | kNoLeases;
inline constexpr Needs kNotOfKeys = kListing | kDatabase | kUnknownScript | kKnownScript;
}  // namespace need

template <class Text>
struct BasicCommandKind {
  Text command{};  ///< in lower case: "hget", "config|get"
  Needs needs = 0;
  std::optional<link::RefusalReason> refusal{};  ///< set if the rows count actual refusals
};
using CommandKind = BasicCommandKind<std::string>;
using CommandKindView = BasicCommandKind<std::string_view>;

class Workload {
 public:
  static constexpr size_t kMaxRows = 2048;
  static constexpr size_t kMaxKinds = 2048;
  static constexpr size_t kMaxCommandBytes = 48;

  struct Row {
    KeyPattern keys{};
    KeyPattern others{};  ///< other keys of the same commands
    uint64_t count = 0;
    uint64_t first_ms = 0;  ///< Unix time; a worker sets neither
    uint64_t last_ms = 0;
    uint64_t last_call = 0;  ///< so that several keys of one command count once
  };
  /// Ascending. No row begins with the prefix of another row that has Suffix::kAny.
  using Rows = std::vector<Row>;
  struct KindOrder {
    using is_transparent = void;  // NOLINT(readability-identifier-naming)
    bool operator()(const auto& one, const auto& other) const {
      if (one.needs != other.needs) return one.needs < other.needs;
      if (one.refusal != other.refusal) return one.refusal < other.refusal;
      return std::string_view(one.command) < std::string_view(other.command);
    }
  };
  using Kinds = std::map<CommandKind, Rows, KindOrder>;

  /// Counts `weight` commands. Returns the number that add() takes for them.
  uint64_t begin_call(uint32_t weight = 1) {
    commands += weight;
    return ++calls_;
  }
  uint64_t last_call() const { return calls_; }
  /// The reference is valid until expire().
  Rows& rows_of(const CommandKindView& kind);
  /// Returns the row that stands for `keys`. The reference is valid until the next change.
  Row& row_of(Rows& rows, KeyPatternView keys);
  /// Counts `weight` commands of one key.
  [[gnu::always_inline]] void add_call(Rows& rows, std::string_view key, uint32_t weight = 1) {
    constexpr size_t kFewRows = 6;
    begin_call(weight);
    for (size_t i = rows.size() <= kFewRows ? rows.size() : 0; i-- > 0;) {
      if (!rows[i].keys.view().has_plainly(key)) continue;
      rows[i].count += weight;
      return;
    }
    row_of(rows, pattern_of(key)).count += weight;
  }
  void add(uint64_t call, Rows& rows, KeyPatternView keys, KeyPatternView others = {});
  void add(uint64_t call, const CommandKindView& kind, KeyPatternView keys,
           KeyPatternView others = {}) {
    add(call, rows_of(kind), keys, others);
  }

  /// Returns the rows that have a count, and sets the counts to 0.
  Workload take_counts();
  enum class Merge : uint8_t {
    kAdd,      ///< the other table has further commands
    kMaximum,  ///< it is another copy of the same sum
  };
  /// Returns true if a row is new. A time that is missing or in the future becomes `now_ms`.
  bool merge(const Workload& other, Merge how, uint64_t now_ms);
  bool merge(const CommandKind& kind, const Rows& more, Merge how, uint64_t now_ms);
  void clear_rows();
  /// Removes the rows that were last seen before this time.
  void expire(uint64_t before_ms);
  /// Lowers the bound of the rows, so that the tables of `pools` pools have a bound in sum.
  void share_memory(size_t pools);

  const Kinds& kinds() const { return kinds_; }

  uint64_t commands = 0;  ///< without those that name no key and work in every pool
  uint64_t watched_ms = 0;

 private:
  Row& insert(Rows& rows, KeyPatternView keys);
  /// Replaces at least two rows by one. REQUIRES: three rows or more.
  void generalize(Rows& rows);

  Kinds kinds_;
  size_t row_count_ = 0;
  size_t max_rows_ = kMaxRows;
  uint64_t calls_ = 0;
  uint64_t taken_calls_ = 0;
};

/// By the pool's name.
using Workloads = std::map<std::string, Workload, std::less<>>;

}  // namespace quorate::relay
