#include "backends/wire/hiredis_reader/hiredis_reader.h"

#include <doctest/doctest.h>

#include <string>

namespace quorate::wire {

TEST_CASE("hiredis finds the end of a reply, and the tree points into its bytes") {
  const std::string text(2000, 'x');  // hiredis moves its buffer after 1024 bytes
  const std::string reply = "*4\r\n$2000\r\n" + text + "\r\n*2\r\n:-7\r\n$-1\r\n*0\r\n-ERR no\r\n";
  for (size_t size = 0; size < reply.size(); ++size) {
    REQUIRE(hiredis_reply_size(reply.substr(0, size)).value() == 0);
    REQUIRE_FALSE(parse_with_hiredis(reply.substr(0, size)).has_value());
  }
  CHECK(hiredis_reply_size(reply + "+OK\r\n").value() == reply.size());

  const RespTree tree = parse_with_hiredis(reply).value_or(RespTree());
  REQUIRE(tree.elements.size() == 4);
  CHECK(tree.elements[0].text == text);
  CHECK(tree.elements[1].elements.at(0).integer == -7);
  CHECK(tree.elements[1].elements.at(1).kind == RespTree::Kind::kNil);
  CHECK(tree.elements[2].kind == RespTree::Kind::kArray);
  CHECK(tree.elements[3].kind == RespTree::Kind::kError);
  CHECK(tree.elements[3].text == "ERR no");
}

TEST_CASE("hostile lengths and nesting make hiredis neither allocate nor crash") {
  std::string deep;
  for (int level = 0; level < 1000; ++level) deep += "*1\r\n";
  for (const char* incomplete : {"*2147483647\r\n:1\r\n", "$9223372036854775807\r\nab\r\n"}) {
    CHECK(hiredis_reply_size(incomplete).value() == 0);
    CHECK_FALSE(parse_with_hiredis(incomplete).has_value());
  }
  for (const char* broken :
       {"*4294967297\r\n:1\r\n", "*-2\r\n", "$-2\r\n", "END\r\n", deep.c_str()}) {
    CHECK_FALSE(hiredis_reply_size(broken).ok());
    CHECK_FALSE(parse_with_hiredis(broken).has_value());
  }
  CHECK_FALSE(parse_with_hiredis(deep + ":1\r\n").has_value());
  for (const char* other : {"$1\r\nabc", ":1x\r\n", "+OK\r\n+OK\r\n"}) {
    CHECK_FALSE(parse_with_hiredis(other).has_value());
  }
}

}  // namespace quorate::wire
