#include "backends/redis/script_analysis.h"

#include <doctest/doctest.h>

#include <string>

namespace quorate::redis {
namespace {

TEST_CASE("the usual scripts of locks and rate limiters are known to use only their KEYS") {
  for (const std::string script : {
           "",
           "#!lua flags=no-writes\nreturn server.call('TIME')",
           "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end",
           "local key, n = KEYS[1], tonumber(ARGV[1]) return redis.pcall(\"INCRBY\", key, n)",
           "for _, key in ipairs(KEYS) do redis.call('set', key, unpack(ARGV)) end",
           "for i = 1, #KEYS do redis.call('rename', KEYS[i], KEYS[i + 1]) end",
           "return redis.call('mget', unpack(KEYS)), redis.call('publish', ARGV[1], 'KEYS = 1')",
           "-- redis.call(x)\n--[=[ ]] redis.call(x) ]=] return redis.error_reply([[redis]])",
       }) {
    CHECK_MESSAGE(analyze_script(script).uses_only_keys, script);
  }
}

TEST_CASE("a script that may name another key is not known to use only its KEYS") {
  for (const std::string call :
       {"'get', 'k'", "'get', ARGV[1]", "'get', KEYS[1] .. 'x'", "'get', KEYS[2] or 'k'",
        "'get', KEYS[1]:upper()", "'del', KEYS[1], 'k'", "'del', unpack(KEYS) .. 'x'",
        "'copy', KEYS[1], 'k'", "'mset', KEYS[1], 1, 'k', 2", "'sort', KEYS[1], 'by', '*'",
        "'object', 'freq', 'k'", "'keys', KEYS[1]", "'scan', 0", "'flushdb'", "'dbsize'",
        "'swapdb', 0, 1", "'randomkey'", "'time' and 'get', 'k'", "unpack(ARGV)"}) {
    CHECK_MESSAGE(!analyze_script("redis.call(" + call + ")").uses_only_keys, call);
  }
  for (const std::string change : {"KEYS[1] = 'k'",
                                   "KEYS[1], t.x[1] = 'k', 1",
                                   "KEYS[1], (t).x, f'a'.y = 'k'",
                                   "local KEYS = ARGV",
                                   "table.insert(KEYS, 1, 'k')",
                                   "local t = KEYS",
                                   "local _, t = ipairs(KEYS)",
                                   "local unpack = table.insert",
                                   "key = key .. 'x'",
                                   "key = KEYS[1] .. 'x'",
                                   "x, key = KEYS[1], 'k'",
                                   "for key = 1, 2 do",
                                   "for _, key in ipairs(ARGV) do",
                                   "for key in pairs(KEYS) do",
                                   "local function f(key)",
                                   "local call = redis.call",
                                   "pcall(redis.call, 'del', 'k')",
                                   "local r = redis",
                                   "redis['call']('get', 'k')",
                                   "loadstring(ARGV[1])()",
                                   "x = '\\'--' key = 'k'",
                                   "--\rkey = 'k'"}) {
    const std::string script = "local key = KEYS[1] " + change + "\nredis.call('get', key)";
    CHECK_MESSAGE(!analyze_script(script).uses_only_keys, change);
  }
}

TEST_CASE("a function's first parameter has declared keys if only the server calls it") {
  const std::string body = "(keys, args) return redis.call('get', keys[1]) end ";
  const std::string named = "local function f" + body + "redis.register_function('f', f) ";
  CHECK(analyze_script(named).uses_only_keys);
  CHECK(analyze_script("redis.register_function('f', function" + body + ")").uses_only_keys);
  for (const char* other : {"(keys, args) f(args)", "(_, keys) redis.call('get', keys[1])"}) {
    CHECK(!analyze_script(named + "redis.register_function('g', function" + other + " end)")
               .uses_only_keys);
  }
}

TEST_CASE("a script's own load is no hidden global") {
  for (const char* script : {"return _G.x", "return load(f)()", "getfenv(1)", "f(loadstring)"})
    CHECK_MESSAGE(analyze_script(script).uses_hidden_global, script);
  for (const char* script : {"return t.load()", "t:load()", "local function load() end load()",
                             "local load = f return load()", "return {load = 1}", "f('_G')"})
    CHECK_MESSAGE(!analyze_script(script).uses_hidden_global, script);
}

TEST_CASE("every piece of a script can be analyzed") {
  const std::string_view script =
      "for a,b in pairs(KEYS) do (x).y,z=KEYS[1],[=[]=] redis.call('del',b,'\\'') --[[ function";
  for (size_t begin = 0; begin < script.size(); ++begin) {
    for (size_t size = 0; size < script.size(); ++size)
      CHECK(analyze_script(script.substr(begin, size)).key_counts.size() <= 1);
  }
}

}  // namespace
}  // namespace quorate::redis
