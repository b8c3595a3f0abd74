#include "proxy/redis/common/unchanged_keys.h"

#include <doctest/doctest.h>

#include <chrono>

namespace quorate::redis {

TEST_CASE("a key is unchanged from the confirmation of its last read until a report, or for 30 s") {
  using std::chrono::seconds;
  const base::Instant first = base::Instant{} + seconds(1);
  const base::Instant second = first + seconds(1);
  UnchangedKeys keys;
  keys.begin(0, "k", {.read_at = first});
  CHECK(!keys.find(0, "k", first));
  keys.invalidate(0, "k");
  keys.confirm(0, "k", first);
  CHECK(!keys.find(0, "k", first));
  CHECK(!keys.may_begin(0, "k", first));

  REQUIRE(keys.may_begin(0, "k", second));
  keys.begin(0, "k", {.read_at = second});
  keys.confirm(0, "k", first);
  CHECK(!keys.find(0, "k", second));
  keys.confirm(0, "k", second);
  CHECK(keys.find(0, "k", second + seconds(29)));
  CHECK(!keys.find(1, "k", second));
  CHECK(!keys.find(0, "k", second + seconds(30)));
  CHECK(keys.may_begin(0, "k", second + seconds(30)));
  CHECK(keys.forget_old(0, second + seconds(30)));
  CHECK(!keys.forget_old(0, second + seconds(35)));
}

}  // namespace quorate::redis
