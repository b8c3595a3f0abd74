#include "proxy/redis/drill/hidden_canaries.h"

#include <algorithm>
#include <vector>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/saturating.h"
#include "consensus/base/text.h"
#include "consensus/cluster/canary_keys.h"
#include "proxy/redis/common/view_key.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

// ARGV[1] begins the keys to hide. ARGV[2] is the size of the largest database that a script may
// walk. ARGV[3], if given, is the database; SELECT in a script does not change the connection's.
constexpr std::string_view kCountCanaries =
    "if ARGV[3] then redis.call('SELECT',ARGV[3]) end "
    "if redis.call('DBSIZE')>tonumber(ARGV[2]) then return 0 end "
    "return #redis.call('KEYS',ARGV[1]..'*')";
constexpr std::string_view kDrawNoCanary =
    "local function shows(key) return key:sub(1,#ARGV[1])~=ARGV[1] end "
    "for i=1,100 do local key=redis.call('RANDOMKEY') if not key or shows(key) then return key end "
    "end if redis.call('DBSIZE')<=tonumber(ARGV[2]) then "
    "for _,key in ipairs(redis.call('KEYS','*')) do if shows(key) then return key end end end "
    "return false";
/// A walk over so many keys stops a server for some milliseconds.
constexpr std::string_view kMaxKeysToWalk = "50000";

bool take_other_keys(std::string_view reply, std::vector<std::string_view>& keys) {
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  if (!cursor.read(element) || !element.is_array()) return false;
  while (!cursor.at_end()) {
    if (!cursor.read(element) || !element.is_bulk()) return false;
    if (!cluster::is_canary_key(element.text)) keys.push_back(element.text);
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

void render_random_key(const Session& session, const Join& join, std::string& out) {
  const auto& fragments = join.memory.fragments;
  for (size_t i = 0; i < fragments.size(); ++i) {
    wire::RespCursor cursor(fragments[(size_t{2} * join.opaque + i) % fragments.size()].reply);
    wire::RespElement key;
    if (cursor.read(key) && key.is_bulk() && !cluster::is_canary_key(key.text)) {
      return wire::append_bulk(out, key.text);
    }
  }
  wire::append_null(out, is_resp3(session));
}

}  // namespace

bool hides_canaries(const Core& relay) {
  return relay.pools.plan().drill.may_have_keys(relay.turn.wall_time());
}

uint32_t requests_to_hide_canaries(const Core& relay, RedisCommand id) {
  if (!hides_canaries(relay)) return 0;
  if (id == RedisCommand::kKeys) return 1;
  return id == RedisCommand::kDbsize || id == RedisCommand::kRandomkey ? 2 : 0;
}

std::string script_to_hide_canaries(const Core& relay, const link::Backend& backend,
                                    RedisCommand id) {
  const bool has_view_key = !relay.pools[backend.pool()].plan->shards.empty();
  const std::string database = std::to_string(relay.backends.plan_of(backend.number()).database);
  std::vector<std::string_view> words = {"EVAL", kCountCanaries, "0", cluster::kCanaryPrefix,
                                         kMaxKeysToWalk};
  if (id == RedisCommand::kInfo) words.push_back(database);
  if (id == RedisCommand::kRandomkey) {
    words[1] = kDrawNoCanary;
    if (has_view_key) words[3] = kOwnKeyPrefix;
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

bool append_without_canaries(std::string_view reply, std::string& out) {
  std::vector<std::string_view> keys;
  if (!take_other_keys(reply, keys)) return false;
  wire::append_command(out, keys);
  return true;
}

void render_without_canaries(const Session& session, const Join& join, std::string& out) {
  const auto id = static_cast<RedisCommand>(join.opcode);
  if (const relay::Fragment* refusal = first_refusal(join, id == RedisCommand::kKeys ? 1 : 2)) {
    out.append(refusal->reply);
    return;
  }
  if (id == RedisCommand::kDbsize) return render_size(join.memory.fragments, out);
  if (id == RedisCommand::kRandomkey) return render_random_key(session, join, out);
  std::vector<std::string_view> keys;
  for (const relay::Fragment& fragment : join.memory.fragments) {
    if (!take_other_keys(fragment.reply, keys)) {
      return wire::append_error(out, "ERR the backends' replies do not fit together");
    }
  }
  wire::append_command(out, keys);
}

}  // namespace quorate::redis
