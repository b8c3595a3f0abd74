// Key specifications describe which arguments of a Redis command are keys. As in Redis 7, a
// specification has two steps: find the first position, then find the keys from there.
//
// Specifications come from the command table and from COMMAND INFO. KeyWalk (key_walk.h) applies
// them to arguments. Position 0 is the command's name.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "backends/wire/flag_set.h"

namespace quorate::wire {

/// The effect of a command on the keys of one specification.
enum class KeyFlag : uint8_t {
  kRo,             ///< reads value or metadata
  kRw,             ///< reads and changes the value
  kOw,             ///< overwrites without reading the old value
  kRm,             ///< deletes
  kAccess,         ///< returns or copies data of the value
  kUpdate,         ///< changes data of the value
  kInsert,         ///< adds data, changes none
  kDelete,         ///< removes data or the value
  kNotKey,         ///< a channel that merely hashes like a key
  kIncomplete,     ///< there may be keys which the specification does not find
  kVariableFlags,  ///< the other flags depend on the arguments
};

template <>
struct FlagWords<KeyFlag> {
  static constexpr auto words =
      std::to_array<std::string_view>({"RO", "RW", "OW", "RM", "access", "update", "insert",
                                       "delete", "not_key", "incomplete", "variable_flags"});
};

/// Step one: the position at which the search for keys begins.
struct BeginSearch {
  enum class Kind : uint8_t {
    kUnknown,  ///< needs code for this particular command
    kIndex,    ///< at `position`
    kKeyword,  ///< after `keyword`, searched from `position` on; from the end backwards if negative
  };

  Kind kind = Kind::kUnknown;
  int32_t position = 0;
  std::string_view keyword;
};

/// Step two: the positions of the keys, relative to that beginning.
struct FindKeys {
  enum class Kind : uint8_t {
    kUnknown,
    kRange,    ///< up to `last`, every `step`-th argument
    kCounted,  ///< the argument at `count_offset` holds the number of keys
  };

  Kind kind = Kind::kUnknown;
  int32_t step = 1;
  int32_t last = 0;          ///< kRange: the last key's offset; if negative, from the end
  int32_t limit = 0;         ///< kRange, last == -1: if > 1, keys are the first 1/limit of the rest
  int32_t count_offset = 0;  ///< kCounted: the offset of the key count
  int32_t first_offset = 0;  ///< kCounted: the offset of the first key
};

struct KeySpec {
  FlagSet<KeyFlag> flags;
  BeginSearch begin;
  FindKeys find;

  /// Returns the key's position if there is always exactly one key at a fixed position, else 0.
  constexpr uint16_t fixed_position() const {
    const bool is_fixed = begin.kind == BeginSearch::Kind::kIndex &&
                          find.kind == FindKeys::Kind::kRange && find.last == 0 &&
                          !flags.has(KeyFlag::kNotKey) && !flags.has(KeyFlag::kIncomplete);
    return is_fixed && begin.position <= UINT16_MAX ? static_cast<uint16_t>(begin.position) : 0;
  }
};

}  // namespace quorate::wire
