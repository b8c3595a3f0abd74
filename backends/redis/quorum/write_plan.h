// Plans the writes of a quorum pool, at the slot's owner. A write becomes a whole new state, a
// command that every replica runs, or a command that one replica runs for all. Conditions and
// expiry times are evaluated here, so that the replicas decide nothing. The caller passes the
// cluster's time, and a plan makes a relative expiry absolute, once. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/quorum/lock_mark.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/watched.h"

namespace quorate::redis {

inline constexpr std::string_view kWrongType =
    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n";

/// The newest state of a key that its owner knows.
struct BaseState {
  base::Version version;  ///< zero: never written
  acceptor::Type type = acceptor::Type::kNone;
  int64_t expires_at_ms = 0;
  base::Version gc_watermark{};  ///< if `version` is zero: a tombstone up to here may be forgotten
  bool stayed_absent = false;    ///< the owner knows that the key was not created since WATCH
  std::optional<Mark> mark{};
  uint32_t group_members =
      UINT32_MAX;  ///< the most members of a commit group that a server may run

  bool present() const { return type != acceptor::Type::kNone; }
  /// Returns the transaction that has locked the key, or nullptr.
  const TransactionId* holder() const { return mark && mark->is_lock() ? &mark->holder : nullptr; }
  /// Returns the version of the last change of the value. For an absent key it is an upper bound.
  base::Version value_version() const {
    return mark ? mark->value : version.is_zero() ? gc_watermark : version;
  }
  bool has_changed_since(const Watched& seen) const {
    if (present() == seen.was_absent) return true;
    if (present()) return value_version() != seen.version;
    return value_version() > seen.version && !stayed_absent;
  }
};

/// The next step of a write on a base state. plan_write() overwrites a Plan and reuses its strings.
struct Plan {
  enum class Kind : uint8_t {
    kReply,  ///< write nothing, and send `reply`
    kRead,   ///< run the read `arguments` on the base version, then plan again with its reply
    kFull,   ///< propose a whole state, and send `reply` once it is chosen
    kDelta,  ///< propose a delta to all replicas; `shape` selects the client's reply
    kState,  ///< run the delta on one replica, then copy its state (DumpAt) to the others
  };
  /// The source of the client's reply to a delta.
  enum class Shape : uint8_t {
    kAsIs,
    kFixed,  ///< `reply`, if the delta succeeds
  };
  Kind kind = Kind::kReply;
  Shape shape = Shape::kAsIs;
  // kRead, kDelta, kState
  acceptor::Body body = acceptor::Body::kCommand;
  acceptor::ReplyFrom reply_from = acceptor::ReplyFrom::kCommand;
  std::string arguments;
  uint32_t argument_count = 0;
  uint32_t shown_keys = 0;  ///< Body::kScript
  // kFull, kDelta, kState
  int64_t expires_at_ms = 0;
  // kFull
  acceptor::Form form = acceptor::Form::kDeleted;
  acceptor::Type type = acceptor::Type::kNone;
  std::string payload;
  std::string mark;  ///< Body::kNothing: the mark to record, or empty
  /// The client's reply in RESP3, for kReply, kFull and Shape::kFixed.
  std::string reply;
  /// The messages to publish once the plan has succeeded (script_effects.h).
  std::string messages;
  /// The key may exist in the middle of the change, even if it does not at the end.
  bool may_make_key = false;
};

/// Returns true if the command of a transaction writes the same on every replica that has the base,
/// and neither reads nor sets a time.
bool is_the_same_everywhere(wire::RedisCommand id, std::span<const std::string_view> words);

/// Plans the write. `read_reply` is the reply to the previous plan if that was a kRead, else
/// empty. The caller must first delete an expired base, with a separate version.
/// REQUIRES: !command.is_read().
void plan_write(const QuorumCommand& command, const BaseState& base, std::string_view read_reply,
                int64_t now_ms, Plan& out);

}  // namespace quorate::redis
