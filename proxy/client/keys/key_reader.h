// KeyReader: reads Redis keys as records, in three pipelines: type and expiry, size, and then value
// and expiry. One command reads the whole value, so the value is that of one moment. A key whose
// type or expiry has changed meanwhile is read again, and so is a hash that has lost a field.
//
// Each read of a quorum pool asks several servers. So there, a transaction gets value and expiry in
// one read, and a key that the listing has found small needs only that pipeline.
//
// The sizes limit the replies that are under way. The reader holds a few MiB and one value. A
// caller that learns of changes can read a large key in parts instead (key_parts.h).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/client/keys/key_parts.h"
#include "proxy/client/keys/record.h"
#include "proxy/client/keys/retry_policy.h"
#include "proxy/client/keys/server.h"

namespace quorate::keys {

class KeyReader {
 public:
  using Sink = std::function<void(std::vector<Record>&)>;
  /// Returns true if the caller will read the key in parts.
  using TakesLarge = std::function<bool(const LargeKey&)>;
  enum class Reading : uint8_t { kComplete, kGone, kChanged };

  KeyReader(const Endpoint& endpoint, RetryPolicy& retry_policy)
      : server_(endpoint),
        side_(endpoint),
        retry_policy_(retry_policy),
        has_mixed_versions_(endpoint.has_mixed_versions),
        has_memory_usage_(!endpoint.is_quorum),
        has_field_expiries_(!endpoint.is_quorum) {
    if (!endpoint.is_quorum || endpoint.is_byzantine) uses_transactions_ = false;
  }

  /// Passes one record for each key to `sink`, also for a key that does not exist. Leaves out the
  /// keys for which `takes_large` returns true.
  void read(uint32_t database, const Words& keys, const Sink& sink,
            const TakesLarge& takes_large = {}) {
    begin(database, keys, {});
    finish(sink, takes_large);
  }
  /// The first part deletes the key, and the last one has its expiry. Unless the reading is
  /// complete, the last part deletes the key again. The sink may use this reader.
  Reading read_in_parts(uint32_t database, const LargeKey& large, const PartSink& sink);
  /// Returns nullopt unless the reading is complete. Calls `tick` after each part. See
  /// Digest::add().
  std::optional<Digest> digest_of(uint32_t database, const LargeKey& large,
                                  const std::function<void()>& tick, int64_t horizon_ms = 0);
  /// The two halves of read(). `types` is empty, or comes from Keyspace::scan_with_types(). A type
  /// may be out of date. If all types are known, the pool reads values before finish() is called.
  /// begin() discards unfinished keys. The sink must not use this reader.
  void begin(uint32_t database, const Words& keys, const Words& types);
  void finish(const Sink& sink, const TakesLarge& takes_large = {});
  /// Returns how much two readings of one expiry may differ.
  int64_t slack_ms() const { return has_exact_expiry_ ? 0 : 1000; }

 private:
  struct Wanted {
    std::string key;
    std::string type;
    int64_t expires_ms = -1;
    uint64_t weight = 0;               ///< a guess at the bytes of the value
    int changes = 0;                   ///< how often the key has changed while it was read
    bool has_expiring_fields = false;  ///< in this reading or an earlier one
    bool is_described = false;         ///< the listing's type stands for describe(), once
    bool is_done = false;
  };

  bool may_use_transactions();
  bool is_read_in_transaction(std::string_view type) const {
    return uses_transactions_.value_or(false) && type != "stream";  // the pool refuses XINFO there
  }
  void describe(std::span<Wanted> all);
  /// Returns the first keys whose weights fit into `room` together, and at least one.
  static std::span<Wanted> first_within(std::span<Wanted> keys, uint64_t room);
  void ask_values(std::span<const Wanted> keys);
  void fetch(std::span<Wanted> keys, const Sink& sink);
  /// Returns nothing if the key must be read again.
  std::optional<Record> receive_record(Wanted& wanted);
  /// Returns what HGETALL would, for a hash that a pool cannot decode at once. This is not the
  /// value of one moment, and so serves only comparisons: a backup reads stored values.
  RespTree read_field_by_field(const std::string& key);
  /// Returns the reply of the read in a transaction, and sets the key's expiry.
  RespTree receive_transaction(Wanted& wanted);
  void ask_expiry(const std::string& key, std::vector<Words>& commands) const;
  /// Returns the time in milliseconds, -1 for never, or -2 if the key does not exist.
  int64_t receive_expiry(const std::string& key);
  RespTree ask_for_part(uint32_t database, const Words& command, const std::string& key);
  /// Removes the hashes that must be read again, each from both lists.
  void add_field_expiries(std::vector<Record>& records, std::vector<Wanted*>& owners);
  /// Returns the expiry of each field of each record, in the form of receive_expiry(), or none.
  std::vector<std::vector<int64_t>> ask_field_expiries(std::span<const Record> records);

  Server server_;
  Server side_;  // asks about fields while replies wait on server_
  RetryPolicy& retry_policy_;
  std::vector<Wanted> left_;
  bool is_asked_ = false;  // for the values of the next fetch()
  bool has_mixed_versions_;
  bool has_memory_usage_;
  std::optional<bool> uses_transactions_;  // unknown until the pool was asked
  bool has_exact_expiry_ = true;           // PEXPIRETIME, since Redis 7.0
  bool has_field_expiries_;                // HPEXPIRETIME, since Redis 7.4
};

}  // namespace quorate::keys
