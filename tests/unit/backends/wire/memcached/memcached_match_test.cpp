#include "backends/wire/memcached/memcached_match.h"

#include <doctest/doctest.h>

using namespace quorate::wire;

TEST_CASE("hits must be among the keys that were asked for, in their order") {
  constexpr std::string_view kHits = "VALUE a 0 1\r\n1\r\nVALUE c 0 1\r\n3\r\nEND\r\n";
  CHECK(text_reply_matches("get a b c\r\n", kHits));
  CHECK(text_reply_matches("gat 0 a c\r\n", kHits));
  CHECK_FALSE(text_reply_matches("get c a\r\n", kHits));
  CHECK_FALSE(text_reply_matches("get a cc\r\n", kHits));
  CHECK_FALSE(text_reply_matches("stats\r\n", kHits));
}

TEST_CASE("a text reply must be of a kind that its command can get") {
  CHECK(text_reply_matches("incr a 1\r\n", "2\r\n"));
  CHECK(text_reply_matches("incr a 1\r\n", "SERVER_ERROR out of memory\r\n"));
  CHECK_FALSE(text_reply_matches("incr a 1\r\n", "STORED\r\n"));
  CHECK_FALSE(text_reply_matches("add a 0 0 1\r\n1\r\n", "END\r\n"));
  CHECK_FALSE(text_reply_matches("flush_all\r\n", "VERSION 1.6.18\r\n"));
  CHECK_FALSE(text_reply_matches("md a\r\n", "VA 1\r\n1\r\n"));
}

TEST_CASE("a meta reply must have the key and the opaque of its request") {
  CHECK(text_reply_matches("mg a v k O1\r\n", "VA 1 ka O1\r\n1\r\n"));
  CHECK(text_reply_matches("mg a v k O1\r\n", "EN\r\n"));
  CHECK(text_reply_matches("mg YSBi b k\r\n", "HD ka b\r\n"));
  CHECK_FALSE(text_reply_matches("mg a v k O1\r\n", "VA 1 ka O2\r\n1\r\n"));
  CHECK_FALSE(text_reply_matches("mg a v k\r\n", "VA 1 kab\r\n1\r\n"));
  CHECK_FALSE(text_reply_matches("mg a v k\r\n", "VA 1\r\n1\r\n"));
  CHECK_FALSE(text_reply_matches("mg YQ== b k\r\n", "HD kba\r\n"));
  CHECK_FALSE(text_reply_matches("me a\r\n", "ME b exp=-1\r\n"));
}
