// Fence: a request of quorate's own whose reply is known beforehand. If that reply comes at its
// place, the server has sent as many replies as it got requests. This file says how fences are
// written and recognized; proxy/relay/reply_guard.h says when they are sent.
//
// Fences are no Pendings: they have no time limit, are never sent again, and no counter has them.
// (They have nothing to do with the fences of slots in replicated pools.)
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "consensus/base/slab.h"

namespace quorate::link {

enum class FenceForm : uint8_t {
  kEcho,  ///< Redis: ECHO of a random word
  /// Redis: the random word as a command. The error repeats it, also where ECHO is refused (ACL,
  /// rename-command, -BUSY, -LOADING). The server counts the error, so ECHO is preferred.
  kUnknownCommand,
  kNoop,     ///< memcached binary: NOOP with a random opaque
  kVersion,  ///< memcached text: `version`, as no command of all servers repeats a word
  /// memcached text: `version` so many times that the replies do not fit into a key.
  kManyVersions,
};

enum class FencePurpose : uint8_t {
  kCheck,     ///< the replies before it are passed on at once
  kCommand,   ///< the reply before it is held until the fence is right
  kBatch,     ///< the same for the replies to requests of a replicated pool
  kHandover,  ///< ends one client's use of a lent link
};

struct Fence {
  /// Every word begins with this. It is in capitals, as some servers repeat a command's name so.
  static constexpr std::string_view kWordPrefix = "QUORATE-";
  static constexpr size_t kManyVersions = 32;

  uint64_t begin = 0;     ///< offset of its first byte in the link's requests
  uint64_t end = 0;       ///< offset behind its last byte
  uint32_t position = 0;  ///< the number of Pendings that the link had before it; wraps
  uint32_t held = 0;      ///< how many of these, the last ones, have their replies held
  base::SlabId client{};  ///< kHandover: the session that had the link
  FenceForm form{};
  FencePurpose purpose{};
  bool follows_unknown = false;  ///< kHandover: that session sent a command of an unknown form
  uint8_t replies_left = 1;
  std::array<char, kWordPrefix.size() + 16> letters{};

  /// Sets the form, and the word from 64 random bits.
  void choose(FenceForm chosen, uint64_t random);
  std::string_view word() const { return {letters.data(), letters.size()}; }

  void append_request(std::string& out) const;
  /// Appends the bytes that mark its reply: the whole reply, or for kUnknownCommand the word.
  /// `version` is what a memcached text server said in the greeting.
  void append_mark(std::string_view version, std::string& out) const;
  /// Returns where its reply begins, given that the mark is at `mark` in `bytes`.
  size_t reply_begin(std::string_view bytes, size_t mark) const;
  /// Returns true if `reply`, which is whole, answers this fence.
  bool is_answered_by(std::string_view reply) const;
};

enum class FenceRefusal : uint8_t { kNone, kForNow, kForGood };

/// Returns whether `reply` is an error that Redis may give to a fence, and how long it lasts.
FenceRefusal fence_refusal(std::string_view reply);

}  // namespace quorate::link
