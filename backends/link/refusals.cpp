#include "backends/link/refusals.h"

#include <algorithm>
#include <array>

#include "backends/wire/redis_commands.h"
#include "backends/wire/resp_cursor.h"
#include "consensus/base/limits.h"
#include "consensus/base/text.h"

namespace quorate::link {

namespace {

struct RefusalWords {
  RefusalReason reason;
  std::string_view words;
  uint64_t server_limit = 0;  ///< if set, a server has the same error for a value of this size
};

/// The first match counts.
constexpr auto kRefusalWords = [] {
  using enum RefusalReason;
  return std::to_array<RefusalWords>({
      {kUndeclaredKey, "access a non local key"},
      {kUndeclaredKey, "denied in a pool of several backends"},
      {kUndeclaredKey, "quorate needs COMMAND GETKEYS"},
      // Lua's own errors for the globals that a guard hides.
      {kUndeclaredKey, "'_G' (a nil value)"},
      {kUndeclaredKey, "'loadstring' (a nil value)"},
      {kUndeclaredKey, "etfenv' (a nil value)"},
      {kUndeclaredKey, "call local 'load' (a nil value)"},

      {kCrossPool, "live in the same pool"},
      {kCrossPool, "so their pool is unknown"},
      {kCrossPool, "keys of other pools"},
      {kCrossPool, "puts in another pool"},
      {kCrossPool, "live in another pool"},
      {kCrossPool, "has written to another pool"},
      {kCrossPool, "the transaction is in pool"},
      {kCrossPool, "use transactions in pool"},
      {kCrossPool, "a rule puts the key in pool"},
      {kCrossPool, "through a prefix rule"},

      {kCrossShard, "Keys in request don't hash"},
      {kCrossShard, "is about all backends"},
      {kCrossShard, "cannot be determined"},
      {kCrossShard, "only one of the pool's shards"},
      {kCrossShard, "would index keys under"},

      {kReservedName, "are the proxy's own"},
      {kReservedName, "belong to the drill"},
      {kReservedName, " to quorate"},
      {kReservedName, "has no channel __sentinel__"},

      {kCompression, "under compress_prefixes"},
      {kEncryption, "under encrypt_prefixes"},
      {kLeases, "under lease_prefixes"},
      {kLeases, "too long for a lease"},

      {kConsistency, "whose consistency is"},
      {kConsistency, "a pool that keeps replicas"},
      {kConsistency, "a quorum pool"},
      {kConsistency, "in a pool with copies"},
      {kConsistency, "in a pool with shards"},
      {kConsistency, "oldest server could not hold"},

      {kLimit, "than max_split"},
      {kLimit, "than max_value"},
      {kLimit, "within unfinished_timeout"},
      {kLimit, "too many keys"},
      {kLimit, "too many servers"},
      {kLimit, "too many patterns"},
      {kLimit, "too many names of commands"},
      {kLimit, "too many commands of this kind"},
      {kLimit, "too many client ids"},
      {kLimit, "takes too many steps"},
      {kLimit, "are too long, or too many"},
      {kLimit, "the script is too large"},
      {kLimit, "too large to be listed"},
      {kLimit, "is longer than 64 KiB"},
      {kLimit, "invalid bulk length", 512 * limits::kMiB},
      {kLimit, "object too large for cache", limits::kMiB},

      {kUnsupported, "is not possible "},
      {kUnsupported, "is not queued by this proxy"},
      {kUnsupported, "by this version of quorate"},
      {kUnsupported, "a backend connection of its own"},
      {kUnsupported, "quorate can apply the rules"},
      {kUnsupported, "need Redis 7.0 or later"},
      {kUnsupported, "the cluster manages the replication"},
      {kUnsupported, "the slow log belongs to the proxy"},
      {kUnsupported, "must keep all of its 64 bits"},
  });
}();

}  // namespace

std::optional<RefusalReason> refusal_in(std::string_view error, uint64_t max_value) {
  constexpr size_t kSearchedBytes = 320;
  // That error repeats the client's arguments.
  if (error.starts_with("-ERR unknown ")) return std::nullopt;
  const std::string_view start = error.substr(0, kSearchedBytes);
  for (const RefusalWords& row : kRefusalWords) {
    if (row.server_limit != 0 && max_value >= row.server_limit) continue;
    if (start.find(row.words) != start.npos) return row.reason;
  }
  return std::nullopt;
}

std::optional<RefusalReason> refusal_of_guard(std::string_view error) {
  using enum RefusalReason;
  const auto reason = refusal_in(error, UINT64_MAX);
  return reason == kUndeclaredKey || reason == kCrossPool || reason == kConsistency ? reason
                                                                                    : std::nullopt;
}

std::optional<RefusalReason> inner_refusal_in(std::string_view reply) {
  if (reply.find("\n-") == reply.npos) return std::nullopt;
  wire::RespCursor cursor(reply);
  for (wire::RespElement element; cursor.read(element);) {
    if (!element.is_error()) continue;
    if (const auto reason = refusal_of_guard(element.text)) return reason;
  }
  return std::nullopt;
}

bool is_capability_probe(std::string_view command, std::string_view first_argument) {
  constexpr auto kProbes = std::to_array<std::string_view>(
      {"acl", "client", "cluster", "command", "config|get", "function|list", "function|stats",
       "hello", "info", "latency", "memory|stats", "module|list", "pubsub|shardnumsub", "readonly",
       "role", "sentinel", "slowlog", "stats"});
  // StackExchange.Redis subscribes to this channel at each start.
  if (command == "subscribe") return first_argument.starts_with("__Booksleeve_");
  if (command == "client|tracking" || command == "client|caching") return false;
  return std::ranges::contains(kProbes, command) ||
         std::ranges::contains(kProbes, command.substr(0, command.find('|')));
}

std::optional<AcceptedRefusal> AcceptedRefusal::parse(std::string_view entry) {
  const auto name = std::ranges::find(kRefusalReasonNames, base::cut_at(entry, ' '));
  if (name == kRefusalReasonNames.end()) return std::nullopt;
  std::string command(base::cut_at(entry, ' '));
  if (const wire::CommandSpec* spec = wire::find_command(command);
      spec != nullptr && spec->subcommand_count != 0 && !entry.empty()) {
    command.append("|").append(base::cut_at(entry, ' '));
  }
  if (entry.ends_with('*')) entry.remove_suffix(1);
  return AcceptedRefusal{static_cast<RefusalReason>(name - kRefusalReasonNames.begin()), command,
                         entry};
}

bool AcceptedRefusal::matches(RefusalReason its_reason, std::string_view its_command,
                              std::string_view key) const {
  if (!command.contains('|')) its_command = its_command.substr(0, its_command.find('|'));
  return reason == its_reason && key.starts_with(prefix) &&
         (command.empty() || command == "*" || base::equal_ignoring_case(command, its_command));
}

}  // namespace quorate::link
