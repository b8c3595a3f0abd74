#include "proxy/admin/turns.h"

#include <doctest/doctest.h>

#include <vector>

namespace quorate::admin {

namespace {

base::Instant turn_time(int ms) { return base::Instant(std::chrono::milliseconds(ms)); }

}  // namespace

TEST_CASE("the admin port rests after a page for as long as the page took") {
  Turns turns;
  turns.add(1, "/metrics");
  turns.add(2, "/api/v1/status");
  CHECK(turns.begin(turn_time(0)) == 1U);
  turns.end(1, std::chrono::milliseconds(40), turn_time(40));
  CHECK(turns.next_deadline() == turn_time(80));
  CHECK_FALSE(turns.begin(turn_time(79)));
  CHECK(turns.begin(turn_time(80)) == 2U);
  CHECK(turns.next_deadline() == base::kNever);
}

TEST_CASE("a flood of one page lets the other pages pass, and a closed connection gets no turn") {
  Turns turns;
  for (uint64_t connection = 1; connection <= 4; ++connection) turns.add(connection, "/metrics");
  turns.add(5, "/readyz");
  turns.remove(3);
  std::vector<uint64_t> order;
  while (const auto connection = turns.begin(turn_time(0))) {
    order.push_back(*connection);
    turns.end(*connection, {}, turn_time(0));
  }
  CHECK(order == std::vector<uint64_t>{1, 5, 2, 4});
}

TEST_CASE("a page that waits for others holds back only its own path, and not for long") {
  Turns turns;
  turns.add(1, "/api/v1/members");
  turns.add(2, "/api/v1/members");
  turns.add(3, "/readyz");
  CHECK(turns.begin(turn_time(0)) == 1U);
  turns.remove(1);
  CHECK(turns.begin(turn_time(0)) == 3U);
  CHECK_FALSE(turns.begin(turn_time(249)));
  CHECK(turns.next_deadline() == turn_time(250));
  CHECK(turns.begin(turn_time(250)) == 2U);
}

}  // namespace quorate::admin
