// The log in memory: the entries after a base, and the configurations among them. The base is the
// index and term of the last compacted entry.
//
// Raft, not Log, tracks which entries are committed or on disk. Invariants: indexes are consecutive
// from base + 1; terms never decrease; the last configuration in the log is in force (§4.1); the
// configuration at the base is always kept.
#pragma once

#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/raft/entry.h"

namespace quorate::raft {

class Log {
 public:
  /// `configuration` is the configuration in force at the base.
  Log(Index base_index, Term base_term, Configuration configuration);

  Index base_index() const { return base_index_; }
  Index last_index() const { return base_index_ + entries_.size(); }
  Term last_term() const { return entries_.empty() ? base_term_ : entries_.back()->term; }
  /// Returns nullopt if `index` is before the base or after the last entry.
  std::optional<Term> term_at(Index index) const;
  /// REQUIRES: base_index() < index <= last_index().
  const EntryRef& at(Index index) const;

  /// Returns the first index after the base that has the same term as `index`.
  Index first_of_term_at(Index index) const;
  /// Returns the last index of `term`, or nullopt if no entry after the base has that term.
  std::optional<Index> last_of_term(Term term) const;

  /// REQUIRES: `entry` has the next index, and at least the term of the last entry.
  void append(EntryRef entry);
  /// Removes `index` and all later entries. REQUIRES: base_index() < index.
  void truncate_from(Index index);
  /// Removes `index` and all earlier entries. REQUIRES: base_index() <= index <= last_index().
  void compact_to(Index index);
  /// Removes all entries and makes the snapshot the new base.
  void reset(const Snapshot& snapshot);

  /// Returns the configuration in force. Its index is exact only if it lies after the base.
  const Configuration& configuration() const { return configurations_.back().second; }
  Index configuration_index() const { return configurations_.back().first; }
  /// Returns the previous configuration, or the current configuration if no older one is kept.
  const Configuration& previous_configuration() const;
  /// Returns the configuration at `index`. REQUIRES: base_index() <= index <= last_index().
  const Configuration& configuration_at(Index index) const;

 private:
  Index base_index_;
  Term base_term_;
  std::deque<EntryRef> entries_;
  std::vector<std::pair<Index, Configuration>> configurations_;  ///< ascending, never empty
};

}  // namespace quorate::raft
