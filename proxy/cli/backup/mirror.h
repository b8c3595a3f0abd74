// Mirror: makes a pool equal to a live Redis server, in rounds. It never writes to the server.
//
// Invariant: after a round, the pool has every change that the server made before the round began.
// The feed listens before any key is read, so a key that changes after it was read is copied again.
// The exception is the consumer groups of streams, which only the last round is sure to have.
//
// The keys can be compared in advance, while the writers still run. A second feed then reports the
// pool's changes, and each round compares the keys that have changed on either side. So each key
// was equal when it was last compared, or is in one of the feeds, or is a stream. The last
// comparison reads only these. After a gap in either feed, every key is compared again.
//
// A large key is copied in parts, and compared by its digest. If a write tears the copy, the feed
// has the key. Without a feed, which only --once allows, only the comparison finds changes.
//
// A key under the pool's lease_prefixes is neither copied nor compared. The mirror deletes it in
// the pool instead, at first and after each change, so the pool keeps no older value.
//
// The mirror neither reads nor changes a key that does not match the pattern of the options.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_access.h"
#include "proxy/cli/backup/progress.h"
#include "proxy/client/keys/change_feed.h"

namespace quorate::backup {

struct Comparison {
  std::optional<uint64_t> compared;  ///< unknown if only a listing could count the keys
  std::set<std::pair<uint32_t, std::string>> different;  ///< the first keys, with their databases
  bool has_more = false;                                 ///< further keys differ
  std::string gap;  ///< why changes during the comparison are unknown, or ""
};

class Mirror {
 public:
  Mirror(const Endpoint& source, const PoolAccess& pool, const Options& options, Progress& progress,
         RetryPolicy& retry_policy);

  /// Returns true if the pool has keys in a database that the import uses.
  bool pool_has_keys();
  /// Runs the first round. Returns the number of keys.
  uint64_t copy(bool may_have_other_keys);
  /// Compares every key now, and the changed keys in each further round. If that is not possible,
  /// says why.
  void compare_in_advance();
  /// Runs a further round. `tick` is called between its steps.
  void follow(const std::function<void()>& tick);
  /// Runs the last round.
  void finish();
  /// Compares the streams, the keys that change from now on, and with `all`, every other key that
  /// is not known to be equal.
  Comparison compare(bool all);

  /// Returns false if the source does not report its changes.
  bool has_feed() const { return has_feed_; }
  /// Returns when the last finished round began, in milliseconds since 1970.
  int64_t current_as_of_ms() const { return current_as_of_ms_; }
  uint64_t changes() const { return changes_; }
  /// Returns the source's keys under lease_prefixes, when every key was last copied.
  uint64_t leased() const { return leased_; }
  /// Returns true if the last comparison will not have to read every key.
  bool is_compared() const { return is_compared_ && streams_.is_complete(); }

 private:
  using Visit = std::function<void(uint32_t database, const Words& keys)>;

  uint32_t target_of(uint32_t database) const { return only_database_ ? 0 : database; }
  /// Learns which databases have keys. Returns their number of keys.
  uint64_t survey();
  /// Throws if a database that the pool lacks has one of the keys.
  void require_absent(uint32_t database, const Words& keys);
  /// Works like Keyspace::scan(), for the keys that match the pattern.
  void scan(Keyspace& keyspace, uint32_t database, const std::function<bool(Words&)>& visit) const;
  /// Begins a bar for all keys of the source.
  void begin_progress(const std::string& verb);
  /// Returns the reason why every key must be copied again, or nullopt.
  std::optional<std::string> take_gap();
  void copy_round(const std::function<void()>& tick);
  uint64_t copy_all(bool may_have_other_keys);
  uint64_t copy_keys(uint32_t database, Words keys);
  /// Returns a function that adds to `taken` the large keys that both sides can handle in parts.
  KeyReader::TakesLarge take_large_into(std::vector<keys::LargeKey>& taken) const;
  /// Returns false if the key is gone, or must be copied again.
  bool copy_in_parts(uint32_t database, const keys::LargeKey& large);
  void copy_changes(const std::function<void()>& tick);
  void visit_source(const Visit& visit);
  void visit_streams(const Visit& visit);
  /// Visits the keys that the pool lists and the source lacks.
  void visit_surplus(const Visit& visit);
  /// Visits the keys that have changed, in each database. Returns their number.
  uint64_t visit_changes(const Visit& visit);
  void visit_pool_changes(const Visit& visit);
  void visit_in_each_database(const Words& keys, const Visit& visit);
  void listen();
  void catch_up_with_source();
  Words differences(uint32_t database, Words keys);

  /// Afterwards the pool's feed has all changes so far, or is_compared() is false.
  void catch_up_with_pool();
  void compare_all();
  void compare_changes(const std::function<void()>& tick);
  /// Puts the keys that differ into the pool's feed, so that they are compared again.
  void keep_differences(uint32_t database, const Words& keys);
  void stop_comparing_in_advance(const std::string& why);

  const PoolAccess access_;
  const KeyPattern pattern_;
  Progress& progress_;
  RetryPolicy& retry_policy_;
  RetryPolicy once_;
  Keyspace source_;
  Keyspace pool_;
  Keyspace pool_for_parts_;  // repeats nothing, because a part must not be written twice
  KeyReader source_reader_;
  KeyReader pool_reader_;
  keys::ChangeFeed feed_;
  keys::ChangeFeed pool_feed_;
  keys::StreamNames streams_;
  std::optional<uint32_t> only_database_;
  bool pool_can_swap_;
  bool is_source_a_pool_ = false;
  bool has_feed_ = true;
  std::set<uint32_t> databases_;  // of the source, as far as the pool has them
  std::set<uint32_t> used_;       // those in which either side may have keys
  std::set<uint32_t> unmatched_;  // those that the pool lacks, and in which no key matches
  std::string swaps_;             // the source's statistics of SWAPDB
  std::string pool_swaps_;
  bool compares_in_advance_ = false;
  bool is_compared_ = false;
  base::Instant compares_all_at_{};  // the end of the pause after a gap in the pool's feed
  size_t differing_ = 0;             // the keys that keep_differences() has put into that feed
  bool has_told_of_reserved_ = false;
  int64_t current_as_of_ms_ = 0;
  uint64_t changes_ = 0;
  uint64_t leased_ = 0;
};

}  // namespace quorate::backup
