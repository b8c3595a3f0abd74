// RecordKeyTable: the record keys of the pool, as this worker knows them while it is the
// transaction coordinator. A transaction holds one of them from its first lock until its last
// confirm, and its id names that key. The keys are reused, so that transactions leave no growing
// heap of tombstones.
//
//   unknown ─► recovering ─► free ◄─► held
//                  └──── a record ─────►┘
//
// All record keys are unknown when a term begins. Recovery chooses a new version of the key under
// this term, so no commit of an earlier term can appear in it afterwards.
//
// A record is spent when all its locks have ended. The next commit under the same key replaces it,
// which saves a write. A record that is still there after limits::kSpentRecordTime is released
// before the next use of its key: it may take the memory that the next commit needs.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/base/version.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/transactions/steps.h"

namespace quorate::quorum {

/// A record key under one term of the transaction coordinator. RecordKeyTable ignores calls with a
/// term that has ended.
struct RecordKey {
  base::Term term;
  uint16_t number = 0;

  static RecordKey of(const TransactionId& id) {
    return {id.term, static_cast<uint16_t>(id.counter % limits::kRecordKeys)};
  }
  /// Returns nullopt if `key` is no record key. The term is zero.
  static std::optional<RecordKey> of_key(std::string_view key);
  /// Returns an id that only names the record key.
  TransactionId id() const { return {term, number}; }
  std::string key() const;
};

class RecordKeyTable {
 public:
  RecordKeyTable(const Context& context, const SlotOwnership& slots, Steps& steps)
      : context_(context), slots_(slots), steps_(steps) {}

  /// Returns true if this worker is the transaction coordinator under the record key's term.
  bool is_current(const RecordKey& record_key) const;
  /// Returns the id of a new attempt, or nullopt if the caller must try again later. `weight` is
  /// TransactionPlan::weight(). REQUIRES: this worker is the transaction coordinator.
  std::optional<TransactionId> take(size_t weight);
  /// Records that the record key holds the record of `holder`.
  void hold(const RecordKey& record_key, const TransactionId& holder);
  /// Frees the record key after a step that has certainly written no record.
  void free(const RecordKey& record_key);
  /// Frees the record key after the last confirm of its record.
  void free_with_record(const RecordKey& record_key);
  /// Returns a free record key whose spent record is due for its release. The key is held until
  /// free().
  std::optional<RecordKey> take_for_release();
  bool has_spent_records() const { return spent_.any() && is_current({term_}); }
  void on_tick();
  /// Records that the state of the record key is not known.
  void mark_unknown(const RecordKey& record_key);
  /// Returns true if the transaction will never confirm another key: it has confirmed them all, or
  /// it can no longer commit. Recovers its record key if necessary. REQUIRES: this worker is the
  /// transaction coordinator.
  bool is_over(const TransactionId& id);

 private:
  struct State {
    enum class Stage : uint8_t { kUnknown, kRecovering, kFree, kHeld };
    Stage stage = Stage::kUnknown;
    TransactionId holder{};
    size_t weight = 0;
    base::Instant recovers_from{};  ///< kUnknown: the end of the pause after a failure
  };

  void follow_term();
  /// Returns true if this worker waits only for its transactions to hand the role over.
  bool is_ending() const;
  void set(const RecordKey& record_key, const State& state);
  void recover_if_unknown(uint16_t number);

  const Context& context_;
  const SlotOwnership& slots_;
  Steps& steps_;

  base::Term term_;
  std::vector<State> states_;  // empty until the first transaction
  size_t weight_ = 0;          // of all running attempts
  uint64_t attempts_ = 0;
  std::bitset<limits::kRecordKeys> spent_;  // the keys with a spent record
  std::bitset<limits::kRecordKeys> due_;    // those of them that are to be released
  std::array<base::Instant, limits::kRecordKeys> spent_at_{};
};

}  // namespace quorate::quorum
