// KeyLines: transactions begin in the order of their arrival, unless they share no key.
#include "proxy/quorum/transactions/key_lines.h"

#include <doctest/doctest.h>

namespace quorate::quorum {

TEST_CASE("key lines: a transaction begins when all earlier ones with its keys have left") {
  using Keys = std::vector<uint64_t>;
  using Members = std::vector<KeyLines::Member>;
  KeyLines lines;
  CHECK(lines.join(1, Keys{10}));
  CHECK(lines.join(2, Keys{20}));
  CHECK_FALSE(lines.join(3, Keys{10, 20, 30}));
  CHECK_FALSE(lines.join(4, Keys{30}));  // nobody uses the key yet, but 3 must not starve
  CHECK(lines.leave(1, Keys{10}).empty());
  SUBCASE("in order") {
    CHECK(lines.leave(2, Keys{20}) == Members{3});
    CHECK(lines.leave(3, Keys{10, 20, 30}) == Members{4});
  }
  SUBCASE("one leaves while it waits") {
    CHECK(lines.leave(3, Keys{10, 20, 30}) == Members{4});
    CHECK(lines.leave(2, Keys{20}).empty());
  }
  CHECK(lines.join(3, Keys{10, 20}));
}

}  // namespace quorate::quorum
