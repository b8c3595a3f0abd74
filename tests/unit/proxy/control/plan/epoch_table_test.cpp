#include "proxy/control/plan/epoch_table.h"

#include <doctest/doctest.h>

namespace quorate::control {

TEST_CASE("the book tells an epoch only for an index at which it is certain") {
  EpochTable book;
  book.on_map(1, 10, 3);
  book.on_map(1, 14, 3);
  book.on_map(1, 17, 5);
  CHECK(book.epoch_at(12) == 3u);
  CHECK(book.epoch_at(17) == 5u);
  for (const uint64_t index : {9u, 15u, 18u}) CHECK_FALSE(book.epoch_at(index));

  book.on_map(2, 20, 5);  // a forced recovery gives old indexes a new meaning
  CHECK_FALSE(book.epoch_at(17));
}

}  // namespace quorate::control
