#include "backends/wire/known_forms.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <string_view>
#include <vector>

using namespace quorate::wire;

namespace {

CommandForm form_of_line(std::string_view line) {
  std::vector<std::string_view> args;
  while (!line.empty()) {
    args.push_back(line.substr(0, line.find(' ')));
    line.remove_prefix(std::min(line.size(), args.back().size() + 1));
  }
  const CommandLookup lookup = look_up_command(args);
  return form_of(lookup.spec != nullptr ? lookup.spec->id : RedisCommand::kUnknown, args);
}

}  // namespace

TEST_CASE("the options of Redis 7.0 are known, and data is not taken for an option") {
  for (const char* line :
       {"GET k", "SET k IFEQ", "set k v nx px 5 get", "MSET a IFEQ b c", "ZADD k GT CH -inf NEW",
        "XADD k MAXLEN ~ 5 * NEW v", "XADD k 1-1 f v", "ZUNION 2 a b WEIGHTS 1 2 AGGREGATE MAX",
        "SCAN 0 MATCH NEW", "XREAD COUNT 1 STREAMS k 0", "BITOP AND a b", "LPOP k 2"}) {
    CHECK_MESSAGE(form_of_line(line).is_known, line);
  }
}

TEST_CASE("newer options, missing operands, learned commands and scripts are unknown") {
  for (const char* line :
       {"SET k v IFDEQ 3 GET", "SET k v IFEQ NX", "SET k v EX", "HSCAN k 0 NOVALUES",
        "XADD k KEEPREF * f v", "XADD k MAXLEN 5 ACKED * f v", "BITOP DIFF a b c",
        "ZUNION 1 a AGGREGATE COUNT", "ZUNION 18446744073709551615 a", "ZADD k NEW 1 a",
        "XREADGROUP GROUP g c CLAIM 1 STREAMS k >", "JSON.GET k", "EVAL x 0", "FCALL f 0"}) {
    CHECK_MESSAGE(!form_of_line(line).is_known, line);
    CHECK(form_of_line(line).wrong_types == 0);
  }
}

TEST_CASE("the types that a reply may have depend on the options") {
  const auto may_get = [](std::string_view line, unsigned char type) {
    return (form_of_line(line).wrong_types & kReplyTypeOf[type]) == 0;
  };
  CHECK(may_get("SET k v", '+'));
  CHECK(may_get("SET k v", '-'));
  CHECK_FALSE(may_get("SET k v", '$'));
  CHECK(may_get("SET k v GET", '$'));
  CHECK_FALSE(may_get("LPOP k", '*'));
  CHECK(may_get("LPOP k 1", '*'));
}
