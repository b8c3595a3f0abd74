#include "proxy/control/plan/epoch_table.h"

#include <doctest/doctest.h>

namespace quorate::control {

TEST_CASE("the table tells an epoch only for an index at which it is certain") {
  EpochTable table;
  table.on_map(1, 10, 3);
  table.on_map(1, 14, 3);
  table.on_map(1, 17, 5);
  CHECK(table.epoch_at(12) == 3u);
  CHECK(table.epoch_at(17) == 5u);
  for (const uint64_t index : {9u, 15u, 18u}) CHECK_FALSE(table.epoch_at(index));

  table.on_map(2, 20, 5);  // a forced recovery gives old indexes a new meaning
  CHECK_FALSE(table.epoch_at(17));
}

}  // namespace quorate::control
