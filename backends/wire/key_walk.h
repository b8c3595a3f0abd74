// KeyWalk: finds the keys among the arguments of a command, without allocation.
//
// The result is the keys that the command would touch. Key specifications describe most commands.
// SORT, GEORADIUS, XREAD and MIGRATE are parsed by hand, because their options and keys can look
// alike. The tests list and explain the differences from COMMAND GETKEYS.
//
// KeyWalk cannot find the keys that SORT builds from BY and GET patterns, nor the keys that a
// script uses without declaring them.
//
// Invariant: every position is within the arguments, and an error leaves no positions. Every server
// refuses a built-in command with kNoKeys or kInvalidNumkeys, so any backend may get it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <span>
#include <string_view>

#include "backends/wire/redis_commands.h"

namespace quorate::wire {

enum class KeyError : uint8_t {
  kNone,
  kNoKeys,          ///< the command has keys, but these arguments name none
  kInvalidNumkeys,  ///< the key count is not a number, not positive, or too large
  kAskServer,       ///< only the server can find the keys: COMMAND GETKEYS
};

struct KeyPosition {
  uint32_t index;  ///< the position among the arguments
  FlagSet<KeyFlag> flags;
};

class KeyWalk {
 public:
  /// The most key specifications per command. A command with more gives kAskServer.
  static constexpr size_t kMaxSpecs = 4;

  /// REQUIRES: `args` begin with the name of `spec`. The argument count need not fit the arity.
  KeyWalk(const CommandSpec& spec, std::span<const std::string_view> args) {
    if (spec.single_key != 0 && spec.single_key < args.size()) [[likely]] {
      add_range(spec.single_key, spec.single_key, 1, spec.first_key_spec->flags);
    } else {
      resolve(spec, args);
    }
  }

  KeyError error() const { return error_; }
  bool empty() const { return range_count_ == 0; }
  /// Returns the number of keys. A key that is named twice counts twice.
  size_t size() const;
  /// Returns the position of the first key. REQUIRES: not empty().
  uint32_t front() const { return ranges_[0].first; }

  class Iterator;
  Iterator begin() const;
  std::default_sentinel_t end() const { return {}; }

 private:
  using Args = std::span<const std::string_view>;

  struct Range {
    uint32_t first;
    uint32_t last;  ///< inclusive
    uint32_t step;
    FlagSet<KeyFlag> flags;
  };

  void resolve(const CommandSpec& spec, Args args);
  void resolve_specs(const CommandSpec& spec, Args args);
  void resolve_range(const KeySpec& spec, int64_t first, Args args);
  void resolve_counted(const KeySpec& spec, int64_t first, bool needs_a_key, Args args);
  void resolve_sort(const CommandSpec& spec, Args args);
  void resolve_georadius(const CommandSpec& spec, size_t first_option, Args args);
  void resolve_xread(const CommandSpec& spec, Args args);
  void resolve_migrate(const CommandSpec& spec, Args args);

  void add_range(uint32_t first, uint32_t last, uint32_t step, FlagSet<KeyFlag> flags) {
    ranges_[range_count_++] = {first, last, step, flags};
  }
  void add_key(size_t position, FlagSet<KeyFlag> flags) {
    add_range(static_cast<uint32_t>(position), static_cast<uint32_t>(position), 1, flags);
  }
  void fail(KeyError error) { error_ = error; }

  std::array<Range, kMaxSpecs> ranges_;  // the first range_count_ elements are valid
  uint32_t range_count_ = 0;
  KeyError error_ = KeyError::kNone;
};

class KeyWalk::Iterator {
 public:
  using value_type = KeyPosition;
  using difference_type = std::ptrdiff_t;

  Iterator() = default;
  Iterator(const Range* range, const Range* end) : range_(range), end_(end) { enter(); }

  KeyPosition operator*() const { return {index_, range_->flags}; }
  Iterator& operator++() {
    if (index_ + range_->step <= range_->last) {
      index_ += range_->step;
    } else {
      ++range_;
      enter();
    }
    return *this;
  }
  void operator++(int) { ++*this; }
  bool operator==(std::default_sentinel_t) const { return range_ == end_; }

 private:
  void enter() {
    if (range_ != end_) index_ = range_->first;
  }

  const Range* range_ = nullptr;
  const Range* end_ = nullptr;
  uint32_t index_ = 0;
};

inline KeyWalk::Iterator KeyWalk::begin() const {
  return {ranges_.data(), ranges_.data() + range_count_};
}

/// Returns true if `arg` is `option`. Like a server, ignores case and stops at a zero byte.
bool is_option(std::string_view arg, std::string_view option);
/// The positions of STREAMS and BLOCK in XREAD or XREADGROUP. A group of such a name is skipped.
struct StreamOptions {
  size_t streams = 0;  ///< 0: not all options are known
  size_t block = 0;    ///< 0: the command does not block
  size_t keyword = 0;  ///< like `streams`, but also behind unknown options
};
StreamOptions find_stream_options(std::span<const std::string_view> args);

}  // namespace quorate::wire
