#include "backends/wire/known_forms.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::wire {

namespace {

constexpr std::string_view kNeverKnown =
    "eval eval_ro evalsha evalsha_ro fcall fcall_ro function|load function|restore debug pfdebug";

// These commands take any number of keys, members or names, and no option.
constexpr std::string_view kOnlyData =
    "blpop brpop bzpopmax bzpopmin del exists geohash geopos hdel hmget hmset hset lpush lpushx "
    "mget mset msetnx pfadd pfcount pfmerge rpush rpushx sadd sdiff sdiffstore sinter sinterstore "
    "smismember srem sunion sunionstore touch unlink watch xack xdel zmscore zrem ping info "
    "command|docs command|info config|get script|exists";

// "EX:1" is an option with one operand, "WEIGHTS:k" has one for each key, and only data follows
// "STREAMS:*". The word "#" stands for a number or a stream id.
struct OptionRule {
  std::string_view commands;
  uint8_t first;  // the position of the first option
  std::string_view options;
  bool counts_keys = false;  // a number of keys and the keys stand at `first`, before the options
};

constexpr std::string_view kRadiusOptions =
    "WITHCOORD WITHDIST WITHHASH COUNT:1 ANY ASC DESC STORE:1 STOREDIST:1";
constexpr std::string_view kSearchOptions =
    "FROMMEMBER:1 FROMLONLAT:2 BYRADIUS:2 BYBOX:3 ASC DESC COUNT:1 ANY WITHCOORD WITHDIST WITHHASH "
    "STOREDIST";

constexpr OptionRule kOptionRules[] = {
    {"set", 3, "EX:1 PX:1 NX XX GET KEEPTTL EXAT:1 PXAT:1"},
    {"getex", 2, "EX:1 PX:1 EXAT:1 PXAT:1 PERSIST"},
    {"expire expireat pexpire pexpireat", 3, "NX XX GT LT"},
    {"bitcount bitpos", 2, "# BYTE BIT"},
    {"bitfield bitfield_ro", 2, "GET:2 SET:3 INCRBY:3 OVERFLOW WRAP SAT FAIL"},
    {"bitop", 1, "AND:* OR:* XOR:* NOT:*"},
    {"copy", 3, "DB:1 REPLACE"},
    {"lcs", 3, "LEN IDX MINMATCHLEN:1 WITHMATCHLEN"},
    {"restore", 4, "REPLACE ABSTTL IDLETIME:1 FREQ:1"},
    {"sort sort_ro", 2, "BY:1 LIMIT:2 GET:1 ASC DESC ALPHA STORE:1"},
    {"flushall flushdb", 1, "ASYNC SYNC"},
    {"script|flush function|flush", 2, "ASYNC SYNC"},
    {"memory|usage", 3, "SAMPLES:1"},
    {"scan", 2, "MATCH:1 COUNT:1 TYPE:1"},
    {"hscan sscan zscan", 3, "MATCH:1 COUNT:1"},
    {"lpop rpop spop srandmember zpopmax zpopmin", 2, "#"},
    {"hrandfield", 2, "# WITHVALUES"},
    {"zrandmember", 2, "# WITHSCORES"},
    {"lpos", 3, "RANK:1 COUNT:1 MAXLEN:1"},
    {"lmpop", 1, "LEFT RIGHT COUNT:1", true},
    {"blmpop", 2, "LEFT RIGHT COUNT:1", true},
    {"zmpop", 1, "MIN MAX COUNT:1", true},
    {"bzmpop", 2, "MIN MAX COUNT:1", true},
    {"sintercard zintercard", 1, "LIMIT:1", true},
    {"zadd", 2, "#:* NX XX GT LT CH INCR"},
    {"zdiff", 1, "WITHSCORES", true},
    {"zdiffstore", 2, "", true},
    {"zinter zunion", 1, "WEIGHTS:k AGGREGATE SUM MIN MAX WITHSCORES", true},
    {"zinterstore zunionstore", 2, "WEIGHTS:k AGGREGATE SUM MIN MAX", true},
    {"zrange", 4, "WITHSCORES BYSCORE BYLEX REV LIMIT:2"},
    {"zrangestore", 5, "BYSCORE BYLEX REV LIMIT:2"},
    {"zrangebyscore zrevrangebyscore", 4, "WITHSCORES LIMIT:2"},
    {"zrangebylex zrevrangebylex", 4, "LIMIT:2"},
    {"zrevrange", 4, "WITHSCORES"},
    {"geoadd", 2, "#:* NX XX CH"},
    {"geodist", 4, "M KM FT MI"},
    {"georadius georadius_ro", 6, kRadiusOptions},
    {"georadiusbymember georadiusbymember_ro", 5, kRadiusOptions},
    {"geosearch", 2, kSearchOptions},
    {"geosearchstore", 3, kSearchOptions},
    {"xadd", 2, "*:* #:* NOMKSTREAM MAXLEN:~ MINID:~ LIMIT:1"},
    {"xtrim", 2, "MAXLEN:~ MINID:~ LIMIT:1"},
    {"xrange xrevrange", 4, "COUNT:1"},
    {"xread", 1, "COUNT:1 BLOCK:1 STREAMS:*"},
    {"xreadgroup", 1, "GROUP:2 COUNT:1 BLOCK:1 NOACK STREAMS:*"},
    {"xclaim", 5, "# IDLE:1 TIME:1 RETRYCOUNT:1 FORCE JUSTID LASTID:1"},
    {"xautoclaim", 6, "COUNT:1 JUSTID"},
    {"xgroup|create", 5, "MKSTREAM ENTRIESREAD:1"},
    {"xinfo|stream", 3, "FULL COUNT:1"},
};

// A command that is not listed here may get a reply of any type.
struct ReplyRule {
  ReplyTypes plain;
  ReplyTypes with_options;
  std::string_view commands;
};

constexpr ReplyRule kReplyRules[] = {
    {kStatusReply, kStatusReply | kStringReply, "set"},
    {kStatusReply, kStatusReply,
     "flushall flushdb hmset lset ltrim mset pfmerge psetex rename restore setex swapdb type "
     "xsetid xgroup|create xgroup|setid script|flush"},
    {kIntegerReply, kIntegerReply,
     "append bitcount bitop bitpos copy dbsize decr decrby del exists expire expireat expiretime "
     "geoadd geosearchstore getbit hdel hexists hincrby hlen hset hsetnx hstrlen incr incrby "
     "lastsave linsert llen lpush lpushx lrem move msetnx persist pexpire pexpireat pexpiretime "
     "pfadd pfcount pttl publish renamenx rpush rpushx sadd scard sdiffstore setbit setnx setrange "
     "sintercard sinterstore sismember smove spublish srem strlen sunionstore touch ttl unlink "
     "xack xdel xlen xtrim zcard zcount zdiffstore zintercard zinterstore zlexcount zrangestore "
     "zrem zremrangebylex zremrangebyrank zremrangebyscore zunionstore"},
    {kStringReply, kStringReply,
     "dump geodist get getdel getex getrange getset hget hincrbyfloat incrbyfloat lindex lmove "
     "randomkey rpoplpush substr xadd zincrby zscore"},
    {kAggregateReply, kAggregateReply,
     "bitfield bitfield_ro geohash geopos geosearch hgetall hkeys hmget hscan hvals keys lmpop "
     "lrange mget scan sdiff sinter smembers smismember sort_ro sscan sunion xautoclaim xclaim "
     "xpending xrange xread xreadgroup xrevrange zdiff zinter zmpop zmscore zpopmax zpopmin zrange "
     "zrangebylex zrangebyscore zrevrange zrevrangebylex zrevrangebyscore zscan zunion"},
    {kStringReply, kStringReply | kAggregateReply,
     "hrandfield lpop rpop spop srandmember zrandmember"},
    {kIntegerReply | kStringReply, kIntegerReply | kStringReply, "zadd zrank zrevrank"},
    {kStatusReply | kStringReply, kStatusReply | kStringReply, "ping"},
};

std::vector<std::string_view> listed_words(std::string_view list) {
  std::vector<std::string_view> words;
  while (!list.empty()) {
    words.push_back(list.substr(0, list.find(' ')));
    list.remove_prefix(std::min(list.size(), words.back().size() + 1));
  }
  return words;
}

std::vector<size_t> listed_commands(std::string_view list) {
  const auto table = redis_command_table();
  std::vector<size_t> indices;
  for (const std::string_view name : listed_words(list)) {
    const auto spec = std::ranges::find(table, name, &CommandSpec::name);
    ASSERT(spec != table.end());
    indices.push_back(static_cast<size_t>(spec->id));
  }
  return indices;
}

struct KnownOption {
  std::string_view word;
  char operands;  // a digit, 'k', '*', or '~': one operand, with "~" or "=" before it or not

  bool matches(std::string_view arg) const {
    if (word[0] != '#') return base::equal_ignoring_case(word, arg);
    return !arg.empty() && (base::is_digit(arg[0]) || arg[0] == '-' || arg[0] == '+');
  }
};

struct KnownOptions {
  const OptionRule* rule = nullptr;  // nullptr: no option is known
  std::vector<KnownOption> options;
  ReplyTypes wrong_types = 0;
};

const auto kKnownOptions = [] {
  std::vector<KnownOptions> table(kRedisCommandCount + 1);
  for (const OptionRule& rule : kOptionRules) {
    for (const size_t command : listed_commands(rule.commands)) {
      table[command].rule = &rule;
      for (const std::string_view text : listed_words(rule.options)) {
        const std::string_view word = text.substr(0, text.find(':'));
        table[command].options.push_back({word, word == text ? '0' : text.back()});
      }
    }
  }
  for (const ReplyRule& rule : kReplyRules) {
    for (const size_t command : listed_commands(rule.commands)) {
      table[command].wrong_types = static_cast<ReplyTypes>(~rule.with_options);
    }
  }
  return table;
}();

bool has_only(const KnownOptions& known, std::span<const std::string_view> args) {
  size_t at = known.rule->first;
  size_t keys = 0;
  if (known.rule->counts_keys) {
    keys = base::parse_integer<size_t>(args[at]).value_or(SIZE_MAX);
    if (keys >= args.size()) return false;
    at += 1 + keys;
  }
  while (at < args.size()) {
    const std::string_view arg = args[at++];
    const auto option = std::ranges::find_if(
        known.options, [arg](const KnownOption& one) { return one.matches(arg); });
    if (option == known.options.end()) return false;
    switch (option->operands) {
      case '*': return true;
      case 'k': at += keys; break;
      case '~': at += at < args.size() && (args[at] == "~" || args[at] == "=") ? 2 : 1; break;
      default: at += static_cast<size_t>(option->operands - '0'); break;
    }
  }
  return at == args.size();
}

}  // namespace

const std::array<PlainForm, kRedisCommandCount + 1> kPlainForms = [] {
  std::array<PlainForm, kRedisCommandCount + 1> forms{};
  for (size_t command = 0; command < kRedisCommandCount; ++command) {
    const OptionRule* rule = kKnownOptions[command].rule;
    const auto least = static_cast<uint32_t>(std::abs(redis_command_table()[command].arity));
    forms[command].most_arguments = rule != nullptr ? rule->first : least;
  }
  for (const size_t command : listed_commands(kOnlyData))
    forms[command].most_arguments = UINT32_MAX;
  for (const size_t command : listed_commands(kNeverKnown)) forms[command].most_arguments = 0;
  for (const ReplyRule& rule : kReplyRules) {
    for (const size_t command : listed_commands(rule.commands)) {
      forms[command].wrong_types = static_cast<ReplyTypes>(~rule.plain);
    }
  }
  return forms;
}();

CommandForm form_with_options(RedisCommand command, std::span<const std::string_view> args) {
  const KnownOptions& known = kKnownOptions[static_cast<size_t>(command)];
  if (known.rule == nullptr || !has_only(known, args)) return {};
  return {.is_known = true, .wrong_types = known.wrong_types};
}

}  // namespace quorate::wire
