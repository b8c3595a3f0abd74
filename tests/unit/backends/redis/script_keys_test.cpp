#include "backends/redis/script_keys.h"

#include <doctest/doctest.h>

#include <array>
#include <string>

namespace quorate::redis {
namespace {

/// Returns the script's keys for a call with the KEYS k and the ARGV a b. "…" is an unknown rest.
std::string keys_shown_by(std::string_view script) {
  constexpr std::array<std::string_view, 1> kKeys{"k"};
  constexpr std::array<std::string_view, 2> kArgv{"a", "b"};
  std::string all;
  for (const ScriptKey& key : keys_in_script(script)) {
    std::string text;
    all += !key.spell(kKeys, kArgv, text) ? "? " : text + (key.is_whole ? " " : "… ");
  }
  return all;
}

TEST_CASE("a script's text shows keys that consist of literals, KEYS and ARGV") {
  CHECK(keys_shown_by("return redis.call('GET', 'x')") == "x ");
  CHECK(keys_shown_by("server.pcall ( \"hset\" ,\n ARGV[2], 'f', 1)") == "b ");
  CHECK(keys_shown_by("redis.call('del', KEYS[1] .. ':' .. ARGV[1], 'y')") == "k:a ");
  CHECK(keys_shown_by("redis.call('get', 'user:' .. id) redis.call('get', 'user:' .. other)") ==
        "user:… ");
  CHECK(keys_shown_by("redis.call('get', ARGV[3])") == "? ");
}

TEST_CASE("declared keys, variables and other arguments are not shown") {
  for (const char* script :
       {"redis.call('set', KEYS[1], 'x')", "redis.call('get', key)", "redis.call(name, 'x')",
        "redis.call('publish', 'x', 1)", "redis.call('spublish', 'x', 1)", "recall('get', 'x')",
        "redis.call('zunion', '2', KEYS[1])", "redis.call('get', ARGV[1] and KEYS[1])",
        "redis.call('get', ARGV[0])", "redis.call('get', ARGV[i])", "redis.call('get', 'x"}) {
    CHECK_MESSAGE(keys_shown_by(script).empty(), script);
  }
}

TEST_CASE("a call of SORT shows its patterns") {
  CHECK(keys_shown_by("redis.call('SORT', KEYS[1], 'BY', 'w_*', 'get', ARGV[1])") == "w_* a ");
  CHECK(keys_shown_by("redis.call('sort_ro', f(k, ')'), 'limit', 0, n, 'get', 'o_' .. x)") ==
        "o_… ");
  CHECK(keys_shown_by("redis.call('sort', KEYS[1]) f(1, 'by', 'x*')").empty());
  CHECK(keys_shown_by("redis.call('rpush', KEYS[1], 'by', 'x*')").empty());
  CHECK(keys_shown_by("redis.call('sort', KEYS[1], 'by', ").empty());
}

TEST_CASE("a script of many calls shows only its first keys") {
  std::string script;
  for (int i = 0; i < 1000; ++i) script += "redis.call('get', '" + std::to_string(i) + "') ";
  CHECK(keys_shown_by(script) == "0 1 2 3 4 5 6 7 ");
}

}  // namespace
}  // namespace quorate::redis
