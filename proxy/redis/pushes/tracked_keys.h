// TrackedKeys: the keys of quorum pools that one worker's clients have cached. A reader gets
// one invalidation for a key; then the table forgets that the reader had the key.
//
// The table decides nothing about replicas (redis/quorum/replica_tracking.h). It is bounded for
// each reader and in sum. Above a bound, the reader that holds most loses its oldest key.
//
// No call works on all keys of a reader, because that would delay the worker's other clients. A
// forgotten reader is only marked, and catch_up() frees its keys in steps.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/slab.h"
#include "consensus/base/version.h"

namespace quorate::redis {

class TrackedKeys {
 public:
  /// The approximate memory for one key of one reader, besides the key's name.
  static constexpr size_t kBytesOfKey = 400;

  struct Bounds {
    size_t of_reader = 0;
    size_t in_sum = 0;
  };
  /// A reply that carries a key's value.
  struct Read {
    base::SlabId session{};
    uint32_t slot = 0;
  };
  struct State {
    std::optional<base::Version> version;  ///< nothing if the key is absent
    int64_t expires_at_ms = 0;             ///< 0: never
  };
  /// Sends the invalidation of `key` after `last`, the reader's last read. It must not use the
  /// table.
  using Invalidate = std::function<void(Read last, std::string_view key)>;

  TrackedKeys(Bounds bounds, Invalidate invalidate)
      : bounds_(bounds), invalidate_(std::move(invalidate)) {}

  /// Replaces Bounds::in_sum. The next add() enforces the new bound.
  void set_bound_in_sum(size_t bytes) { bounds_.in_sum = bytes; }
  /// Returns false if the key is tracked in this state already. Invalidates the readers of any
  /// other state. All keys of a session belong to one pool.
  bool add(uint32_t pool, std::string_view key, const State& state, Read read);
  /// Invalidates the key for all its readers.
  void invalidate(uint32_t pool, std::string_view key);
  /// Returns true if work is left. Invalidates up to `max` keys that expire at `now_ms` or
  /// earlier, or else frees keys of forgotten readers.
  bool catch_up(int64_t now_ms, size_t max);
  std::optional<int64_t> next_expiry() const;

  /// Returns the slot of the session's last read of the key, if the session had the key. Forgets
  /// the key for this session, without an invalidation.
  std::optional<uint32_t> remove(uint32_t pool, std::string_view key, base::SlabId session);
  /// Forgets all keys of the session, without an invalidation.
  void forget(base::SlabId session);
  /// Returns the sessions that have keys of the pool.
  std::vector<base::SlabId> readers_of(uint32_t pool) const;
  size_t bytes() const { return bytes_; }

 private:
  /// Names a reader until it is freed. A session gets a new serial after forget().
  using Serial = uint64_t;
  struct Key;
  /// A tree, because clients can choose names that all have the same std::hash.
  using Keys = std::map<std::string, Key, std::less<>>;
  /// Points to the names in `keys_`, oldest first.
  using Names = std::list<const std::string*>;
  struct Reading {
    uint32_t slot = 0;
    Names::iterator place;
  };
  struct Key {
    State state;
    std::map<Serial, Reading> readings;
  };
  struct Reader {
    base::SlabId session{};
    uint32_t pool = 0;
    size_t bytes = 0;
    Names names{};
  };

  /// Returns the name in `keys_`: the pool's number, and then the key.
  const std::string& name_of(uint32_t pool, std::string_view key);
  void invalidate(Keys::iterator key);
  /// Returns the key's entry, or the end if only forgotten readers have the key.
  Keys::iterator find_in_use(const std::string& name);
  Serial serial_of(base::SlabId session, uint32_t pool);
  void drop_oldest(Serial reader);
  /// Invalidates the key for the reader, unless that reader is forgotten.
  void tell(Keys::iterator key, Serial reader);
  /// Removes a reading, and the key or the reader if that was their last.
  void drop(Keys::iterator key, Serial reader);
  void set_bytes(Serial reader, size_t bytes);

  Bounds bounds_;
  const Invalidate invalidate_;
  Keys keys_;
  std::map<Serial, Reader> readers_;
  std::set<Serial> forgotten_;
  std::map<uint32_t, Serial> serials_;            // the other readers, by their session's place
  std::set<std::pair<size_t, Serial>> by_bytes_;  // the other readers, by their size
  Serial last_serial_ = 0;
  std::set<std::pair<int64_t, std::string_view>> expiries_;
  size_t bytes_ = 0;
  std::string name_;
};

}  // namespace quorate::redis
