// Mirror: makes a pool equal to a live Redis server, in rounds. It never writes to the server.
//
// Invariant: after a round, the pool has every change that the server made before the round began.
// The feed listens before any key is read, so a key that changes after it was read is copied again.
// The exception is the consumer groups of streams, which only the last round is sure to have.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "proxy/cli/backup/change_feed.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/progress.h"
#include "proxy/cli/backup/stream_names.h"

namespace quorate::backup {

struct Comparison {
  uint64_t compared = 0;
  std::set<std::pair<uint32_t, std::string>> different;  ///< the first keys, with their databases
  bool has_more = false;                                 ///< further keys differ
  std::string gap;  ///< why changes during the comparison are unknown, or ""
};

class Mirror {
 public:
  Mirror(const Endpoint& source, const Endpoint& pool, const Options& options, Progress& progress,
         RetryPolicy& retry_policy);

  /// Returns true if the pool has keys in a database that the import uses.
  bool pool_has_keys();
  /// Runs the first round. Returns the number of keys.
  uint64_t copy(bool may_have_other_keys);
  /// Runs a further round. `tick` is called between its steps.
  void follow(const std::function<void()>& tick);
  /// Runs the last round.
  void finish();
  /// Compares the streams, the keys that change from now on, and with `all`, every other key.
  Comparison compare(bool all);

  /// Returns when the last finished round began, in milliseconds since 1970.
  int64_t current_as_of_ms() const { return current_as_of_ms_; }
  uint64_t changes() const { return changes_; }

 private:
  using Visit = std::function<void(uint32_t database, const Words& keys)>;

  uint32_t target_of(uint32_t database) const { return only_database_ ? 0 : database; }
  /// Learns which databases have keys. Returns their number of keys.
  uint64_t survey();
  /// Returns the reason why every key must be copied again, or "".
  std::string take_gap();
  uint64_t copy_all(bool may_have_other_keys);
  uint64_t copy_keys(uint32_t database, const Words& keys);
  void copy_changes(const std::function<void()>& tick);
  void visit_source(const Visit& visit);
  void visit_streams(const Visit& visit);
  /// Visits the keys that the pool lists and the source lacks.
  void visit_surplus(const Visit& visit);
  /// Visits the keys that have changed, in each database. Returns their number.
  uint64_t visit_changes(const Visit& visit);
  Words differences(uint32_t database, const Words& keys);

  Progress& progress_;
  Keyspace source_;
  Keyspace pool_;
  KeyReader source_reader_;
  KeyReader pool_reader_;
  ChangeFeed feed_;
  StreamNames streams_;
  std::optional<uint32_t> only_database_;
  std::set<uint32_t> databases_;  // of the source, as far as the pool has them
  std::set<uint32_t> used_;       // those in which either side may have keys
  std::string swaps_;             // the source's statistics of SWAPDB
  bool has_told_of_reserved_ = false;
  int64_t current_as_of_ms_ = 0;
  uint64_t changes_ = 0;
};

}  // namespace quorate::backup
