// TrackedKeys: who is told of which key, and the bounds.
#include "proxy/redis/pushes/tracked_keys.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>

namespace quorate::redis {
namespace {

constexpr size_t kOneKey = TrackedKeys::kBytesOfKey + 1;

/// A table for three keys of each reader and five keys in all. Keys have names of one letter.
struct SmallTable {
  bool add(uint32_t reader, std::string_view key, uint64_t counter = 1, int64_t expires_at_ms = 0) {
    return keys.add(0, key, {base::Version{{1, 1}, counter}, expires_at_ms}, {{reader, 1}, ++slot});
  }
  /// Returns the invalidations since the last call, each as reader, key and slot.
  std::string told() { return std::exchange(text, {}); }

  std::string text;
  uint32_t slot = 0;
  TrackedKeys keys{{.of_reader = 3 * kOneKey, .in_sum = 5 * kOneKey},
                   [this](TrackedKeys::Read last, std::string_view key) {
                     text += std::to_string(last.session.place) + std::string(key) +
                             std::to_string(last.slot) + " ";
                   }};
};

TEST_CASE("tracked keys: each reader is told once, after its last read") {
  SmallTable table;
  CHECK(table.add(1, "a"));
  CHECK(!table.add(2, "a"));
  CHECK(!table.add(1, "a"));
  table.keys.invalidate(1, "a");  // of another pool
  CHECK(table.told() == "");
  table.keys.invalidate(0, "a");
  table.keys.invalidate(0, "a");
  CHECK(table.told() == "1a3 2a2 ");
  CHECK(table.keys.bytes() == 0);
}

TEST_CASE("tracked keys: a read of another version invalidates the earlier readers") {
  SmallTable table;
  table.add(1, "a", 1, 50);
  CHECK(table.add(2, "a", 2, 70));
  CHECK(table.told() == "1a1 ");
  table.keys.catch_up(69, 10);
  CHECK(table.keys.next_expiry() == 70);
  table.keys.catch_up(70, 10);
  CHECK(table.told() == "2a2 ");
  CHECK(!table.keys.next_expiry());
}

TEST_CASE("tracked keys: above a bound, the reader that holds most loses its oldest key") {
  SmallTable table;
  table.add(2, "z");
  for (const char* key : {"a", "b", "c", "a", "d"}) table.add(1, key);
  CHECK(table.told() == "1b3 ");
  table.add(3, "y");
  table.add(4, "x");
  CHECK(table.told() == "1c4 ");
  CHECK(table.keys.bytes() == 5 * kOneKey);
}

TEST_CASE("tracked keys: a reader that forgets a key or leaves is not told, but the others are") {
  SmallTable table;
  for (const uint32_t reader : {1u, 2u, 3u}) table.add(reader, "a", 1, 50);
  table.add(2, "b", 1, 40);
  CHECK(table.keys.remove(0, "a", {1, 1}) == 1u);
  CHECK(!table.keys.remove(0, "a", {1, 1}));
  table.keys.forget({2, 1});
  CHECK(table.keys.readers_of(0).size() == 1);
  table.keys.catch_up(100, 10);
  CHECK(table.told() == "3a3 ");
  CHECK(table.keys.bytes() == 0);
}

TEST_CASE("tracked keys: the keys of a forgotten reader count as new, and are freed in steps") {
  SmallTable table;
  for (const char* key : {"a", "b", "c"}) table.add(1, key);
  table.keys.forget({1, 1});
  CHECK(table.add(1, "a"));
  CHECK(table.keys.catch_up(0, 1));
  CHECK(table.keys.bytes() == 2 * kOneKey);
  SUBCASE("by the timer") { CHECK(!table.keys.catch_up(0, 2)); }
  SUBCASE("before any other reader loses a key") {
    for (const uint32_t reader : {2u, 3u, 4u, 5u}) table.add(reader, "z");
  }
  for (const char* key : {"a", "b", "c"}) table.keys.invalidate(0, key);
  CHECK(table.told() == "1a4 ");
}

}  // namespace
}  // namespace quorate::redis
