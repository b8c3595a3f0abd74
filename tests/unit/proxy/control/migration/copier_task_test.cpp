#include "proxy/control/migration/copier_task.h"

#include <doctest/doctest.h>

#include <chrono>

namespace quorate::control {
namespace {

using namespace std::chrono_literals;

const CopierTask kTask{.step = CopierStep::kAwaitProxies, .timeout = 250ms, .grace = 100ms};
constexpr base::Instant kStart{};

TEST_CASE("the wait for a frozen proxy ends a grace period after the others have paused") {
  ProxyWait wait(kTask, kStart);
  CHECK(wait.goes_on(3, kStart));
  CHECK(wait.goes_on(1, kStart + 5ms));
  CHECK(wait.goes_on(1, kStart + 104ms));
  CHECK_FALSE(wait.goes_on(1, kStart + 105ms));
}

TEST_CASE("a fleet that still pauses gets more than the grace period, up to the timeout") {
  ProxyWait wait(kTask, kStart);
  CHECK(wait.goes_on(200, kStart));
  CHECK(wait.goes_on(120, kStart + 90ms));
  CHECK(wait.goes_on(40, kStart + 180ms));
  CHECK_FALSE(wait.goes_on(1, kStart + 250ms));
}

TEST_CASE("a frozen proxy does not get a new grace period at each server") {
  ProxyWait wait(kTask, kStart);
  CHECK(wait.goes_on(2, kStart));
  CHECK_FALSE(wait.goes_on(0, kStart + 10ms));
  CHECK(wait.goes_on(1, kStart + 50ms));
  CHECK_FALSE(wait.goes_on(1, kStart + 110ms));
  CHECK_FALSE(wait.goes_on(1, kStart + 111ms));
}

TEST_CASE("the interval between two polls grows with the wait, and ends at the deadline") {
  const ProxyWait wait(kTask, kStart);
  CHECK(wait.interval(kStart + 8ms) == 1ms);
  CHECK(wait.interval(kStart + 160ms) == 20ms);
  CHECK(wait.interval(kStart + 245ms) == 5ms);
}

}  // namespace
}  // namespace quorate::control
