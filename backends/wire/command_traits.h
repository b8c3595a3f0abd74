// CommandTraits: the proxy's policy for one Redis command. The traits are listed in
// command_traits.inc, one line per command. This file defines the values of the columns.
//
// The traits do not depend on the arguments of a call. route_of(), form_of(), reply_shape_of() and
// QuorumCommand combine them with the arguments.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "backends/wire/redis_commands.h"

namespace quorate::wire {

enum class RouteClass : uint8_t {
  /// Goes to the backend of its keys, which must all be on one backend. A call without a key (EVAL
  /// with numkeys 0) goes to any backend.
  kByKey,
  /// Treats the channel as a key, so that PUBLISH and SUBSCRIBE reach the same backend.
  kByChannel,
  /// MGET: is split over the backends of its keys.
  kSplitGet,
  /// MSET: is split by pairs. The pairs must be checked first, because each part looks complete.
  kSplitSet,
  /// DEL, UNLINK, EXISTS, TOUCH: are split by keys, and the counts are added.
  kSplitCount,
  /// SCAN: visits one backend after the other. The cursor names the backend.
  kByCursor,
  /// Changes nothing, and the reply of any backend will do.
  kAnyBackend,
  /// Concerns the connection or the proxy, so the proxy replies.
  kLocal,
  /// Goes to every backend of the pool, not atomically.
  kAllBackends,
  /// Needs its own backend connection while some state lasts there: transactions, blocking
  /// commands, subscriptions, MONITOR, WAIT, tracking.
  kConnectionBound,
  /// Administers a server. It is refused unless the user has an explicit permission.
  kAdminDenied,
};

/// The way in which the replies of several backends become one reply. An error from any backend
/// wins, except with kFirstSuccess.
enum class ReplyJoin : uint8_t {
  kNone,          ///< the command never goes to several backends
  kByPosition,    ///< an array, with each element at the position of its key
  kAllOk,         ///< +OK after all backends replied +OK
  kSum,           ///< the sum of integers
  kMinimum,       ///< the smallest integer
  kEachMinimum,   ///< an array of 0 and 1, with 1 where all backends replied 1
  kConcatenate,   ///< the elements of all arrays
  kSame,          ///< any reply; all replies must be equal
  kFirstNonNil,   ///< nil only if all replies are nil
  kFirstSuccess,  ///< an error only if all replies are errors
};

struct Route {
  RouteClass to = RouteClass::kByKey;
  ReplyJoin join = ReplyJoin::kNone;

  friend constexpr bool operator==(Route, Route) = default;
};

enum class CommandEffect : uint8_t { kNoWrite, kMayWrite };

/// A set of reply types, one bit each.
using ReplyTypes = uint8_t;
inline constexpr ReplyTypes kStatusReply = 1;
inline constexpr ReplyTypes kIntegerReply = 2;
inline constexpr ReplyTypes kStringReply = 4;     ///< also a double, and the nil of RESP2
inline constexpr ReplyTypes kAggregateReply = 8;  ///< an array, a set or a map
inline constexpr ReplyTypes kAnyReply = 0xFF;

struct ReplyTraits {
  ReplyTypes plain = kAnyReply;  ///< the possible types for a call without options
  ReplyTypes with_options = plain;
};

/// The way in which a quorum pool runs a command. Proxies send these numbers to each other.
enum class QuorumClass : uint8_t {
  kRead,         ///< reads from any majority that agrees
  kBlind,        ///< writes a whole state that does not depend on the old state
  kDelta,        ///< is deterministic, so every replica runs it on the same base state
  kRewrite,      ///< is first made deterministic from the base state; no command needs this
  kState,        ///< depends on time, chance or rounding: one replica runs it, the others copy
  kTransaction,  ///< needs several keys at once: a two-phase commit, or else CROSSSLOT
  kUnsupported,  ///< is refused with an error that names the pool's consistency
  kSplit,        ///< is split into independent commands of one key each
  kKeyspace,     ///< lists, counts or deletes all keys, except the reserved keys
  kLocal,        ///< concerns the connection, the proxy or a channel, and stores nothing
};

/// The calls of a command that are known to get exactly one reply.
struct FormTraits {
  enum class Kind : uint8_t { kNeverKnown, kNoOptions, kOnlyData, kOptions, kKeysThenOptions };
  Kind kind = Kind::kNeverKnown;
  uint8_t first = 0;              ///< the position of the first option, or of the key count
  const char* options = nullptr;  ///< set for kOptions and kKeysThenOptions
};

enum class CommandTrait : uint8_t {
  // Permissions and the state of the connection.
  kNeedsNamedUser,   ///< is only for operators, although it changes no backend
  kDeniedToAll,      ///< would break a shared connection or override the configuration
  kWhileSubscribed,  ///< is allowed to a RESP2 client that has subscriptions
  kPausedAsWrite,    ///< waits during CLIENT PAUSE WRITE, although it lacks the flag "write"
  kNamesDatabase,    ///< always has a database number among its arguments
  kSkipsSelect,      ///< must reach a server that is busy with a script and refuses SELECT

  // Commands of the proxy or the connection that are allowed inside MULTI.
  kBackendInMulti,  ///< is queued on the transaction's backend
  kProxyInMulti,    ///< is run by the proxy, which inserts the reply into the reply of EXEC
  kAsksWorkers,     ///< waits for other workers, so a pushed message could tear the reply of EXEC

  // Families of commands.
  kRunsScript,   ///< EVAL and its variants
  kBySha,        ///< names its script by the SHA1
  kBlockingPop,  ///< blocks until it can pop an element
  kFromAnyKey,   ///< pops from the first of its keys that has an element
  kAddsKey,      ///< replies with the key first, unlike its non-blocking form
  kScansKey,     ///< iterates over one key with a cursor
  /// Can stall or crash a server (redis::is_costly()). It visits all keys, compares all pairs,
  /// sorts, can name one large key many times, or decodes or runs what a client has made.
  kCostly,

  // Quorum pools: the source of the reply. Writes and transactions run inside Lua.
  kMetaOnly,      ///< needs only the key's meta; redis::finish_read() makes the reply
  kReplyIsValue,  ///< replies with the key's new value, a 64-bit integer that Lua would round
  kReplyIsField,  ///< replies with a hash field's new value, which Lua would round too
  kNilInArray,    ///< may reply with a nil inside an array, which Lua would drop in RESP3

  // Quorum pools: the reply in RESP2, where it does not follow from the RESP3 bytes.
  kNilArray,         ///< a nil reply is "*-1"
  kNilArrayIfCount,  ///< a nil reply is "*-1" if a count follows the key
  kNilArrayIfScore,  ///< a nil reply is "*-1" if WITHSCORE follows the member
  kInnerNilArray,    ///< a nil inside the reply is "*-1"
  kLastNilArray,     ///< XPENDING's summary: a nil as the last element is "*-1"
  kMapAsPairs,       ///< a map becomes an array of pairs
  kFlatPairs,        ///< an array of pairs becomes one flat array
  kFlatIfScores,     ///< kFlatPairs with the option WITHSCORES
  kFlatIfValues,     ///< kFlatPairs with the option WITHVALUES
};

/// One line of the table. The defaults are the traits of RedisCommand::kUnknown.
struct CommandTraits {
  Route route;
  CommandEffect effect = CommandEffect::kMayWrite;
  ReplyTraits reply;
  QuorumClass quorum_class = QuorumClass::kUnsupported;
  FlagSet<CommandTrait> flags;
  FormTraits forms;
};

/// The traits, indexed by RedisCommand, kUnknown included. They are ready before any code runs.
extern const std::array<CommandTraits, kRedisCommandCount + 1> kCommandTraits;

inline const CommandTraits& traits_of(RedisCommand command) {
  return kCommandTraits[static_cast<size_t>(command)];
}

inline bool has_trait(RedisCommand command, CommandTrait trait) {
  return traits_of(command).flags.has(trait);
}

}  // namespace quorate::wire
