#include "tests/simulation/kit/event_queue.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>

namespace quorate::kit {
namespace {

using namespace std::chrono_literals;

TEST_CASE("events run by their time, and then in the order of the calls") {
  EventQueue queue({}, false);
  std::string order;
  queue.after(3ms, [&] { order += 'e'; });
  queue.after(2ms, [&] { order += 'd'; });
  queue.after(1ms, [&] {
    order += 'a';
    queue.at({}, [&] { order += 'c'; });  // in the past
  });
  queue.after(1ms, [&] { order += 'b'; });
  queue.run_for(2ms);
  CHECK(order == "abcd");
  CHECK(queue.events_run() == 4);
  CHECK(queue.events_scheduled() == 5);
}

TEST_CASE("a stopped queue runs no event, but its time passes") {
  EventQueue queue({}, false);
  queue.after(1ms, [&] { queue.stop(); });
  queue.after(1ms, [] {});
  queue.run_for(5ms);
  CHECK(queue.events_run() == 1);
  CHECK((queue.now() == base::Instant(5ms)));
}

TEST_CASE("the trace depends on the times of the events") {
  const auto trace_of = [](base::Duration delay) {
    EventQueue queue({}, false);
    queue.after(delay, [] {});
    queue.run_for(1s);
    return queue.time_trace();
  };
  CHECK(trace_of(1ms) == trace_of(1ms));
  CHECK(trace_of(1ms) != trace_of(2ms));
}

TEST_CASE("events that never end are a violation") {
  EventQueue queue({}, false, 10);
  EventQueue::Action again = [&] { queue.after({}, again); };
  again();
  CHECK_THROWS_AS(queue.run_for(1ms), Violation);
}

}  // namespace
}  // namespace quorate::kit
