#include "backends/redis/events/keyspace_event.h"

#include <doctest/doctest.h>

#include <string>

#include "backends/wire/resp_write.h"

namespace quorate::redis {
namespace {

std::string parts_of_event(std::string_view channel, std::string_view payload) {
  const auto event = read_keyspace_event(channel, payload);
  if (!event) return "none";
  return std::to_string(event->database)
      .append(" ")
      .append(event->name)
      .append(" ")
      .append(event->key);
}

TEST_CASE("each kind of keyspace event names its database and its key") {
  CHECK(parts_of_event("__keyspace@3__:a__:b", "set") == "3 set a__:b");
  CHECK(parts_of_event("__keyevent@0__:expired", "a:b") == "0 expired a:b");
  CHECK(parts_of_event("__subkeyspace@0__:a|b", "hset|1:f") == "0 hset a|b");
  CHECK(parts_of_event("__subkeyevent@0__:hset", "3:a|b|1:f") == "0 hset a|b");
  CHECK(parts_of_event("__subkeyspaceitem@0__:a|b\nf", "hset") == "0 hset a|b");
  CHECK(parts_of_event("__subkeyspaceevent@0__:hset|a|b", "1:f") == "0 hset a|b");
  for (const char* channel :
       {"news", "__keyspace@", "__keyspace@0", "__keyspace@x__:a", "__subkeyevent@0__:e"})
    CHECK(parts_of_event(channel, "set") == "none");
}

TEST_CASE("only the reads of one key become scripts that hide a miss") {
  const std::string others = wire::encode_command({"RESTORE", "k", "0", ""}) +
                             wire::encode_command({"OBJECT", "FREQ", "k"}) +
                             wire::encode_command({"SCAN", "0"}) + "*2\r\n$4\r\nDUMP";
  CHECK(without_key_misses(others) == others);
  const std::string read = without_key_misses(wire::encode_command({"XINFO", "GROUPS", "k"}));
  CHECK(read.starts_with("*8\r\n$4\r\nEVAL\r\n"));
  CHECK(read.ends_with(wire::encode_command({"1", "k", "2", "XINFO", "GROUPS", "k"}).substr(4)));
}

TEST_CASE("the markers hide the writes and misses of their key, but not its expiry") {
  OwnEvents events;
  events.on_marker("own:a");
  CHECK(events.is_own({0, "hset", "a"}));
  CHECK(!events.is_own({0, "hexpired", "a"}));
  CHECK(events.is_own({0, "keymiss", "a"}));
  SUBCASE("the end") { events.on_marker("end"); }
  SUBCASE("another key") { CHECK(!events.is_own({0, "set", "b"})); }
  CHECK(!events.is_own({0, "set", "a"}));
}

}  // namespace
}  // namespace quorate::redis
