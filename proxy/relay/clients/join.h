// Join: combines the replies to a command that was split over several backends.
//
// A join holds the replies of its fragments and renders the client's reply once all have arrived.
// max_split and max_memory limit its size; above a limit the command fails and further replies are
// dropped. A join does no I/O: the relay sends the fragments and delivers their replies.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "consensus/base/byte_chain.h"
#include "consensus/base/reservation.h"
#include "consensus/base/slab.h"

namespace quorate::relay {

struct ServingPlan;

enum class JoinKind : uint8_t {
  kElements,      ///< MGET: arrays; element i is the next element of fragment order[i]
  kFirst,         ///< MSET, FLUSHALL, SCRIPT LOAD: the first error, or else the first reply
  kSum,           ///< DEL, EXISTS, DBSIZE: integers
  kMinimum,       ///< LASTSAVE: integers
  kEachMinimum,   ///< SCRIPT EXISTS: integer arrays; the minimum per index, at least order[i]
  kConcat,        ///< KEYS: arrays, concatenated
  kFirstNonNil,   ///< RANDOMKEY: the first reply that is not nil, starting at fragment `opaque`
  kReceivers,     ///< PUBLISH: an integer; the dialect adds the receivers that the server missed
  kFirstSuccess,  ///< SCRIPT KILL: an error only if all replies are errors
  kScan,          ///< SCAN on one backend: the dialect encodes the backend in the cursor
  kValues,        ///< MGET in a quorum pool: the dialect makes fragment i element i
  kParts,         ///< DEL in a quorum pool: the dialect adds up one integer per key
  kWatched,       ///< WATCH in a quorum pool: the dialect stores the state of each key
  kCrossPool,     ///< MGET, DEL, MSET in several pools: the dialect combines the replies
  kListing,       ///< KEYS, SCAN in several pools: the dialect keeps the keys that each pool holds
  kExec,          ///< EXEC: the dialect completes the reply
  kSettings,      ///< CONFIG GET of one backend: the dialect masks the passwords
  kInfo,          ///< INFO: the dialect merges the replies that arrived
  kVisibleKeys,   ///< KEYS, DBSIZE, RANDOMKEY: the dialect leaves the hidden keys out
  kTextValues,    ///< memcached get: VALUE blocks in the order of the keys, then one END
  kTextFirst,     ///< memcached flush_all, verbosity, lru_crawler: one line; an error wins
  kTextStats,     ///< memcached stats: STAT lines, numbers added up
  kBinaryFirst,   ///< kTextFirst for the binary protocol
  kBinaryStats,   ///< kTextStats for the binary protocol
};

/// The outcome of a backend request that got no reply.
enum class RequestEnd : uint8_t {
  kNotExecuted,  ///< the request certainly did not run
  kTimedOut,     ///< a read timed out; no data was changed
  kUnknown,      ///< a write may have run, or may still run
};

enum class FragmentEnd : uint8_t { kOpen, kAnswered, kNotExecuted, kTimedOut, kUnknown, kTooLarge };

struct Fragment {
  uint32_t backend = 0;
  FragmentEnd end = FragmentEnd::kOpen;
  std::string reply;

  /// REQUIRES: the fragment ended without a reply.
  RequestEnd request_end() const {
    return end == FragmentEnd::kUnknown    ? RequestEnd::kUnknown
           : end == FragmentEnd::kTimedOut ? RequestEnd::kTimedOut
                                           : RequestEnd::kNotExecuted;
  }
};

/// The buffers of a Join. Later joins reuse them, so that a warm relay does not allocate.
struct JoinMemory {
  std::vector<Fragment> fragments;
  std::vector<uint16_t> order;  ///< kElements, kTextValues: the fragment of each key; see JoinKind
  std::string keys;             ///< kTextValues: the requested keys, concatenated
  std::vector<uint8_t> key_sizes;
};

struct Join {
  explicit Join(base::SlabId join_id) : id(join_id) {}

  const base::SlabId id;
  base::SlabId session{};
  uint32_t slot = 0;
  JoinKind kind{};
  bool is_write = false;
  bool is_silent = false;
  bool lacks_memory = false;  ///< the replies were dropped because of max_memory
  uint16_t opcode = 0;        ///< memcached binary: the client's opcode
  uint32_t opaque = 0;        ///< memcached binary: the client's opaque; kFirstNonNil: any number
  uint32_t open_fragments = 0;
  size_t held_bytes = 0;
  size_t key_bytes = 0;  ///< the part of `memory` that counts for the session: Joins::count_keys()
  base::Reservation reservation;  ///< for rendering a large reply
  JoinMemory memory;
  /// A list of keys during a migration: the plan whose ring tells the keys from their copies.
  std::shared_ptr<const ServingPlan> plan;

  std::vector<Fragment>& fragments() { return memory.fragments; }

  /// Appends the Redis reply of a join whose fragments were all answered. Returns false, and
  /// appends nothing, if the replies do not fit together. REQUIRES: open_fragments == 0.
  bool render(base::ChunkPool& pool, base::ByteChain& out) const;

  /// Returns the first fragment with a Redis error reply, or nullptr.
  const Fragment* first_error() const;
  /// Returns the first fragment with an unknown outcome, or else the first fragment without a
  /// reply. Returns nullptr if all fragments were answered.
  const Fragment* first_without_reply() const;
  /// Returns false for a split write: its replies are short, and tell its outcome.
  bool may_drop_replies() const { return !is_write || kind == JoinKind::kExec; }
  /// Returns true if replies were dropped, because of max_split or max_memory.
  bool is_too_large() const;
};

}  // namespace quorate::relay
