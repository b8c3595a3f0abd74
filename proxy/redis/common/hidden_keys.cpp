#include "proxy/redis/common/hidden_keys.h"

#include <algorithm>
#include <array>
#include <vector>

#include "backends/wire/glob.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/saturating.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/errors.h"
#include "proxy/relay/shared/reserved_keys.h"

namespace quorate::redis {

using relay::kReservedKeys;
using relay::ReservedKey;
using wire::RedisCommand;

namespace {

/// Returns `before`, the quoted name and `after` for each single key of the table.
std::string for_single_keys(bool has_fence, std::string_view before, std::string_view after = {}) {
  std::string text;
  for (const ReservedKey& row : kReservedKeys) {
    if (row.is_prefix() || (row.name == kMigrationFenceKey && !has_fence)) continue;
    text.append(before).append("'").append(row.name).append("'").append(after);
  }
  return text;
}

/// The scripts that replace a command. ARGV is the client's command. A script has no line end or
/// double quote, so MONITOR shows it as it is. SELECT in a script does not change the connection's
/// database.
struct HidingScripts {
  bool has_fence;  ///< the pool has had a migration
  /// This one also suits backends with different databases. Only database 0 has reserved keys.
  std::string flush_selected =
      std::string("local view=redis.call('GET','~q:view') local seq=redis.pcall('GET','~q:seq') ") +
      (has_fence ? "local fence=redis.pcall('ZRANGE','~q:fence',0,-1,'WITHSCORES') "
                   "redis.pcall('DEL','~q:fence') local reply=redis.pcall(unpack(ARGV)) "
                   "for i=1,#fence,2 do redis.pcall('ZADD','~q:fence',fence[i+1],fence[i]) end "
                 : "local reply=redis.pcall(unpack(ARGV)) ") +
      "if view and not reply.err then redis.call('SET','~q:view',view) "
      "if type(seq)=='string' then redis.call('SET','~q:seq',seq) end end return reply";
  std::string flush = "redis.call('SELECT',0) " + flush_selected;
  /// SWAPDB would take the mark into another database.
  std::string swap =
      "redis.call('SELECT',0) local mark=redis.call('GET','~q:view') redis.call('DEL','~q:view') "
      "local reply=(function() " +
      flush + " end)() if mark then redis.call('SET','~q:view',mark) end return reply";
  std::string count =
      "return redis.call('DBSIZE')-redis.call('EXISTS'" + for_single_keys(has_fence, ",") + ")";
  std::string draw =
      "for i=1,1000 do local key=redis.call('RANDOMKEY') if" +
      for_single_keys(has_fence, " and key~=").substr(4) +  // without the first " and"
      " then return key end if redis.call('DBSIZE')<2 then break end end return false";
  std::string list =
      "local reply=redis.pcall(unpack(ARGV)) "
      "local keys=type(reply[2])=='table' and reply[2] or reply " +
      for_single_keys(
          has_fence, "for i=1,#keys do if keys[i]==", " then table.remove(keys,i) break end end ") +
      "return reply";
};

const HidingScripts& hiding_scripts(bool has_fence) {
  static const std::array<HidingScripts, 2> kScripts{{{.has_fence = false}, {.has_fence = true}}};
  return kScripts[has_fence ? 1 : 0];
}

// The scripts that follow a command. ARGV[1] is the size of the largest database that they may
// walk. ARGV[2] is the database to count, or empty. The other arguments are the hidden prefixes.
constexpr std::string_view kCountHidden =
    "if ARGV[2]~='' then redis.call('SELECT',ARGV[2]) end "
    "if redis.call('DBSIZE')>tonumber(ARGV[1]) then return 0 end local count=0 "
    "for i=3,#ARGV do count=count+#redis.call('KEYS',ARGV[i]..'*') end return count";
constexpr std::string_view kDrawVisible =
    "local function shows(key) "
    "for i=3,#ARGV do if key:sub(1,#ARGV[i])==ARGV[i] then return false end end return true end "
    "for i=1,100 do local key=redis.call('RANDOMKEY') if not key or shows(key) then return key end "
    "end if redis.call('DBSIZE')<=tonumber(ARGV[1]) then "
    "for _,key in ipairs(redis.call('KEYS','*')) do if shows(key) then return key end end end "
    "return false";
/// A walk over so many keys stops a server for some milliseconds.
constexpr std::string_view kMaxKeysToWalk = "50000";

bool may_match_single_key(std::string_view pattern) {
  wire::GlobBudget budget;
  return std::ranges::any_of(kReservedKeys, [&](const ReservedKey& row) {
    return !row.is_prefix() && (budget.matches(pattern, row.name) || budget.is_spent());
  });
}

/// Returns the script for a command in database 0, or an empty view if the command needs none.
std::string_view script_for(const PoolPlan& pool, RedisCommand id, Arguments arguments) {
  const HidingScripts& scripts = hiding_scripts(pool.migration.has_fence_key());
  switch (id) {
    case RedisCommand::kSwapdb: return scripts.swap;  // a pool with shards refuses it
    case RedisCommand::kFlushall:
    case RedisCommand::kFlushdb: return scripts.flush;
    case RedisCommand::kDbsize: return scripts.count;
    case RedisCommand::kRandomkey: return scripts.draw;
    case RedisCommand::kKeys:
    case RedisCommand::kScan:
      if (!may_match_single_key(key_pattern_of(id, arguments))) return {};
      return scripts.list;
    default: return {};
  }
}

bool take_visible_keys(const PoolPlan& pool, cluster::BackendId node, std::string_view reply,
                       std::vector<std::string_view>& keys) {
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  if (!cursor.read(element) || !element.is_array()) return false;
  while (!cursor.at_end()) {
    if (!cursor.read(element) || !element.is_bulk()) return false;
    if (pool.is_clustered && element.text == cluster::kViewKey) continue;
    if (!relay::has_hidden_prefix(element.text) && !pool.is_copy(element.text, node))
      keys.push_back(element.text);
  }
  return true;
}

/// Each backend has `step` fragments, and the first is the reply to the client's command.
const relay::Fragment* first_refusal(const Join& join, size_t step) {
  for (size_t i = 0; i < join.memory.fragments.size(); i += step) {
    if (join.memory.fragments[i].reply.starts_with('-')) return &join.memory.fragments[i];
  }
  return nullptr;
}

void render_size(const std::vector<relay::Fragment>& fragments, std::string& out) {
  int64_t sum = 0;
  for (size_t i = 0; i < fragments.size(); i += 2) {
    const uint64_t all = count_in_reply(fragments[i].reply);
    const uint64_t hidden = std::min(all, count_in_reply(fragments[i + 1].reply));
    sum = base::saturating_add(sum, static_cast<int64_t>(all - hidden));
  }
  wire::append_integer(out, sum);
}

void render_random_key(const PoolPlan& pool, const Session& session, const Join& join,
                       std::string& out) {
  const auto& fragments = join.memory.fragments;
  for (size_t i = 0; i < fragments.size(); ++i) {
    const size_t first = size_t{join.memory.order.front()} * join.opaque;
    const relay::Fragment& fragment = fragments[(first + i) % fragments.size()];
    wire::RespCursor cursor(fragment.reply);
    wire::RespElement key;
    if (cursor.read(key) && key.is_bulk() && !relay::has_hidden_prefix(key.text) &&
        !pool.is_copy(key.text, fragment.backend)) {
      return wire::append_bulk(out, key.text);
    }
  }
  wire::append_null(out, is_resp3(session));
}

}  // namespace

bool append_hiding_script(Core& relay, const Command& command, Arguments arguments,
                          std::string& out) {
  const PoolPlan& pool = *relay.pools[command.session.pool].plan;
  const RedisCommand id = command.spec.id;
  std::string_view script = script_for(pool, id, arguments);
  if (script.empty() || relay::count_single_keys(pool) == 0) return false;
  const auto begins_in_first = [&relay](cluster::BackendId node) {
    return relay.backends.plan_of(node).database == 0;
  };
  const bool is_in_first_database = link::database_of(command.session.database) == 0 &&
                                    std::ranges::any_of(pool.nodes, begins_in_first);
  if (!is_in_first_database && id != RedisCommand::kFlushall && id != RedisCommand::kSwapdb)
    return false;
  if (id == RedisCommand::kFlushdb && !std::ranges::all_of(pool.nodes, begins_in_first))
    script = hiding_scripts(pool.migration.has_fence_key()).flush_selected;
  std::vector<std::string_view> words = {"EVAL", script, "0"};
  words.insert(words.end(), arguments.begin(), arguments.end());
  wire::append_command(out, words);
  return true;
}

bool is_hiding_script(std::string_view script) {
  return std::ranges::any_of(std::array{false, true}, [script](bool has_fence) {
    const HidingScripts& own = hiding_scripts(has_fence);
    return script == own.flush || script == own.flush_selected || script == own.swap ||
           script == own.count || script == own.draw || script == own.list;
  });
}

bool is_call_to_hide_prefixes(Arguments arguments) {
  constexpr size_t kBeforePrefixes = 5;
  return arguments.size() >= kBeforePrefixes &&
         (arguments[1] == kCountHidden || arguments[1] == kDrawVisible) && arguments[2] == "0" &&
         arguments[3] == kMaxKeysToWalk &&
         std::ranges::all_of(arguments.subspan(kBeforePrefixes), [](std::string_view prefix) {
           return std::ranges::contains(kReservedKeys, prefix, &ReservedKey::name);
         });
}

bool hides_prefixes(const Core& relay, const PoolPlan& pool) {
  return relay::may_have_hidden_prefix(relay.pools.plan(), pool, relay.turn.wall_time());
}

bool subtracts_prefixes(const Core& relay, const PoolPlan& pool) {
  return std::ranges::any_of(kReservedKeys, [&](const ReservedKey& row) {
    return row.is_prefix() && !row.is_counted &&
           row.may_exist(relay.pools.plan(), pool, relay.turn.wall_time());
  });
}

uint32_t requests_to_hide_keys(const Core& relay, const PoolPlan& pool, RedisCommand id) {
  const bool names_keys = id == RedisCommand::kKeys || id == RedisCommand::kRandomkey;
  if (!hides_prefixes(relay, pool)) return pool.migration.state && names_keys ? 1 : 0;
  if (id == RedisCommand::kKeys) return 1;
  if (id == RedisCommand::kDbsize) return subtracts_prefixes(relay, pool) ? 2 : 0;
  return id == RedisCommand::kRandomkey ? 2 : 0;
}

std::string script_to_hide_prefixes(const Core& relay, const link::Backend& backend,
                                    RedisCommand id) {
  const bool draws = id == RedisCommand::kRandomkey;
  const std::string database =
      id == RedisCommand::kInfo ? std::to_string(relay.backends.plan_of(backend.number()).database)
                                : "";
  std::vector<std::string_view> words = {"EVAL", draws ? kDrawVisible : kCountHidden, "0",
                                         kMaxKeysToWalk, database};
  const PoolPlan& pool = *relay.pools[backend.pool()].plan;
  for (const ReservedKey& row : kReservedKeys) {
    if (!row.is_prefix() && !draws) continue;  // the single keys are subtracted elsewhere
    if (row.may_exist(relay.pools.plan(), pool, relay.turn.wall_time())) words.push_back(row.name);
  }
  std::string script;
  wire::append_command(script, words);
  return script;
}

uint64_t count_in_reply(std::string_view reply) {
  if (!reply.starts_with(':')) return 0;
  const auto count = base::parse_integer<int64_t>(reply.substr(1, reply.find('\r') - 1));
  return static_cast<uint64_t>(std::max<int64_t>(count.value_or(0), 0));
}

bool append_visible_keys(const PoolPlan& pool, cluster::BackendId node, std::string_view reply,
                         std::string& out) {
  std::vector<std::string_view> keys;
  if (!take_visible_keys(pool, node, reply, keys)) return false;
  wire::append_command(out, keys);
  return true;
}

void render_visible_keys(const Core& relay, const Session& session, const Join& join,
                         std::string& out) {
  const auto id = static_cast<RedisCommand>(join.opcode);
  if (const relay::Fragment* refusal = first_refusal(join, join.memory.order.front())) {
    out.append(refusal->reply);
    return;
  }
  if (id == RedisCommand::kDbsize) return render_size(join.memory.fragments, out);
  const PoolPlan& pool = *join.plan->pools[relay.backends[join.memory.fragments[0].backend].pool()];
  if (id == RedisCommand::kRandomkey) return render_random_key(pool, session, join, out);
  std::vector<std::string_view> keys;
  for (const relay::Fragment& fragment : join.memory.fragments) {
    if (!take_visible_keys(pool, fragment.backend, fragment.reply, keys)) {
      return wire::append_error(out, kRepliesDoNotFit);
    }
  }
  wire::append_command(out, keys);
}

bool remove_hidden_keys(const PoolPlan& pool, std::string_view keys, std::string& rest) {
  if (!relay::has_reserved_keys(pool)) return false;
  if (!keys.contains(cluster::kReservedKeyPrefix)) return false;
  std::vector<std::string_view> others;
  wire::RespCursor cursor(keys);
  for (wire::RespElement element; cursor.read(element);) {
    if (!element.is_bulk() || relay::is_hidden_key(pool, element.text)) continue;
    if (!pool.may_migrate() || !element.text.starts_with(cluster::kReservedKeyPrefix))
      others.push_back(element.text);
  }
  if (!others.empty()) wire::append_command(rest, others);
  return true;
}

bool is_event_of_hidden_key(const PoolPlan& pool, const KeyspaceEvent& event) {
  if (!event.key.starts_with(cluster::kReservedKeyPrefix))
    return event.name == "keymiss" && event.key.ends_with(kTrialSuffix);
  // Handshakes and probes also look for keys that the pool does not use.
  return pool.is_clustered || event.name == "keymiss" || relay::has_hidden_prefix(event.key) ||
         (relay::is_hidden_key(pool, event.key) && event.database == 0);
}

bool is_about_hidden_key(std::string_view words) {
  constexpr std::string_view kEval = "\"EVAL\" \"";
  if (words.starts_with(kEval)) {
    words.remove_prefix(kEval.size());
    return is_hiding_script(words.substr(0, words.find('"')));
  }
  words.remove_prefix(std::min(words.find(' '), words.size()));
  if (!words.starts_with(" \"")) return false;
  const std::string_view key = words.substr(2, words.find('"', 2) - 2);
  return std::ranges::any_of(
      kReservedKeys, [key](const ReservedKey& row) { return !row.is_prefix() && key == row.name; });
}

}  // namespace quorate::redis
