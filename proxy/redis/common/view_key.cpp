#include "proxy/redis/common/view_key.h"

#include <algorithm>
#include <array>
#include <vector>

#include "backends/wire/glob.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/cluster/shard.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

// ARGV is the client's command. A script has no line end or double quote, so MONITOR shows it as it
// is. SELECT in a script does not change the connection's database.
constexpr std::string_view kFlushScript =
    "redis.call('SELECT',0) local view=redis.call('GET','~q:view') "
    "local reply=redis.pcall(unpack(ARGV)) "
    "if view and not reply.err then redis.call('SET','~q:view',view) end return reply";
constexpr std::string_view kCountScript =
    "return redis.call('DBSIZE')-redis.call('EXISTS','~q:view')";
constexpr std::string_view kDrawScript =
    "for i=1,1000 do local key=redis.call('RANDOMKEY') if key~='~q:view' then return key end "
    "if redis.call('DBSIZE')<2 then break end end return false";
constexpr std::string_view kListScript =
    "local reply=redis.pcall(unpack(ARGV)) local keys=type(reply[2])=='table' and reply[2] or "
    "reply "
    "for i=1,#keys do if keys[i]=='~q:view' then table.remove(keys,i) break end end return reply";

bool is_own_key(std::string_view key) { return key.starts_with(kOwnKeyPrefix); }

bool is_hidden_key(const PoolPlan& pool, std::string_view key) {
  return cluster::is_canary_key(key) || (!pool.shards.empty() && key == cluster::kViewKey);
}

/// Returns true if CONFIG SET names a setting on which the replication of a shard depends.
bool sets_replication(Arguments arguments) {
  constexpr auto kBeginnings = std::to_array<std::string_view>(
      {"master", "primary", "repl", "slave", "min-replicas", "min-slaves", "dual-channel",
       "client-output-buffer-limit", "port", "bind", "protected-mode"});
  for (size_t i = 2; i < arguments.size(); i += 2) {
    const std::string name = base::lower(arguments[i]);
    if (std::ranges::any_of(kBeginnings, [&](auto one) { return name.starts_with(one); }))
      return true;
  }
  return false;
}

bool debugs_replication(Arguments arguments) {
  constexpr auto kWords = std::to_array<std::string_view>(
      {"change-repl-id", "replicate", "loadaof", "restart", "crash-and-recover"});
  if (arguments.size() < 2) return false;
  const std::string word = base::lower(arguments[1]);
  // With its options, RELOAD can load an older file.
  return std::ranges::count(kWords, word) != 0 || (word == "reload" && arguments.size() > 2) ||
         std::ranges::any_of(arguments, is_own_key);
}

bool may_match_view_key(std::string_view pattern) {
  wire::GlobBudget budget;
  return budget.matches(pattern, cluster::kViewKey) || budget.is_spent();
}

/// Returns the script for a command in database 0, or an empty view if the command needs none.
std::string_view script_for(RedisCommand id, Arguments arguments) {
  std::string_view pattern = "*";
  switch (id) {
    case RedisCommand::kFlushall:
    case RedisCommand::kFlushdb: return kFlushScript;
    case RedisCommand::kDbsize: return kCountScript;
    case RedisCommand::kRandomkey: return kDrawScript;
    case RedisCommand::kKeys: pattern = arguments[1]; break;
    case RedisCommand::kScan:
      for (size_t i = 2; i + 1 < arguments.size(); i += 2) {
        if (wire::is_option(arguments[i], "MATCH")) pattern = arguments[i + 1];
      }
      break;
    default: return {};
  }
  return may_match_view_key(pattern) ? kListScript : std::string_view();
}

}  // namespace

bool names_key_with(const Command& command, std::string_view prefix) {
  // For many keys, one search of the frame is far cheaper than a walk.
  constexpr size_t kManyArguments = 8;
  if (command.arguments.size() > kManyArguments && command.raw.starts_with('*') &&
      command.raw.find(prefix) == std::string_view::npos) {
    return false;
  }
  const auto has_prefix = [prefix](std::string_view key) { return key.starts_with(prefix); };
  const wire::KeyWalk keys(command.spec, command.arguments);
  if (keys.error() == wire::KeyError::kAskServer) {
    return std::ranges::any_of(command.arguments, has_prefix);
  }
  for (const wire::KeyPosition key : keys) {
    if (has_prefix(command.arguments[key.index])) return true;
  }
  return false;
}

std::optional<std::string_view> harm_to_shard(const Command& command) {
  constexpr std::string_view kOfCluster =
      "ERR the cluster manages the replication of this pool: see 'quorate backend'";
  const bool is_operator = command.session.user != nullptr;  // other clients get -NOPERM
  switch (command.spec.id) {
    case RedisCommand::kSwapdb: return "ERR SWAPDB is not possible in a pool with shards";
    case RedisCommand::kReplicaof:
    case RedisCommand::kSlaveof:
    case RedisCommand::kFailover:
      if (is_operator) return kOfCluster;
      break;
    case RedisCommand::kConfigSet:
      if (is_operator && sets_replication(command.arguments)) return kOfCluster;
      break;
    case RedisCommand::kDebug:
      if (is_operator && debugs_replication(command.arguments)) return kOfCluster;
      break;
    default: break;
  }
  if (names_key_with(command, kOwnKeyPrefix)) return kReservedKey;
  return std::nullopt;
}

bool append_hiding_script(Core& relay, const Command& command, Arguments arguments,
                          std::string& out) {
  const std::string_view script = script_for(command.spec.id, arguments);
  const PoolPlan& pool = *relay.pools[command.session.pool].plan;
  if (script.empty() || pool.shards.empty()) return false;
  const bool is_in_first_database = link::database_of(command.session.database) == 0 &&
                                    relay.backends.plan_of(pool.nodes.front()).database == 0;
  if (!is_in_first_database && command.spec.id != RedisCommand::kFlushall) return false;
  std::vector<std::string_view> words = {"EVAL", script, "0"};
  words.insert(words.end(), arguments.begin(), arguments.end());
  wire::append_command(out, words);
  return true;
}

bool remove_view_key(const PoolPlan& pool, std::string_view keys, std::string& rest) {
  if (pool.shards.empty() && !pool.is_drilled) return false;
  if (keys.find(kOwnKeyPrefix) == std::string_view::npos) return false;
  std::vector<std::string_view> others;
  wire::RespCursor cursor(keys);
  for (wire::RespElement element; cursor.read(element);) {
    if (element.is_bulk() && !is_hidden_key(pool, element.text)) others.push_back(element.text);
  }
  if (!others.empty()) wire::append_command(rest, others);
  return true;
}

bool is_event_of_view_key(const PoolPlan& pool, std::string_view channel, std::string_view text) {
  const size_t colon = channel.find(':');
  if (colon == std::string_view::npos) return false;
  const std::string_view key =
      channel.starts_with("__keyspace@") ? channel.substr(colon + 1) : text;
  return cluster::is_canary_key(key) ||
         (is_hidden_key(pool, key) && channel.substr(0, colon).ends_with("@0__"));
}

bool is_about_view_key(std::string_view words) {
  constexpr std::string_view kEval = "\"EVAL\" \"";
  if (words.starts_with(kEval)) {
    words.remove_prefix(kEval.size());
    const std::string_view script = words.substr(0, words.find('"'));
    return script == kFlushScript || script == kCountScript || script == kDrawScript ||
           script == kListScript;
  }
  return words.substr(std::min(words.find(' '), words.size())).starts_with(" \"~q:view\"");
}

}  // namespace quorate::redis
