// The Redis command table: every command and subcommand of Redis 7.0.15, and the lookup by name.
// The data (redis_command_table.inc) is generated, and never edited by hand.
//
// The table holds only the server's facts. The proxy's policy is in command_traits.inc, which also
// explains how to add a command. The commands of modules and of newer servers are learnt from
// COMMAND INFO (command_reply.h), and also become a CommandSpec. Such a description can also accept
// a call that this table refuses (learned_call.h).
//
// Invariants: RedisCommand is a dense index into this table and every other table of commands. The
// subcommands of a container are adjacent.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "backends/wire/flag_set.h"
#include "backends/wire/key_spec.h"
#include "consensus/base/text.h"

namespace quorate::wire {

/// Dense index of every command (kGet) and subcommand (kConfigGet); kUnknown for all others.
enum class RedisCommand : uint16_t {
#define COMMAND(id, ...) id,
#include "backends/wire/redis_command_table.inc"
  kUnknown,
};

inline constexpr size_t kRedisCommandCount = static_cast<size_t>(RedisCommand::kUnknown);

/// The flags that COMMAND reports. `dangerous` is an AclCategory.
enum class CommandFlag : uint8_t {
  kWrite,
  kReadonly,
  kDenyoom,
  kModule,
  kAdmin,
  kPubsub,
  kNoscript,
  kBlocking,
  kLoading,
  kStale,
  kSkipMonitor,
  kSkipSlowlog,
  kAsking,
  kFast,
  kNoAuth,
  kNoMandatoryKeys,
  kNoAsyncLoading,
  kNoMulti,
  kMovablekeys,
  kAllowBusy,
};

template <>
struct FlagWords<CommandFlag> {
  static constexpr auto words = std::to_array<std::string_view>({"write",
                                                                 "readonly",
                                                                 "denyoom",
                                                                 "module",
                                                                 "admin",
                                                                 "pubsub",
                                                                 "noscript",
                                                                 "blocking",
                                                                 "loading",
                                                                 "stale",
                                                                 "skip_monitor",
                                                                 "skip_slowlog",
                                                                 "asking",
                                                                 "fast",
                                                                 "no_auth",
                                                                 "no_mandatory_keys",
                                                                 "no_async_loading",
                                                                 "no_multi",
                                                                 "movablekeys",
                                                                 "allow_busy"});
};

enum class AclCategory : uint8_t {
  kKeyspace,
  kRead,
  kWrite,
  kSet,
  kSortedset,
  kList,
  kHash,
  kString,
  kBitmap,
  kHyperloglog,
  kGeo,
  kStream,
  kPubsub,
  kAdmin,
  kFast,
  kSlow,
  kBlocking,
  kDangerous,
  kConnection,
  kTransaction,
  kScripting,
};

template <>
struct FlagWords<AclCategory> {
  static constexpr auto words = std::to_array<std::string_view>(
      {"keyspace", "read",   "write",       "set",       "sortedset",  "list",        "hash",
       "string",   "bitmap", "hyperloglog", "geo",       "stream",     "pubsub",      "admin",
       "fast",     "slow",   "blocking",    "dangerous", "connection", "transaction", "scripting"});
};

enum class ReplyJoin : uint8_t;  // command_traits.h

/// One command or subcommand. Its pointers refer to static data, or into its DynamicCommandSpec.
struct CommandSpec {
  std::string_view name;  ///< lower case if built in: "get", "config|get"
  const KeySpec* first_key_spec = nullptr;
  const CommandSpec* first_subcommand = nullptr;
  FlagSet<CommandFlag> flags;
  FlagSet<AclCategory> categories;
  int32_t arity = 0;  ///< the argument count, name included; -N means at least N
  RedisCommand id = RedisCommand::kUnknown;
  RedisCommand container = RedisCommand::kUnknown;  ///< the built-in parent of a subcommand
  uint16_t key_spec_count = 0;
  uint16_t subcommand_count = 0;
  uint16_t single_key = 0;   ///< position of the only key, if it is always there; else 0
  bool asks_server = false;  ///< only the server can find the keys: COMMAND GETKEYS
  ReplyJoin join{};          ///< learnt commands: kNone, unless the server's tips name all servers

  constexpr std::span<const KeySpec> key_specs() const { return {first_key_spec, key_spec_count}; }
  constexpr std::span<const CommandSpec> subcommands() const {
    return {first_subcommand, subcommand_count};
  }
  constexpr bool accepts_count(size_t count) const {
    const auto signed_count = static_cast<int64_t>(count);
    return arity >= 0 ? signed_count == arity : signed_count >= -int64_t{arity};
  }
};

/// Returns all built-in commands, indexed by RedisCommand.
std::span<const CommandSpec, kRedisCommandCount> redis_command_table();
/// REQUIRES: `command` is not kUnknown.
const CommandSpec& spec_of(RedisCommand command);

/// Returns the built-in top-level command called `name` (case is ignored), or nullptr.
const CommandSpec* find_command(std::string_view name);

/// Returns the subcommand of `container` called `name` (case is ignored), or nullptr. A learnt
/// container is searched linearly.
const CommandSpec* find_subcommand(const CommandSpec& container, std::string_view name);

enum class CommandError : uint8_t { kNone, kUnknownCommand, kUnknownSubcommand, kWrongArity };

struct CommandLookup {
  const CommandSpec* spec = nullptr;  ///< kUnknownSubcommand: the container
  CommandError error = CommandError::kNone;
};

/// Returns the command that `args` call, after checking its name and arity as a server does. A
/// container without a subcommand is checked against its own arity. REQUIRES: args is not empty.
CommandLookup look_up_command(std::span<const std::string_view> args);

/// Returns true if `word` is among the arguments from the index `from` on, in any letter case.
inline bool has_word(std::span<const std::string_view> args, size_t from, std::string_view word) {
  for (size_t i = from; i < args.size(); ++i) {
    if (base::equal_ignoring_case(args[i], word)) return true;
  }
  return false;
}

}  // namespace quorate::wire
