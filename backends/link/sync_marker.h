// SyncMarker: a request that quorate adds and whose reply is known in advance. If that reply
// arrives at the expected position, the server has sent as many replies as it got requests. This
// file writes and recognizes sync markers; proxy/relay/backends/reply_guard.h decides when to send
// them.
//
// A sync marker is not a Pending: it has no timeout, is never retried and is not counted.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "consensus/base/slab.h"

namespace quorate::link {

enum class SyncForm : uint8_t {
  kEcho,  ///< Redis: ECHO of a random word
  /// Redis: the random word as a command. The error repeats the word even if ECHO is refused (ACL,
  /// rename-command, -BUSY, -LOADING). The server counts the error, so ECHO is preferred.
  kUnknownCommand,
  kNoop,     ///< memcached binary: NOOP with a random opaque
  kVersion,  ///< memcached text: `version`, because no command echoes a word on all servers
  /// memcached text: `version`, repeated until the replies are too long to be forged by a key.
  kManyVersions,
};

enum class SyncPurpose : uint8_t {
  kCheck,    ///< the replies before the sync marker are passed on at once
  kCommand,  ///< the reply before the sync marker is held until the sync marker's reply matches
  kBatch,    ///< like kCommand, for a batch of requests of a quorum pool
  kReuse,    ///< ends one client's use of a lent link
};

struct SyncMarker {
  /// The start of every word. Some servers repeat a command's name in capitals, so the prefix is in
  /// capitals.
  static constexpr std::string_view kWordPrefix = "QUORATE-";
  static constexpr size_t kManyVersions = 32;

  uint64_t begin = 0;     ///< offset of the first byte in the link's requests
  uint64_t end = 0;       ///< offset behind the last byte
  uint32_t position = 0;  ///< the number of Pendings on the link before the sync marker; wraps
  uint32_t held = 0;      ///< the number of replies just before the sync marker that are held
  base::SlabId client{};  ///< kReuse: the session that had the link
  SyncForm form{};
  SyncPurpose purpose{};
  bool follows_unknown = false;  ///< the replies before the sync marker may forge its refusal
  uint8_t replies_left = 1;
  std::array<char, kWordPrefix.size() + 16> letters{};

  /// Sets the form, and the word from 64 random bits.
  void choose(SyncForm chosen, uint64_t random);
  std::string_view word() const { return {letters.data(), letters.size()}; }

  void append_request(std::string& out) const;
  /// Appends the bytes that identify the sync marker's reply: the whole reply, or the word for
  /// kUnknownCommand. `version` comes from the handshake with a memcached text server.
  void append_mark(std::string_view version, std::string& out) const;
  /// Returns the offset of the sync marker's reply in `bytes`, given the offset of the mark.
  size_t reply_begin(std::string_view bytes, size_t mark) const;
  /// Returns true if `reply`, which is whole, answers this sync marker.
  bool is_answered_by(std::string_view reply) const;
};

enum class SyncRefusal : uint8_t { kNone, kForNow, kForGood };

/// Returns kNone unless `reply` is an error with which Redis refuses a sync marker, temporarily or
/// permanently.
SyncRefusal sync_refusal(std::string_view reply);

}  // namespace quorate::link
