#include "proxy/admin/request_scheduler.h"

#include <doctest/doctest.h>

#include <vector>

namespace quorate::admin {

namespace {

base::Instant turn_time(int ms) { return base::Instant(std::chrono::milliseconds(ms)); }

}  // namespace

TEST_CASE("the admin port rests after a page for as long as the page took") {
  RequestScheduler scheduler;
  scheduler.add(1, "/metrics");
  scheduler.add(2, "/api/v1/status");
  CHECK(scheduler.begin(turn_time(0)) == 1U);
  scheduler.end(1, std::chrono::milliseconds(40), turn_time(40));
  CHECK(scheduler.next_deadline() == turn_time(80));
  CHECK_FALSE(scheduler.begin(turn_time(79)));
  CHECK(scheduler.begin(turn_time(80)) == 2U);
  CHECK(scheduler.next_deadline() == base::kNever);
}

TEST_CASE("a flood of one page lets the other pages pass, and a closed connection gets no turn") {
  RequestScheduler scheduler;
  for (uint64_t connection = 1; connection <= 4; ++connection)
    scheduler.add(connection, "/metrics");
  scheduler.add(5, "/readyz");
  scheduler.remove(3);
  std::vector<uint64_t> order;
  while (const auto connection = scheduler.begin(turn_time(0))) {
    order.push_back(*connection);
    scheduler.end(*connection, {}, turn_time(0));
  }
  CHECK(order == std::vector<uint64_t>{1, 5, 2, 4});
}

TEST_CASE("a page that waits for others holds back only its own path, and not for long") {
  RequestScheduler scheduler;
  scheduler.add(1, "/api/v1/members");
  scheduler.add(2, "/api/v1/members");
  scheduler.add(3, "/readyz");
  CHECK(scheduler.begin(turn_time(0)) == 1U);
  scheduler.remove(1);
  CHECK(scheduler.begin(turn_time(0)) == 3U);
  CHECK_FALSE(scheduler.begin(turn_time(249)));
  CHECK(scheduler.next_deadline() == turn_time(250));
  CHECK(scheduler.begin(turn_time(250)) == 2U);
}

}  // namespace quorate::admin
