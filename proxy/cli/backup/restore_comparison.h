// RestoreComparison: reads the keys of a restore back, as a client sees them, and compares them
// with the file. It runs after the last write, because each write may evict an earlier key.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "backends/codec/value_codec.h"
#include "consensus/base/time.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_access.h"

namespace quorate::backup {

class RestoreComparison {
 public:
  struct Expected {
    Record record;
    bool is_kept = false;  ///< the pool had the key before, so it may have any value
  };
  struct Counts {
    uint64_t written = 0;
    uint64_t kept = 0;
    uint64_t expired = 0;
  };

  /// `saved` are the policies under which the file has stored values. If the pool reads from
  /// replicas, they get `retry_for` to catch up. REQUIRES: the references outlive this object.
  RestoreComparison(const PoolAccess& pool, const cluster::KeyPolicies& saved,
                    base::Duration retry_for, RetryPolicy& retry_policy);

  /// Returns the form in which compare() takes a key. An item's flags are its second command.
  static Record record_of(Record record) { return record; }
  static Record record_of(Item item);
  /// REQUIRES: no key comes twice.
  void compare(uint32_t database, const std::vector<Expected>& keys);
  /// Throws an Error that names the first keys, if any is missing or differs.
  Counts require_equal() const;
  /// Returns true if a value could not be compared byte by byte: it is encrypted, or of a module.
  bool has_opaque_values() const { return has_opaque_values_; }

 private:
  void read(uint32_t database, const Words& keys, const KeyReader::Sink& sink);
  /// Counts the key and returns true, unless it is missing or differs.
  bool accept(const Expected& expected, const Record& found);
  bool has_value(const Record& wanted, const Record& found);

  const PoolAccess& pool_;
  const cluster::KeyPolicies& saved_;
  base::Duration wait_left_;
  KeyReader reader_;
  ItemStore store_;
  codec::ValueCodec codec_;
  Counts counts_;
  uint64_t different_ = 0;
  std::string named_;  // a line for each of the first keys that differ
  bool has_opaque_values_ = false;
};

}  // namespace quorate::backup
