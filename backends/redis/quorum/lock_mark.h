// Mark: what a key's meta holds instead of a recorded reply, if its version kept the old value.
//
//   "L" holder "," value    the transaction `holder` has locked the key
//   "W" value               a lock has ended without a change, or the state was written again
//
// Both are versions, "T:S:C". WATCH and snapshots compare `value`, so a lock does not disturb them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/version.h"

namespace quorate::redis {

/// Names one attempt of a transaction: the term of its coordinator, and a number within that term.
using TransactionId = base::Version;

struct Mark {
  TransactionId holder;  ///< zero: the key is not locked
  base::Version value;   ///< the version that last changed the value

  bool is_lock() const { return !holder.is_zero(); }
};

/// Returns false if acceptor::Meta::reply is certainly no mark.
inline bool looks_like_mark(std::string_view recorded) {
  return recorded.starts_with('L') || recorded.starts_with('W');
}

/// Returns nullopt unless `recorded` is a valid mark.
inline std::optional<Mark> mark_of(std::string_view recorded) {
  if (!looks_like_mark(recorded)) return std::nullopt;
  const size_t comma = recorded.front() == 'L' ? recorded.find(',') : 0;
  if (comma == std::string_view::npos) return std::nullopt;
  const auto holder =
      comma == 0 ? TransactionId{} : base::parse_version(recorded.substr(1, comma - 1));
  const auto value = base::parse_version(recorded.substr(comma + 1));
  if (!holder || !value) return std::nullopt;
  return Mark{*holder, *value};
}

inline std::string to_text(const Mark& mark) {
  return (mark.is_lock() ? "L" + to_string(mark.holder) + "," : "W") + to_string(mark.value);
}

}  // namespace quorate::redis
