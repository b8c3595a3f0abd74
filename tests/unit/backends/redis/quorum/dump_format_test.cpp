// Dumps of newer servers, rewritten for older ones. quorum_versions_test.py has real servers.
#include "backends/redis/quorum/dump_format.h"

#include <doctest/doctest.h>

namespace quorate::redis {
namespace {

using namespace std::string_literals;

std::string with_footer(std::string value, uint16_t format) {
  append_dump_footer(format, value);
  return value;
}

/// One member of sixty times 'a', in a compressed listpack.
const std::string kPackedSet = "\x14\xc3\x0f@E\7E\0\0\0\1\0\xbc\x61\xe0\x32\0\1=\xff"s;
/// A stream without entries, with group "g" and consumer "c", up to the consumer's seen time.
const std::string kStreamStart = std::string(9, '\0') + "\1\1g\0\0\0\0\1\1cSEENTIME"s;
const std::string kStreamOf88 = "\x1b" + kStreamStart + "ACTIVITY\0\0@d@d\0\0\0"s;

TEST_CASE("dump: a value that 7.0 encodes alike becomes the dump of 7.0") {
  const std::string value = "\x0b\n\2\0\0\0\1\0\0\0\1\0"s;
  std::string dump = value + "\x0e\0w4\xb9V_z\x11\x45"s;
  CHECK(!rewrite_dump_for(700, dump));
  CHECK(dump == value + "\n\0\5oa)\x0cI\5\x34"s);
}

TEST_CASE("dump: a small set is unpacked for 7.0 only") {
  std::string dump = with_footer(kPackedSet, 14);
  CHECK(!rewrite_dump_for(702, dump));
  CHECK(dump == with_footer(kPackedSet, 11));
  CHECK(!rewrite_dump_for(700, dump));
  CHECK(dump == with_footer("\2\1\x3c" + std::string(60, 'a'), 10));
}

TEST_CASE("dump: a stream loses only the fields that the older server does not have") {
  std::string dump = with_footer(kStreamOf88, 14);
  CHECK(!rewrite_dump_for(806, dump));
  CHECK(dump == with_footer("\x1a" + kStreamStart + "ACTIVITY\0@d@d\0\0\0"s, 13));
  CHECK(!rewrite_dump_for(800, dump));
  CHECK(dump == with_footer("\x15" + kStreamStart + "ACTIVITY\0"s, 12));
  CHECK(!rewrite_dump_for(700, dump));
  CHECK(dump == with_footer("\x13" + kStreamStart + '\0', 10));
}

TEST_CASE("dump: what the older server cannot hold is named, and stays readable for others") {
  std::string dump = with_footer("\x19...", 14);
  CHECK(rewrite_dump_for(700, dump).value().ends_with("fields that expire needs Redis 7.4"));
  CHECK(dump == with_footer("\x19...", 12));
  dump = with_footer("\x1b" + kStreamStart + "ACTIVITY\0\1ID OF THE ENTRY.@d@d\0\0\0"s, 14);
  CHECK(rewrite_dump_for(806, dump).value().ends_with("XNACK needs Redis 8.8"));
  dump = with_footer("\x63...", 20);
  CHECK(rewrite_dump_for(808, dump).value().ends_with("newer than this quorate knows"));
}

TEST_CASE("dump: damage never gets a new checksum") {
  for (const std::string& value : {kPackedSet, kStreamOf88}) {
    for (size_t at = 0; at < value.size(); ++at) {
      std::string flipped = with_footer(value, 14);
      ++flipped[at];
      for (const std::string& damaged : {flipped, with_footer(value.substr(0, at), 14)}) {
        std::string dump = damaged;
        CHECK(rewrite_dump_for(700, dump).value().ends_with("damaged"));
        CHECK(dump == damaged);
      }
    }
  }
}

TEST_CASE("dump: any byte under a right checksum is rewritten or refused") {
  for (const std::string& value : {kPackedSet, kStreamOf88}) {
    for (size_t i = 0; i < value.size() * 256; ++i) {
      std::string dump = value;
      dump[i / 256] = static_cast<char>(i);
      append_dump_footer(14, dump);
      const bool is_rewritten = !rewrite_dump_for(700, dump);
      CHECK(is_rewritten == (dump[dump.size() - 10] == 10));
    }
  }
}

}  // namespace
}  // namespace quorate::redis
