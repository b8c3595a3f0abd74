// Fence: a request that quorate adds and whose reply is known in advance. If that reply arrives at
// the expected position, the server has sent as many replies as it got requests. This file writes
// and recognizes fences; proxy/relay/backends/reply_guard.h decides when to send them.
//
// A fence is not a Pending: it has no timeout, is never retried and is not counted. These fences
// are unrelated to the fences of slots in quorum pools.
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
  /// Redis: the random word as a command. The error repeats the word even if ECHO is refused (ACL,
  /// rename-command, -BUSY, -LOADING). The server counts the error, so ECHO is preferred.
  kUnknownCommand,
  kNoop,     ///< memcached binary: NOOP with a random opaque
  kVersion,  ///< memcached text: `version`, because no command echoes a word on all servers
  /// memcached text: `version`, repeated until the replies are too long to be forged by a key.
  kManyVersions,
};

enum class FencePurpose : uint8_t {
  kCheck,    ///< the replies before the fence are passed on at once
  kCommand,  ///< the reply before the fence is held until the fence's reply matches
  kBatch,    ///< like kCommand, for a batch of requests of a quorum pool
  kReuse,    ///< ends one client's use of a lent link
};

struct Fence {
  /// The start of every word. Some servers repeat a command's name in capitals, so the prefix is in
  /// capitals.
  static constexpr std::string_view kWordPrefix = "QUORATE-";
  static constexpr size_t kManyVersions = 32;

  uint64_t begin = 0;     ///< offset of the first byte in the link's requests
  uint64_t end = 0;       ///< offset behind the last byte
  uint32_t position = 0;  ///< the number of Pendings on the link before the fence; wraps
  uint32_t held = 0;      ///< the number of replies just before the fence that are held
  base::SlabId client{};  ///< kReuse: the session that had the link
  FenceForm form{};
  FencePurpose purpose{};
  bool follows_unknown = false;  ///< the replies before the fence may forge its refusal
  uint8_t replies_left = 1;
  std::array<char, kWordPrefix.size() + 16> letters{};

  /// Sets the form, and the word from 64 random bits.
  void choose(FenceForm chosen, uint64_t random);
  std::string_view word() const { return {letters.data(), letters.size()}; }

  void append_request(std::string& out) const;
  /// Appends the bytes that identify the fence's reply: the whole reply, or the word for
  /// kUnknownCommand. `version` comes from the handshake with a memcached text server.
  void append_mark(std::string_view version, std::string& out) const;
  /// Returns the offset of the fence's reply in `bytes`, given the offset of the mark.
  size_t reply_begin(std::string_view bytes, size_t mark) const;
  /// Returns true if `reply`, which is whole, answers this fence.
  bool is_answered_by(std::string_view reply) const;
};

enum class FenceRefusal : uint8_t { kNone, kForNow, kForGood };

/// Returns kNone unless `reply` is an error with which Redis refuses a fence, temporarily or
/// permanently.
FenceRefusal fence_refusal(std::string_view reply);

}  // namespace quorate::link
