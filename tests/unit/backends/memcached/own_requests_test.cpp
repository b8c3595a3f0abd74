#include "backends/memcached/own_requests.h"

#include <doctest/doctest.h>

#include <string>

#include "backends/wire/memcached/memcached_binary.h"

namespace quorate::memcached {
namespace {

TEST_CASE("only a server from 1.6.10 on gets meta commands") {
  for (const char* version : {"1.6.10", "1.6.18", "1.6.21-rc1", "1.7.0", "2.0"}) {
    CHECK(command_set_of(version) == CommandSet::kMeta);
  }
  for (const char* version : {"1.6.9", "1.5.22 Ubuntu", "1.4.39", "", "unknown"}) {
    CHECK(command_set_of(version) == CommandSet::kText);
  }
}

TEST_CASE("quorate's binary requests are well-formed") {
  std::string bytes;
  append_set(bytes, CommandSet::kBinary, "key", "value", 10);
  wire::BinaryRequest request;
  REQUIRE(wire::frame_binary_request(bytes.data(), bytes.data() + bytes.size(), {}, request) ==
          wire::MemcachedStatus::kComplete);
  CHECK(request.size == bytes.size());
  CHECK(request.key == "key");
  CHECK(request.extras == std::string("\0\0\0\0\0\0\0\n", 8));
  CHECK(bytes.substr(request.value_offset) == "value");
}

TEST_CASE("a process is known by its pid and the time of its start") {
  CHECK(process_in("STAT pid 7\r\nSTAT uptime 5\r\nSTAT time 105\r\nEND\r\n") == "7@100");
  CHECK(process_in("STAT pid 7\r\nEND\r\n").empty());
  std::string reply;
  wire::append_binary_stat(0, "pid", "7", reply);
  wire::append_binary_stat(0, "uptime", "6", reply);
  wire::append_binary_stat(0, "time", "106", reply);
  CHECK(process_in(reply) == "7@100");
  for (size_t size = 0; size < reply.size(); ++size)
    CHECK(process_in(reply.substr(0, size)).empty());
}

TEST_CASE("a reply that is cut or refused has no value and no effect") {
  CHECK(read_meta_reply("VA 3 c9 t-1\r\nabc\r\n").value == "abc");
  CHECK(!read_meta_reply("VA 3 c9 t-1\r\nab").value);
  CHECK(read_meta_reply("HD t4294967295").seconds == 0);
  for (const char* reply : {"", "ERROR\r\n", "CLIENT_ERROR flush_all not allowed\r\n", "\x81"}) {
    CHECK(!is_done(reply));
    CHECK(!value_in(reply));
    CHECK(!read_meta_reply(reply).is_hit);
  }
}

}  // namespace
}  // namespace quorate::memcached
